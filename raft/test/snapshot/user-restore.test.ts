import { describe, expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { voters } from '../../../dev/fixtures/core.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import {
  Gate,
  ListFSM,
  type TestCluster,
  type TestNode,
  turn,
} from '../../../dev/fixtures/runtime.ts';
import {
  ErrAbortedByRestore,
  ErrEnqueueTimeout,
  ErrLeadershipLost,
  ErrNotLeader,
  ErrRaftShutdown,
} from '../../errors.ts';
import type { SnapshotMeta, SnapshotSink, SnapshotStore } from '../../ports/snapshot.ts';

const command = (text: string) => new TextEncoder().encode(text);
const texts = (count: number, from = 0) => Array.from({ length: count }, (_, i) => `c${from + i}`);

/** Applies commands on the leader and waits for their results. */
async function applyAll(cluster: TestCluster, leader: TestNode, commands: readonly string[]) {
  await cluster.time.result(Promise.all(commands.map((c) => leader.raft.apply(command(c)))));
}

/** Streams a serialized state in two chunks, waiting at `gate` before each. */
async function* bytesOf(words: readonly string[], gate?: Gate): AsyncIterable<Uint8Array> {
  const bytes = command(JSON.stringify(words));
  const half = bytes.length >> 1;
  for (const part of [bytes.subarray(0, half), bytes.subarray(half)]) {
    await gate?.pass();
    yield part;
  }
}

function metaOf(words: readonly string[], index = 1): SnapshotMeta {
  const size = command(JSON.stringify(words)).length;
  return {
    version: 1,
    id: 'from outside',
    index,
    term: 9,
    peers: null,
    configuration: voters('x'),
    configurationIndex: 1,
    size,
  };
}

const NEW = ['new', 'state'];

async function started(count = 3) {
  const { nodes: cluster, ...started } = await startWithLeader(count, () => ({
    store: new HookedStore(),
  }));
  await applyAll(cluster, started.leader, texts(3));
  await cluster.waitForConvergence(3);
  return { cluster, ...started };
}

function storeOf({ store }: TestNode): HookedStore {
  if (store instanceof HookedStore) return store;
  throw new Error('expected a hooked store');
}

/** Blocks the FSM's restore() until the returned gate is opened. */
function blockRestore({ fsm }: TestNode): Gate {
  const gate = new Gate();
  if (!(fsm instanceof ListFSM)) throw new Error('expected a ListFSM');
  const restore = fsm.restore.bind(fsm);
  fsm.restore = async (reader) => {
    await gate.pass();
    await restore(reader);
  };
  return gate;
}

