import { Readable } from 'node:stream';
import { describe, expect, it, onTestFinished } from 'vitest';
import { newRaft } from '../../../index.ts';
import { seededRandom } from '../../../internal/random.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { newObserver } from '../../../observer/index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import {
  FakeRaft,
  inmemConfig,
  MockFSM,
  makeCluster,
  newVirtualClock,
} from '../../../testing/index.ts';
import { newInmemTransport } from '../../../transport/index.ts';
import { Configuration } from '../../configuration.ts';
import { ErrCantBootstrap } from '../../errors.ts';
import type { Future, IndexFuture } from '../../future.ts';
import type { RaftNode } from '../../node.ts';
import { checkResponses } from '../../ports/fsm.ts';
import { LogType } from '../../ports/log.ts';

async function realLeader(): Promise<RaftNode> {
  const conf = { ...inmemConfig(), clock: newVirtualClock(), random: seededRandom(1) };
  const cluster = await makeCluster(1, conf);
  onTestFinished(() => cluster.close());
  return cluster.leader();
}

const bytes = new Uint8Array(1);
const meta = { version: 1, index: 1, size: 0 };

/** Calls a method without type checking, as plain JavaScript would. */
const call = (raft: RaftNode, method: keyof RaftNode, values: unknown[]): unknown =>
  Reflect.apply(Object(raft)[method], raft, values);

describe.each<[string, () => Promise<RaftNode>]>([
  ['Raft', realLeader],
  ['FakeRaft', async () => new FakeRaft(new MockFSM())],
])('%s', (_name, start) => {
  it('returns futures that work as both Future and Promise', async () => {
    const raft = await start();
    const indexed: IndexFuture[] = [raft.apply(bytes), raft.getConfiguration()];
    const futures: Future[] = [...indexed, raft.barrier(), raft.readIndex()];
    for (const future of futures) expect(await future.error()).toBeNull();
    let ends = 0;
    const failed: Promise<void> = raft.bootstrapCluster(raft.getConfiguration().configuration());
    expect(await failed.catch((error: unknown) => error)).toEqual(ErrCantBootstrap);
    await expect(failed.finally(() => (ends += 1))).rejects.toEqual(ErrCantBootstrap);
    expect(await raft.apply(bytes).finally(() => (ends += 1))).toBe(2);
    expect([await raft.apply(bytes).catch(() => 0), ends]).toEqual([3, 2]);
  });

  it.each<[keyof RaftNode, ...unknown[]]>([
    ['apply', bytes],
    ['applyLog', { data: bytes }],
    ['barrier'],
    ['readIndex'],
    ['waitForApplied', 99],
    ['addVoter', 'b', 'b:1', 0],
    ['addNonvoter', 'b', 'b:1', 0],
    ['demoteVoter', 'b', 0],
    ['removeServer', 'b', 0],
    ['restore', meta, Readable.from([])],
  ])(
    'accepts an AbortSignal as the timeout of %s, and rejects unknown options',
    async (name, ...first) => {
      const raft = await start();
      const before = raft.lastIndex();
      const aborted = call(raft, name, [...first, AbortSignal.abort()]);
      await expect(aborted).rejects.toMatchObject({ code: 'ERR_ABORTED' });
      expect(() => call(raft, name, [...first, { timout: 1 }])).toThrow('did you mean timeout?');
      expect(() => call(raft, name, [...first, new Date()])).toThrow('options must be an object');
      expect(() => call(raft, name, [...first, -1])).toThrow('timeout must be a number');
      expect(raft.lastIndex()).toBe(before);
    },
  );

  it.each<[string, keyof RaftNode, ...unknown[]]>([
    ['command must be a Uint8Array', 'apply', 'text'],
    ['command must be a Uint8Array', 'apply'],
    ['log must be an object with any of data', 'applyLog', bytes],
    ['did you mean data?', 'applyLog', { Data: bytes }],
    ['extensions must be a Uint8Array', 'applyLog', { extensions: 'text' }],
    ['id must be a string', 'addVoter', 1, 'b:1'],
    ['prevIndex must be a whole number', 'removeServer', 'b', AbortSignal.abort()],
    ['did you mean transferLeadership?', 'shutdown', { transferLeaderShip: false }],
    ['options must be an object', 'shutdown', false],
    ['observer must be the result of newObserver()', 'registerObserver', () => {}],
  ])('rejects an invalid argument: %s', async (text, name, ...values) => {
    const raft = await start();
    expect(() => call(raft, name, values)).toThrow(text);
  });
});

it('rejects an observer whose filter is misplaced or not a function', () => {
  const make = (...values: unknown[]) => Reflect.apply(newObserver, undefined, values);
  expect(() => make(null, () => true)).toThrow('blocking must be true or false');
  expect(() => make(null, false, 'LeaderObservation')).toThrow('filter must be a function');
});

describe('early validation', () => {
  it('rejects promises as batch results', () => {
    const log = { index: 1, term: 1, type: LogType.LogCommand, appendedAt: ZERO_TIME };
    const logs = [{ ...log, data: bytes, extensions: null }];
    expect(() => checkResponses(logs, [Promise.resolve()])).toThrow(/not promises/);
  });

  it('rejects a string written to an in-memory snapshot sink', async () => {
    const [, transport] = newInmemTransport('a');
    const sink = await newInmemSnapshotStore().create(1, 1, 1, new Configuration(), 1, transport);
    await expect(sink.write(Object('state').valueOf())).rejects.toThrow(/^chunk must be/);
  });

  it('rejects an async observer filter', () => {
    const filter = async () => false;
    expect(() => newObserver(null, false, Object(filter))).toThrow(/must be synchronous/);
  });

  it('rejects a function as notifyCh', async () => {
    const conf = { ...inmemConfig(), localID: 'a', notifyCh: Object(() => {}) };
    const store = newInmemStore();
    const snaps = newInmemSnapshotStore();
    const starting = newRaft(conf, new MockFSM(), store, store, snaps, newInmemTransport('a')[1]);
    await expect(starting).rejects.toThrow(/^notifyCh must be/);
  });
});
