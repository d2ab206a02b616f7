import { describe, expect, it } from 'vitest';
import { Channel } from '../../../internal/channel.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { InstallSnapshotRequest, InstallSnapshotResponse } from '../../../raft/ports/messages.ts';
import type { OpenSnapshot } from '../../../raft/ports/snapshot.ts';
import { RPC, type RPCResponse } from '../../../raft/ports/transport.ts';
import { SnapshotRequests } from './snapshot-requests.ts';
import { decodeSnapshot, encodeSnapshot } from './snapshot-stream.ts';

/** Simulates downloading an external snapshot, and reports when the download is canceled. */
async function download(index: number) {
  const canceled = Promise.withResolvers<void>();
  async function* bytes() {
    yield new Uint8Array(10);
  }
  const configuration = new Configuration([{ id: 'a', address: 'a:1' }]);
  const meta = {
    version: 1,
    id: '',
    index,
    term: 1,
    configuration,
    configurationIndex: 1,
  } as const;
  const source = { meta: { ...meta, peers: null, size: 10 }, reader: bytes() };
  const chunks = encodeSnapshot(source)[Symbol.asyncIterator]();
  const stream = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { value } = await chunks.next();
      if (value !== undefined) controller.enqueue(value);
    },
    cancel: () => canceled.resolve(),
  });
  return { snapshot: await decodeSnapshot(stream), canceled: canceled.promise };
}

function setUp() {
  const requests = new Channel<RPC>(10);
  const loading = Promise.withResolvers<OpenSnapshot | null>();
  const { handler } = new SnapshotRequests({
    deliver: (rpc) => void requests.trySend(rpc),
    logger: silentLogger,
    canLoad: () => true,
    load: () => loading.promise,
  });
  const responses: (RPCResponse & { readonly index: number })[] = [];
  const ask = (lastLogIndex: number): RPC => {
    const request = new InstallSnapshotRequest({ term: 1, lastLogIndex, lastLogTerm: 1 });
    const rpc = new RPC(request, null, (response) => {
      responses.push({ index: lastLogIndex, ...response });
    });
    handler()?.(rpc);
    return rpc;
  };
  return { requests, loading, ask, responses };
}

describe('an external snapshot', () => {
  it("replaces the leader's snapshot", async () => {
    const { requests, loading, ask, responses } = setUp();
    ask(10);
    const { snapshot } = await download(12);
    const next = requests.receive();
    loading.resolve(snapshot);
    const { value: rpc } = await next;
    expect(rpc?.command).toMatchObject({ lastLogIndex: 12, size: 10 });
    rpc?.respond(new InstallSnapshotResponse({ success: true }), null);
    expect(responses).toMatchObject([{ index: 10, response: { success: true }, error: null }]);
  });

  it('is discarded if the leader offers a newer snapshot during the download', async () => {
    const { requests, loading, ask, responses } = setUp();
    ask(10);
    const next = requests.receive();
    const newest = ask(20);
    await new Promise(setImmediate);
    const { snapshot, canceled } = await download(12);
    loading.resolve(snapshot);
    expect((await next).value).toBe(newest);
    await canceled;
    // The first request needs a response, or its connection would stay open.
    expect(responses).toMatchObject([{ index: 10, error: { code: 'ERR_ABORTED' } }]);
  });
});

it('closes a snapshot whose encoded stream is canceled before the first read', async () => {
  const { snapshot, canceled } = await download(1);
  await encodeSnapshot(snapshot)[Symbol.asyncIterator]().return?.();
  const stillOpen = new Promise((resolve) => setImmediate(resolve, 'open'));
  expect(await Promise.race([canceled.then(() => 'closed'), stillOpen])).toBe('closed');
});