describe('a successful restore', () => {
  it('preserves the membership and survives a restart', async () => {
    const { cluster, time, leader, raft } = await started();
    await time.result(raft.restore(metaOf(NEW), bytesOf(NEW)));
    await cluster.waitForConvergence(2);
    await time.pass(50);
    for (const { snaps } of cluster.nodes) {
      const [meta] = await snaps.list();
      expect(meta).toMatchObject({ version: 1, index: 6, term: 1 + 1, configurationIndex: 1 });
      expect(meta?.configuration).toEqual(voters('a', 'b', 'c'));
    }
    await cluster.close();
    for (const node of cluster.nodes) node.prepareRestart();
    cluster.connect();
    for (const node of cluster.nodes) await node.start();
    await cluster.leader();
    expect(leader.applied).toEqual(NEW);
    await cluster.close();
  });

  it('serves followers from memory while the leader’s log deletion is stalled', async () => {
    const { cluster, time, leader, raft, others } = await started();
    const disk = new Gate();
    storeOf(leader).onWrite = (what) => (what.startsWith('delete') ? disk.pass() : undefined);
    cluster.isolate(...others.slice(1));
    await applyAll(cluster, leader, ['missed']);
    const restore = raft.restore(metaOf(NEW), bytesOf(NEW));
    await time.until(() => disk.waiting > 0, 'the leader drops its log');
    // After its backoff, the leader sends that follower the snapshot and the following entry.
    cluster.connect();
    await time.pass(200);
    expect(raft.fatal).toBeNull();
    disk.open();
    await time.result(restore);
    await cluster.waitForConvergence(2);
    await cluster.close();
  });

  it('aborts in-flight commands', async () => {
    const { cluster, time, raft, others } = await started();
    const disk = new Gate();
    for (const node of others) storeOf(node).onWrite = disk.pass;
    const inFlight = raft.apply(command('lost'));
    await time.pass(10);
    const restore = raft.restore(metaOf(NEW), bytesOf(NEW));
    expect(await time.error(inFlight)).toEqual(ErrAbortedByRestore);
    expect(inFlight.outcome()).toBe('unknown');
    disk.open();
    await time.result(restore);
    await cluster.waitForConvergence(2);
    expect(cluster.nodes[0]?.applied).toEqual(NEW);
    await cluster.close();
  });

  it('queues concurrent requests and applies them to the restored state', async () => {
    const { cluster, time, leader, raft } = await started();
    const gate = new Gate();
    const restore = raft.restore(metaOf(NEW), bytesOf(NEW, gate));
    const apply = raft.apply(command('later'));
    const change = raft.addNonvoter('d', 'd:1');
    const shortTimeout = raft.apply(command('hasty'), 20);
    expect(await time.error(shortTimeout)).toEqual(ErrEnqueueTimeout);
    await time.pass(1000);
    expect(leader.applied).toEqual(texts(3));
    gate.open();
    await time.result(restore);
    await time.result(apply);
    await time.result(change);
    await cluster.waitForConvergence(3);
    expect(leader.applied).toEqual([...NEW, 'later']);
    await cluster.close();
  });

  it('is ordered after commands submitted before it', async () => {
    const { cluster, time, leader, raft } = await started(1);
    const before = raft.apply(command('before'));
    const restore = raft.restore(metaOf(NEW), bytesOf(NEW));
    const after = raft.apply(command('after'));
    expect(await time.error(before)).toBeNull();
    await time.result(restore);
    await time.result(after);
    expect(leader.applied).toEqual([...NEW, 'after']);
    await cluster.close();
  });
});

describe('a restore by a deposed leader', () => {
  // Covers invariant 10: never overwrite committed entries
  it('fails without storing a snapshot, so that nodes do not diverge', async () => {
    const { cluster, time, leader, raft, others } = await started();
    const gate = new Gate();
    const restore = raft.restore(metaOf(NEW), bytesOf(NEW, gate));
    await time.until(() => gate.waiting === 1, 'the restore starts reading');
    cluster.isolate(leader);
    const next = await cluster.leader(others);
    await applyAll(cluster, next, ['by the next leader']);
    gate.open();
    expect(await time.error(restore)).toEqual(ErrLeadershipLost);
    cluster.connect();
    await cluster.waitForConvergence(4);
    expect(leader.applied).toEqual([...texts(3), 'by the next leader']);
    expect(await leader.snaps.list()).toEqual([]);
    await cluster.close();
  });

  it('fails the quorum check after copying the snapshot, even before the leader steps down', async () => {
    const { cluster, time, leader, raft, others } = await started();
    const copied = new Gate();
    const restore = raft.restore(metaOf(NEW), bytesOf(NEW, copied));
    await time.until(() => copied.waiting === 1, 'the restore starts reading');
    cluster.isolate(leader);
    copied.open();
    await turn();
    expect(leader.isLeader).toBe(true);
    expect(await time.error(restore)).toEqual(ErrLeadershipLost);
    expect([leader.applied, await leader.snaps.list()]).toEqual([texts(3), []]);
    const next = await cluster.leader(others);
    cluster.connect();
    await applyAll(cluster, next, ['x']);
    await cluster.waitForConvergence(4);
    await cluster.close();
  });
});

