import { once } from 'node:events';
import { createServer } from 'node:net';
import { Readable } from 'node:stream';
import { Client, credentials } from '@grpc/grpc-js';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  Configuration,
  defaultConfig,
  type FSM,
  InstallSnapshotRequest,
  newLog,
  newRaft,
  type Raft,
  RaftState,
  ServerSuffrage,
  silentLogger,
  TimeoutNowRequest,
} from 'quorate';
import { newInmemSnapshotStore } from 'quorate/snapshot';
import { newInmemStore } from 'quorate/store';
import { transportConformance } from 'quorate/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { listen } from './listen.ts';
import { service } from './service.ts';

async function open(timeoutMs = GENEROUS_MS) {
  const { server, transport } = await listen('127.0.0.1', 0, timeoutMs);
  onTestFinished(async () => {
    await transport.close();
    server.forceShutdown();
  });
  return transport;
}

describe('conformance', () => {
  const cases = transportConformance({
    open: async () => ({ caller: await open(), server: await open() }),
    close() {},
  });
  for (const { name, requiredForSafety, run } of cases) {
    if (name !== 'distinguishes an empty entry list from null') it(name, run);
    else {
      it(`fails a case that is not required for safety: ${name}`, async () => {
        expect(requiredForSafety).toBe(false);
        await expect(run()).rejects.toThrow('request.entries: expected a list of 0, got null');
      });
    }
  }
});

it('allows one timeout per 256 KiB of entries', async () => {
  const [caller, server] = [await open(), await open()];
  const calls = vi.spyOn(Client.prototype, 'makeUnaryRequest');
  onTestFinished(() => calls.mockRestore());
  const bytes = new Uint8Array(512 * 1024);
  const entries = [newLog({ index: 1, term: 1, data: bytes, extensions: bytes })];
  const earliestMs = Date.now() + 4 * GENEROUS_MS;
  const reply = caller.appendEntries(
    'b',
    server.localAddr(),
    new AppendEntriesRequest({ entries }),
  );
  (await server.consumer().receive()).value?.respond(new AppendEntriesResponse({}), null);
  await reply;
  expect(calls.mock.calls[0]).toContainEqual({
    deadline: expect.toSatisfy((deadlineMs: number) => deadlineMs >= earliestMs),
  });
});

it('gives up on a silent connection long before the deadline of a large snapshot', async () => {
  const settingsFrame = Uint8Array.of(0, 0, 0, 4, 0, 0, 0, 0, 0);
  const silent = createServer((socket) => {
    onTestFinished(() => void socket.destroy());
    socket.on('error', () => {}).write(settingsFrame);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void silent.close());
  await once(silent, 'listening');
  const target = `127.0.0.1:${Object(silent.address()).port}`;
  const request = new InstallSnapshotRequest({ size: 10e9 });
  const data = Readable.from(Array(10_000).fill(new Uint8Array(1e6)));
  const caller = await open(50);
  await expect(caller.installSnapshot('b', target, request, data)).rejects.toThrow(/UNAVAILABLE/);
});

it("responds to a Go leader's pipeline in order and closes it on the first error", async () => {
  const transport = await open();
  const client = new Client(transport.localAddr(), credentials.createInsecure());
  onTestFinished(() => client.close());
  const { path, requestSerialize, responseDeserialize } = service.appendEntriesPipeline;
  const stream = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
  const replies = stream[Symbol.asyncIterator]();
  for (const term of [1, 2, 3]) stream.write(new AppendEntriesRequest({ term }));
  for (const term of [1, 2]) {
    const { value: rpc } = await transport.consumer().receive();
    expect(rpc?.command).toMatchObject({ term });
    rpc?.respond(new AppendEntriesResponse({ term }), null);
    expect((await replies.next()).value).toMatchObject({ term });
  }
  (await transport.consumer().receive()).value?.respond(null, new Error('not this one'));
  await expect(replies.next()).rejects.toThrow('not this one');
});

it('does not send TimeoutNow once the transfer is canceled', async () => {
  const caller = await open();
  const server = await open();
  const sending = caller.timeoutNow('id', server.localAddr(), new TimeoutNowRequest(), () => false);
  await expect(sending).rejects.toThrow('ended while connecting');
  expect(server.consumer().length).toBe(0);
});

it('rejects integers above 2^53-1 instead of rounding them', () => {
  const term = Buffer.from('108180808080808010', 'hex'); // field 2 is 2^53 + 1
  expect(() => service.requestVote.requestDeserialize(term)).toThrow('term: expected 2^53-1');
});

/** Starts a node whose state is a set of words, which makes commands idempotent. */
async function startNode(id: string) {
  const state = { words: new Set<string>(), restores: 0 };
  const fsm: FSM = {
    apply: ({ data }) => state.words.add(Buffer.from(data ?? []).toString()).size,
    snapshot() {
      const bytes = Buffer.from([...state.words].join());
      return { persist: (sink) => sink.write(bytes).then(() => sink.close()), release() {} };
    },
    async restore(reader) {
      const chunks = await Array.fromAsync(reader);
      state.words = new Set(Buffer.concat(chunks).toString().split(','));
      state.restores += 1;
    },
  };
  const transport = await open();
  const store = newInmemStore();
  const config = { ...defaultConfig(), localID: id, trailingLogs: 0, logger: silentLogger };
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  onTestFinished(async () => void (await raft.shutdown()));
  return { id, address: transport.localAddr(), raft, state };
}

it('installs snapshots and transfers leadership to each of three nodes', async () => {
  const first = await startNode('a');
  const nodes = [first, await startNode('b'), await startNode('c')];
  const eventually = <T>(step: () => T | Promise<T>) => vi.waitFor(step, GENEROUS_MS);
  /** Retries a step, because a slow machine can trigger an election at any time. */
  const onLeader = (step: (leader: Raft) => PromiseLike<unknown>) =>
    eventually(async () => {
      const leader = nodes.find(({ raft }) => raft.state() === RaftState.Leader);
      await step(leader?.raft ?? expect.fail('no leader'));
    });
  const large = 'x'.repeat(300_000);

  const initialVoter = { suffrage: ServerSuffrage.Voter, id: first.id, address: first.address };
  await first.raft.bootstrapCluster(new Configuration([initialVoter]));
  await onLeader((leader) => leader.apply(Buffer.from(large), 0));
  await first.raft.snapshot();
  const joiners = nodes.slice(1);
  for (const { id, address } of joiners) await onLeader((it) => it.addVoter(id, address, 0, 0));

  for (const { id, address, raft } of [...joiners, first]) {
    await onLeader(async (leader) => {
      if (leader !== raft) await leader.leadershipTransferToServer(id, address);
      await raft.apply(Buffer.from(id), 0);
    });
  }
  for (const { state } of nodes) {
    await eventually(() => expect([...state.words]).toEqual([large, 'b', 'c', 'a']));
  }
  for (const { state } of joiners) expect(state.restores).toBeGreaterThan(0);
});
