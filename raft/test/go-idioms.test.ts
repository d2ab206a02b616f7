/** Go idioms that must port directly. The type checker verifies half of what these tests claim. */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import {
  AppendEntriesRequest,
  type AppliedLog,
  type BatchingFSM,
  Channel,
  Configuration,
  decodeConfiguration,
  encodeConfiguration,
  type FSM,
  getConfiguration,
  type Log,
  newLog,
  newObserver,
  type Observation,
  type Raft,
  type RaftNode,
  RaftState,
  readPeersJSON,
  ServerSuffrage,
  seededRandom,
  Timestamp,
} from '../../index.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { FakeRaft } from '../../testing/fake/fake-raft.ts';
import { inmemConfig, makeClusterCustom } from '../../testing/kit/make-cluster.ts';
import { MockFSM } from '../../testing/kit/mock-fsm.ts';
import { newVirtualClock } from '../../testing/kit/virtual-clock.ts';
import { type DurableFSM, type TypedLog, type TypedStateMachine, typedFSM } from '../../typed.ts';

function startCluster(peers: number, bootstrap: boolean, makeFSMFunc = (): FSM => new MockFSM()) {
  const conf = { ...inmemConfig(), clock: newVirtualClock(), random: seededRandom(1) };
  return makeClusterCustom({ peers, bootstrap, conf, makeFSMFunc });
}

const stateless = { snapshot: () => ({ persist() {}, release() {} }), restore() {} };

describe('observations', () => {
  it('gives a filter and a channel reader the node that emitted the event', async () => {
    await using cluster = await startCluster(1, true);
    const channel = new Channel<Observation>(8);
    const observer = newObserver(channel, false, ({ raft }) => raft.state() === RaftState.Leader);
    for (const raft of cluster.rafts) raft.registerObserver(observer);
    const leader = await cluster.leader();
    expect(channel.tryReceive()?.value.raft).toBe(leader);
    expectTypeOf<Observation['raft']>().toEqualTypeOf<RaftNode>();
  });

  it('accepts filters and channels that name another node type', () => {
    newObserver(new Channel<Observation>(1), false, ({ raft }: Observation<Raft>) => !raft.fatal);
    const channel = new Channel<Observation<unknown>>(1);
    const observer = newObserver(channel, false, (_: Observation<unknown>) => true);
    void observer.observe({ raft: null, data: { kind: 'HeartbeatTimeoutObservation' } });
    expect(observer.getNumObserved()).toBe(1);
  });
});

describe('state machines', () => {
  const plain: FSM = { ...stateless, apply: (log: AppliedLog) => log.data.length };
  const batching: BatchingFSM = {
    ...plain,
    applyBatch: (logs: readonly AppliedLog[]) => logs.map(({ data }) => data.length),
  };

  it.each([plain, batching])('passes a null command as empty data (%#)', async (fsm) => {
    await using cluster = await startCluster(1, true, () => fsm);
    expect(await (await cluster.leader()).apply(null)).toBe(0);
    expect(await new FakeRaft(fsm).apply(null)).toBe(0);
  });

  it('accepts either a Log or an AppliedLog in every kind of state machine', async () => {
    const machine: TypedStateMachine<string, number, never> = {
      apply: (_command, log: AppliedLog) => log.data.length,
      applyBatch: (all: readonly TypedLog<string, AppliedLog>[]) =>
        all.map(({ log }) => log.data.length),
      snapshot: () => [],
      restore() {},
    };
    const data = typedFSM(machine).encode('a');
    const log: Log = newLog({ data });
    const results = [
      plain.apply(log),
      await batching.applyBatch([log]),
      typedFSM(machine).apply(log),
      machine.applyBatch?.([{ command: 'a', log }]),
    ];
    expect(results.flat()).toEqual(Array(4).fill(data.length));
    const durable = { applyBatch: (logs: readonly AppliedLog[]) => logs };
    durable satisfies Pick<DurableFSM, 'applyBatch'>;
    ({ ...stateless, apply: (entry: Log) => entry.data?.length }) satisfies FSM;
  });
});

describe('literals', () => {
  it('fills in the zero values of an entry and of a header', () => {
    const zero = { term: 0, type: 0, data: new Uint8Array(), extensions: null };
    expect(newLog({ index: 1 })).toEqual({ ...zero, index: 1, appendedAt: Timestamp.zero });
    // @ts-expect-error: a misspelled field
    expect(() => newLog({ Index: 1 })).toThrow('Index');
    Timestamp.zero.setTime(0);
    expect(Timestamp.zero.isZero).toBe(true);
    const addr = Uint8Array.of(1);
    const { rpcHeader } = new AppendEntriesRequest({ rpcHeader: { addr } });
    expect(rpcHeader).toEqual({ protocolVersion: 0, id: null, addr });
  });

  it('accepts a configuration literal without suffrage', async () => {
    await using cluster = await startCluster(1, false);
    const [raft] = cluster.rafts;
    if (raft === undefined) throw new Error('expected a node');
    const { id, address, conf, fsm, logs, stable, snaps, trans } = cluster.node(raft);
    const literal = { servers: [{ id, address }] };
    await raft.bootstrapCluster(literal);
    const expected = new Configuration([{ id, address, suffrage: ServerSuffrage.Voter }]);
    expect(await getConfiguration(conf, fsm, logs, stable, snaps, trans)).toEqual(expected);
    expect(new Configuration(literal)).toEqual(expected);
    expect(decodeConfiguration(encodeConfiguration(literal))).toEqual(expected);
  });

  it.each([newLMDBStore, newWALStore])('opens a store from a plain path (%#)', async (open) => {
    const path = await temporaryDirectory(onTestFinished);
    const first = await open(path);
    await first.storeLog(newLog({ index: 1, term: 1 }));
    await first.close();
    const second = await open({ path });
    expect(await second.lastIndex()).toBe(1);
    await second.close();
  });

  it("reads peers.json through the package's root", async () => {
    const path = join(await temporaryDirectory(onTestFinished), 'peers.json');
    await writeFile(path, '["a:1"]');
    expect((await readPeersJSON(path)).servers).toMatchObject([{ address: 'a:1' }]);
  });
});

it('creates an empty test cluster, which knows only the nodes merged into it', async () => {
  await using empty = await startCluster(0, false);
  const other = await startCluster(1, true);
  const raft = await other.leader();
  expect(() => empty.node(raft)).toThrow('expected a node of this cluster');
  empty.merge(other);
  expect(empty.node(raft).id).toBe(raft.leaderWithID().id);
});