describe('a restore that fails', () => {
  it.each<[string, Partial<SnapshotMeta>, AsyncIterable<Uint8Array>]>([
    ["failed to write snapshot, size didn't match (15 != 16)", { size: 16 }, bytesOf(NEW)],
    ["failed to write snapshot, size didn't match (7 != 3)", { size: 3 }, bytesOf(NEW)],
    [
      'failed to write snapshot: bad tape',
      {},
      (async function* () {
        yield command('["new"');
        throw new Error('bad tape');
      })(),
    ],
    ['unsupported snapshot version 2', { version: 2 }, bytesOf(NEW)],
  ])('leaves the state unchanged: %s', async (text, fields, reader) => {
    const { cluster, time, leader, raft } = await started();
    const error = await time.error(raft.restore({ ...metaOf(NEW), ...fields }, reader));
    expect(error?.message).toBe(text);
    await applyAll(cluster, leader, ['next']);
    await cluster.waitForConvergence(4);
    expect([leader.applied.at(-1), await leader.snaps.list()]).toEqual(['next', []]);
    await cluster.close();
  });

  it.each<[string, (node: TestNode, disk: Gate) => void]>([
    [
      'failed to create snapshot: bad disk',
      ({ snaps }) => {
        snaps.create = () => Promise.reject(new Error('bad disk'));
      },
    ],
    [
      'failed to write snapshot: bad disk',
      ({ snaps }) => hookSink(snaps, { write: () => Promise.reject(new Error('bad disk')) }),
    ],
    [
      'failed to create snapshot: the snapshot store stalled for 10000 ms',
      ({ snaps }, disk) => {
        snaps.create = async () => {
          await disk.pass();
          throw new Error('bad disk');
        };
      },
    ],
    [
      'failed to write snapshot: the snapshot store stalled for 10000 ms',
      ({ snaps }) => hookSink(snaps, { write: () => new Promise(() => {}) }),
    ],
  ])('reports the snapshot store error: %s', async (text, injectFault) => {
    const { cluster, time, leader, raft } = await started();
    const disk = new Gate();
    injectFault(leader, disk);
    const error = await time.error(raft.restore(metaOf(NEW), bytesOf(NEW)));
    expect(error?.message).toBe(text);
    await time.pass(1000);
    const next = await cluster.leader();
    expect(next !== leader).toBe(text.includes('stalled'));
    await applyAll(cluster, next, ['next']);
    await time.until(() => leader.applied.at(-1) === 'next');
    disk.open();
    await cluster.close();
  });

  it('stops the leader if the store cannot close the snapshot', async () => {
    const { cluster, time, leader, raft } = await started();
    hookSink(leader.snaps, { close: () => Promise.reject(new Error('bad disk')) });
    const error = await time.error(raft.restore(metaOf(NEW), bytesOf(NEW)));
    expect([error, error?.message]).toEqual([raft.fatal, 'failed to close snapshot: bad disk']);
    await cluster.close();
  });

  it('times out if the reader stalls', async () => {
    const { cluster, time, leader, raft } = await started(1);
    const restore = raft.restore(metaOf(NEW), bytesOf(NEW, new Gate()));
    expect(await time.error(restore)).toMatchObject({
      message: 'failed to write snapshot: the snapshot sender stalled for 10000 ms',
    });
    await applyAll(cluster, leader, ['next']);
    await cluster.close();
  });

  it('allows another restore after the caller aborts it', async () => {
    const { cluster, time, leader, raft } = await started();
    const stop = new AbortController();
    const gate = new Gate();
    const first = raft.restore(metaOf(NEW), bytesOf(NEW, gate), { signal: stop.signal });
    await time.until(() => gate.waiting === 1, 'the restore starts reading');
    const second = raft.restore(metaOf(NEW), bytesOf(NEW));
    expect(await time.error(second)).toMatchObject({ code: 'ERR_RESTORE_IN_PROGRESS' });
    stop.abort();
    expect(await time.error(first)).toMatchObject({ code: 'ERR_ABORTED' });
    await time.result(raft.restore(metaOf(NEW), bytesOf(NEW)));
    expect(leader.applied).toEqual(NEW);
    await cluster.close();
  });

  it('stops the node if the FSM can restore neither the backup nor its previous state', async () => {
    const { cluster, time, leader, raft } = await started(1);
    if (leader.fsm instanceof ListFSM) leader.fsm.restore = () => Promise.reject(new Error('no'));
    const error = await time.error(raft.restore(metaOf(NEW), bytesOf(NEW)));
    expect(error?.message).toContain('failed to restore snapshot');
    expect(raft.fatal?.message).toContain('failed to restore snapshot');
    await cluster.close();
  });
});

