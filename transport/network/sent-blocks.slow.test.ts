import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import { describe, expect, it, type TestContext, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { Block } from '../../internal/memory/block-pool.ts';
import { Encoder } from '../../internal/msgpack/encode.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../../raft/ports/messages.ts';
import { PooledLog } from '../../raft/ports/pooled-log.ts';
import { SocketConnection } from '../stream/socket-connection.ts';
import { newTCPStreamLayer } from '../stream/tcp-stream-layer.ts';
import { newTLSStreamLayer } from '../stream/tls-stream-layer.ts';
import { NetworkTransport } from './network-transport.ts';
import { encodeRequest, writeRPCReply } from './wire.ts';

const COMMAND_BYTES = 500_000;
/** Together, more than the system buffers for a connection. */
const REQUESTS = 40;

function requestOf(index: number) {
  const log = new PooledLog(Buffer.alloc(COMMAND_BYTES, index), 0, COMMAND_BYTES);
  log.complete(index, 1, null, ZERO_TIME);
  const request = new AppendEntriesRequest({ term: 1, prevLogEntry: index - 1, entries: [log] });
  return { log, request, bytes: encodeRequest(request) };
}

/** A transport, and peers that read nothing until their socket is resumed. */
async function setUp(context: TestContext, kind: string) {
  const member = kind === 'TLS' ? await (await TestCA.create('ours')).member() : null;
  const stream = await (member === null
    ? newTCPStreamLayer('127.0.0.1:0', null)
    : newTLSStreamLayer('127.0.0.1:0', null, member));
  const limits = { maxPool: 0, maxRPCsInFlight: 2 * REQUESTS, timeout: 0 };
  const transport = new NetworkTransport({ ...limits, stream, logger: silentLogger });
  context.onTestFinished(() => transport.close());
  context.onTestFinished(() => void vi.restoreAllMocks());

  async function connectPeer() {
    const server = member === null ? net.createServer() : tls.createServer(Object(member));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const accepted = once(server, member === null ? 'connection' : 'secureConnection');
    const address = `127.0.0.1:${Object(server.address()).port}`;
    const pipeline = await transport.appendEntriesPipeline('peer', address);
    const socket: net.Socket = (await accepted)[0];
    socket.on('error', () => {});
    server.close();
    context.onTestFinished(() => void socket.destroy());
    const readAll = async (sizeBytes: number) => {
      const chunks: Buffer[] = [];
      let readBytes = 0;
      socket.on('data', (chunk: Buffer) => {
        chunks.push(chunk);
        readBytes += chunk.length;
      });
      await waitFor('the requests', () => readBytes >= sizeBytes);
      return Buffer.concat(chunks);
    };
    return { pipeline, socket, readAll };
  }
  return connectPeer;
}

type Peer = Awaited<ReturnType<Awaited<ReturnType<typeof setUp>>>>;

/** Sends requests, and releases their entries at once, as a node may. Returns the expected bytes. */
function send(peers: readonly Peer[], count = REQUESTS) {
  const sent = Array.from({ length: count }, (_, at) => {
    const { log, request, bytes } = requestOf(at + 1);
    for (const { pipeline } of peers) pipeline.appendEntries(request).catch(() => {});
    log.release();
    return bytes;
  });
  return Buffer.concat(sent);
}

describe.each(['TCP', 'TLS'])('the block of a request over %s', (kind) => {
  it('is released once it is sent, without a reply', async (context) => {
    const peer = await (await setUp(context, kind))();
    const retain = vi.spyOn(Block.prototype, 'retain');
    const expected = send([peer], 3);
    const blocks = retain.mock.contexts.filter((block) => block instanceof Block);
    await peer.readAll(expected.length);
    expect(blocks).toHaveLength(3);
    // The last one is cached for other followers.
    await waitFor('the release', () => blocks.slice(0, -1).every(({ isReleased }) => isReleased));
  });

  it('stays intact for a slow peer after a fast one has read it', async (context) => {
    const connectPeer = await setUp(context, kind);
    const [fast, slow] = [await connectPeer(), await connectPeer()];
    const expected = send([fast, slow]);
    expect((await fast.readAll(expected.length)).equals(expected)).toBe(true);
    expect((await slow.readAll(expected.length)).equals(expected)).toBe(true);
  });

  it('stays intact for a peer that replies before it reads', async (context) => {
    const peer = await (await setUp(context, kind))();
    const expected = send([peer]);
    const replies = new Encoder();
    const response = new AppendEntriesResponse({ term: 1, success: true });
    for (let at = 0; at < REQUESTS; at += 1) writeRPCReply(replies, { response, error: null });
    peer.socket.write(replies.finish());
    for (let at = 0; at < REQUESTS; at += 1) {
      expect(await (await peer.pipeline.consumer().receive()).value?.error()).toBeNull();
    }
    expect((await peer.readAll(expected.length)).equals(expected)).toBe(true);
  });

  it('stays intact for one peer when the connection to another is closed', async (context) => {
    const connectPeer = await setUp(context, kind);
    const [closed, slow] = [await connectPeer(), await connectPeer()];
    const expected = send([closed, slow]);
    await closed.pipeline.close();
    expect((await slow.readAll(expected.length)).equals(expected)).toBe(true);
  });

  it.for([
    ['connection', SocketConnection.prototype],
    ['socket', net.Socket.prototype],
  ] as const)('never reaches code that starts to watch the %s', async ([, watched], context) => {
    const peer = await (await setUp(context, kind))();
    const before = send([peer], 2);
    const write = vi.spyOn<{ write(chunk: Uint8Array): boolean }, 'write'>(watched, 'write');
    const expected = send([peer], 3);
    const seen = write.mock.calls.map(([chunk]) => chunk);
    await peer.readAll(before.length + expected.length);
    expect(Buffer.concat(seen).equals(expected)).toBe(true);
  });
});