describe('a restore request', () => {
  it('is rejected by a follower without consuming the reader', async () => {
    const { cluster, time, others } = await started();
    const bytes = bytesOf(NEW);
    const [follower] = others;
    const rejected = follower?.raft.restore(metaOf(NEW), bytes);
    if (rejected === undefined) throw new Error('no follower');
    expect(await time.error(rejected)).toEqual(ErrNotLeader);
    await time.result((await cluster.leader()).raft.restore(metaOf(NEW), bytes));
    await cluster.waitForConvergence(2);
    await cluster.close();
  });

  it('never runs after it times out in the queue', async () => {
    const { cluster, time, leader, raft } = await started();
    const fsm = blockRestore(leader);
    const first = raft.restore(metaOf(NEW), bytesOf(NEW));
    await time.until(() => fsm.waiting === 1, 'the main loop is blocked');
    const late = raft.restore(metaOf(['x']), bytesOf(['x']), 50);
    expect(await time.error(late)).toEqual(ErrEnqueueTimeout);
    fsm.open();
    await time.result(first);
    await applyAll(cluster, leader, ['next']);
    expect(leader.applied).toEqual([...NEW, 'next']);
    await cluster.close();
  });

  it('fails with ErrRaftShutdown during and after shutdown', async () => {
    const { cluster, time, raft } = await started(1);
    const gate = new Gate();
    const inProgress = raft.restore(metaOf(NEW), bytesOf(NEW, gate));
    await time.until(() => gate.waiting === 1, 'the restore starts reading');
    const closing = cluster.close();
    expect(await time.error(inProgress)).toEqual(ErrRaftShutdown);
    await closing;
    expect(await time.error(raft.restore(metaOf(NEW), bytesOf(NEW)))).toEqual(ErrRaftShutdown);
  });

  it.each<[string, object, unknown]>([
    ['meta.size must be a whole number', { size: -1 }, bytesOf(NEW)],
    ['meta.index must be a whole number', { index: Number.MAX_SAFE_INTEGER }, bytesOf(NEW)],
    ['meta.version must be a whole number', { version: Number.NaN }, bytesOf(NEW)],
    ['reader must be an AsyncIterable', {}, 'bytes'],
  ])('throws synchronously for an invalid argument: %s', async (text, fields, reader) => {
    const { cluster, raft } = await started(1);
    const meta = { ...metaOf(NEW), ...fields };
    expect(() => Reflect.apply(raft.restore, raft, [meta, reader])).toThrow(text);
    await cluster.close();
  });
});

/** Overrides methods on every sink that the store creates. */
function hookSink(snaps: SnapshotStore, hooks: Partial<SnapshotSink>): void {
  const create = snaps.create.bind(snaps);
  snaps.create = async (...args) => {
    const sink = await create(...args);
    return {
      id: () => sink.id(),
      write: (chunk) => sink.write(chunk),
      close: () => sink.close(),
      cancel: () => sink.cancel(),
      ...hooks,
    };
  };
}

it('restores a snapshot from before hashicorp/raft 1.0, and stores the current version', async () => {
  const { cluster, time, leader, raft } = await started();
  await time.result(raft.restore({ ...metaOf(NEW), version: 0 }, bytesOf(NEW)));
  await applyAll(cluster, leader, ['next']);
  await cluster.waitForConvergence(3);
  expect(leader.applied).toEqual([...NEW, 'next']);
  expect(await leader.snaps.list()).toMatchObject([{ version: 1 }]);
  await cluster.close();
});
