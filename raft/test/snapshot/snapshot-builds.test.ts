import { Readable } from 'node:stream';
import { json } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { applyMany, firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import {
  backupMeta,
  Gate,
  ListFSM,
  TestCluster,
  type TestNode,
  type TestNodeOptions,
} from '../../../dev/fixtures/runtime.ts';
import { TestBuilder } from '../../../dev/fixtures/snapshot/test-builder.ts';
import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { nameOfEntry } from '../../apply-failure.ts';
import { ErrRaftShutdown } from '../../errors.ts';
import type { FSMSnapshot } from '../../ports/fsm.ts';
import type { Log } from '../../ports/log.ts';
import type { SnapshotMeta } from '../../ports/snapshot.ts';
import { UNVERIFIED } from '../../ports/snapshot-builder.ts';
import { NODE_LIMITS } from '../../runtime/shared/node-limits.ts';

const FALLBACK = 'warn: snapshot worker failed, falling back to a snapshot on the main thread';

/** Builds as for a large state. `build-verification.test.ts` covers small ones. */
class LargeBuilder extends TestBuilder {
  readonly verification = UNVERIFIED;
}

/** Reads its state only in persist(), and closes the sink there, as Go code does. */
class LazyFSM extends ListFSM {
  override snapshot(): FSMSnapshot {
    return {
      persist: async (sink) => {
        await this.onPersist();
        await sink.write(utf8(JSON.stringify(this.applied)));
        await sink.close();
      },
      release() {},
    };
  }
}

async function singleNode(FSM = ListFSM, options: TestNodeOptions = {}) {
  const builder = new LargeBuilder(FSM);
  const cluster = await startWithLeader(1, { ...options, fsm: builder.fsm });
  await applyMany(cluster, cluster.leader, 2);
  return { ...cluster, builder };
}

async function newest({ snaps }: TestNode): Promise<SnapshotMeta & { state: unknown }> {
  const [meta] = firstOf(await snaps.list(), 1);
  return { ...meta, state: await json((await snaps.open(meta.id)).reader) };
}

async function restart(nodes: TestCluster, node: TestNode, FSM = ListFSM): Promise<TestBuilder> {
  const builder = new LargeBuilder(FSM);
  await nodes.time.result(node.stop());
  node.prepareRestart(builder.fsm);
  await node.start();
  await nodes.leader();
  await nodes.time.result(node.raft.barrier());
  return builder;
}

function restore({ raft }: TestNode, chunks: string[]) {
  const meta = backupMeta(chunks.join('').length);
  return raft.restore(meta, Readable.from(chunks.map(utf8)));
}

describe('a snapshot build', () => {
  it('starts from the last completed snapshot and leaves the live FSM alone', async () => {
    const { time, leader, raft, builder } = await singleNode(ListFSM, {
      config: { trailingLogs: 0 },
    });
    await time.result(raft.snapshot());
    const first = await newest(leader);
    await time.result(raft.apply(utf8('x')));
    await time.result(raft.snapshot());
    expect(builder.baseIDs).toEqual([null, first.id]);
    expect(await newest(leader)).toMatchObject({ index: first.index + 1, state: ['0', '1', 'x'] });
    expect(builder.fsm.released).toBe(0);
  });

  it('starts from the snapshot restored at startup, not an unreadable newer one', async () => {
    const { nodes, time, leader, raft } = await singleNode();
    await time.result(raft.snapshot());
    const restored = await newest(leader);
    leader.snaps.list = () => [{ ...restored, id: 'unreadable' }, restored];
    const builder = await restart(nodes, leader);
    await time.result(leader.raft.snapshot());
    expect(builder.baseIDs).toEqual([restored.id]);
  });

  it('includes applied entries that have not reached the local log store', async () => {
    const gate = new Gate();
    const cluster = await startWithLeader(3, () => ({
      fsm: new LargeBuilder().fsm,
      store: new HookedStore(),
    }));
    const { time, leader, raft } = cluster;
    await time.result(raft.barrier());
    Object.assign(leader.store, { onWrite: gate.pass });
    await applyMany(cluster, leader, 2);
    await time.result(raft.snapshot());
    const snapshot = await newest(leader);
    expect(await leader.store.lastIndex()).toBeLessThan(snapshot.index);
    expect(snapshot.state).toEqual(['0', '1']);
    expect(leader.lines).not.toContain(FALLBACK);
  });

  it.each([
    ['index', (log: Log) => ({ ...log, index: log.index + 1 })],
    ['term', (log: Log) => ({ ...log, term: log.term + 1 })],
  ])('fails if the log store returns an entry with the wrong %s', async (_, corrupt) => {
    const store = new HookedStore();
    const { nodes, time, leader } = await singleNode(ListFSM, { store });
    await time.result(leader.stop());
    leader.prepareRestart(new LargeBuilder().fsm);
    await leader.start();
    await nodes.waitForConvergence(2);
    store.getLog = (index) => corrupt({ ...store.inner.getLog(index), data: utf8('stale') });
    await time.result(leader.raft.snapshot());
    expect(leader.lines).toContain(FALLBACK);
    expect((await newest(leader)).state).toEqual(['0', '1']);
  });

  it('falls back to the live FSM if a log entry is corrupt', async () => {
    const store = new HookedStore();
    const { nodes, time, leader } = await singleNode(ListFSM, { store });
    await restart(nodes, leader);
    store.onRead = () => {
      throw new RaftError('ERR_STORE_CORRUPT', 'checksum mismatch');
    };
    await time.result(leader.raft.snapshot());
    expect(leader.raft.fatal).toBeNull();
    expect(leader.lines).toContain(FALLBACK);
    expect((await newest(leader)).state).toEqual(['0', '1']);
  });

  it('does not encode the live FSM if the sink fails', async () => {
    const { time, leader, raft, builder } = await singleNode();
    const create = leader.snaps.create.bind(leader.snaps);
    const write = () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' }));
    leader.snaps.create = async (...args) => Object.assign(await create(...args), { write });
    expect(await time.error(raft.snapshot())).toMatchObject({ code: 'ERR_SNAPSHOT' });
    expect(raft.status().snapshotFailure).toMatchObject({ code: 'ERR_STORE_FULL' });
    expect(builder.fsm.released).toBe(0);
  });

  it('replaces an unreadable base snapshot only if the store is reachable', async () => {
    const { time, leader, raft, builder } = await singleNode();
    await time.result(raft.snapshot());
    const list = leader.snaps.list.bind(leader.snaps);
    leader.snaps.open = () => Promise.reject(new Error('unreadable'));
    leader.snaps.list = () => Promise.reject(new Error('unreachable'));
    expect(await time.error(raft.snapshot())).toMatchObject({ code: 'ERR_SNAPSHOT' });
    expect(builder.fsm.released).toBe(0);
    leader.snaps.list = list;
    await time.result(raft.snapshot());
    expect(builder.fsm.released).toBe(1);
  });

  it('fails if restore() returns before reading the whole base snapshot', async () => {
    class ReturningEarly extends ListFSM {
      override async restore(): Promise<void> {}
    }
    const { time, leader, raft } = await singleNode(ReturningEarly);
    await time.result(raft.snapshot());
    await time.result(raft.snapshot());
    expect(leader.lines).toContain(FALLBACK);
    expect((await newest(leader)).state).toEqual(['0', '1']);
  });

  class Batching extends ListFSM {
    async applyBatch(logs: readonly Log[]): Promise<number[]> {
      await null;
      return logs.map(({ data }) =>
        this.applied.push(`batch of ${logs.length}: ${utf8ToString(data ?? utf8(''))}`),
      );
    }
  }

  class StoringConfigurations extends ListFSM {
    override onApply = async () => {};

    async storeConfiguration(index: number): Promise<void> {
      await null;
      this.applied.push(`configuration ${index}`);
    }
  }

  it.each([Batching, StoringConfigurations])(
    'honors skipEntries when replaying the log, as a restart does: %o',
    async (FSM) => {
      const { nodes, time, leader, raft } = await singleNode(FSM);
      const skipEntries = [nameOfEntry(await leader.store.getLog(raft.lastIndex()))];
      leader.config = { ...leader.config, skipEntries, maxAppendEntries: 1 };
      await restart(nodes, leader, FSM);
      await time.result(leader.raft.snapshot());
      expect(leader.applied).toHaveLength(2); // the configuration and one of the two commands
      expect((await newest(leader)).state).toEqual(leader.applied);
      expect(leader.lines).not.toContain(FALLBACK);
    },
  );

  it('fails startup if the FSM is wrapped in a Proxy', async () => {
    const node = new TestCluster().add({ fsm: new Proxy(new LargeBuilder().fsm, {}) });
    await expect(node.start()).rejects.toThrow('a copy or proxy');
  });

  it('cannot be combined with noSnapshotRestoreOnStart', async () => {
    const options = { fsm: new LargeBuilder().fsm, config: { noSnapshotRestoreOnStart: true } };
    await expect(new TestCluster().add(options).start()).rejects.toMatchObject({
      code: 'ERR_INVALID_CONFIG',
    });
  });
});

describe.each([TestBuilder, LargeBuilder])('the status of a node with a %o', (Builder) => {
  async function setUp() {
    const faults = new Map<'read' | 'restore' | 'build', Error>();
    const builder = new Builder(
      class extends ListFSM {
        override async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
          if (faults.has('restore')) throw faults.get('restore');
          await super.restore(reader);
        }
      },
    );
    builder.afterBuild = () => {
      if (faults.has('build')) throw faults.get('build');
    };
    const { time, leader, raft } = await startWithLeader(1, { fsm: builder.fsm });
    const open = leader.snaps.open.bind(leader.snaps);
    leader.snaps.open = async (id) => {
      const { meta, reader } = await open(id);
      async function* read() {
        yield* reader;
        if (faults.has('read')) throw faults.get('read');
      }
      return { meta, reader: read() };
    };
    await time.result(raft.apply(utf8('x')));
    const codeAfterSnapshot = async () => {
      await time.result(raft.snapshot());
      return raft.status().snapshotWorkerFailure?.code;
    };
    expect(await codeAfterSnapshot()).toBeUndefined();
    return { builder, faults, codeAfterSnapshot };
  }

  it.each([
    ['build', new Error('cannot encode'), 'ERR_SNAPSHOT_WORKER'],
    ['restore', new Error('cannot parse'), 'ERR_FSM_RESTORE'],
    ['read', new Error('EIO'), 'ERR_SNAPSHOT_WORKER'],
  ] as const)('reports a failed %s (%s) until a build succeeds', async (step, error, code) => {
    const { faults, codeAfterSnapshot } = await setUp();
    faults.set(step, error);
    expect(await codeAfterSnapshot()).toBe(code);
    faults.clear();
    expect(await codeAfterSnapshot()).toBeUndefined();
  });

  it('keeps reporting a failed restore despite later failures', async () => {
    const { builder, faults, codeAfterSnapshot } = await setUp();
    faults.set('restore', new Error('cannot parse'));
    await codeAfterSnapshot();
    builder.build = () => Promise.reject(new Error('out of memory'));
    expect(await codeAfterSnapshot()).toBe('ERR_FSM_RESTORE');
    await builder.close();
    expect(await codeAfterSnapshot()).toBe('ERR_FSM_RESTORE');
  });
});

describe('snapshot build cancellation', () => {
  it('discards a finished build if a user restore intervened', async () => {
    const { time, leader, raft, builder } = await singleNode(LazyFSM);
    const gate = new Gate();
    builder.afterBuild = gate.pass;
    const snapshot = raft.snapshot();
    await time.until(() => gate.waiting === 1);
    expect(await leader.snaps.list()).toEqual([]);
    await time.result(restore(leader, ['["restored"]']));
    gate.open();
    expect(await time.error(snapshot)).toMatchObject({ code: 'ERR_SNAPSHOT_CANCELLED' });
    expect(raft.status().snapshotFailure).toBeNull();

    await time.result(raft.apply(utf8('x')));
    await time.result(raft.snapshot());
    expect((await newest(leader)).state).toEqual(['restored', 'x']);
    expect(leader.lines).not.toContain(FALLBACK);
  });

  it('does not fall back to snapshotting the live FSM when InstallSnapshot interrupts a build', async () => {
    const gate = new Gate();
    const cluster = await startWithLeader(1, { config: { trailingLogs: 0 } });
    const { nodes, time, leader, raft } = cluster;
    const builder = new LargeBuilder();
    builder.afterBuild = async () => {
      await gate.pass();
      throw new Error('interrupted');
    };
    const follower = nodes.add({ fsm: builder.fsm });
    nodes.connect();
    await follower.start();
    await time.result(raft.addNonvoter(follower.id, follower.address, 0, 0));
    await applyMany(cluster, leader, 2);
    await nodes.waitForConvergence(2);
    const snapshot = follower.raft.snapshot();
    nodes.isolate(follower);
    await applyMany(cluster, leader, 2);
    await time.pass(200);
    await time.result(raft.snapshot());
    nodes.connect();
    await nodes.waitForConvergence(4);
    gate.open();
    expect(await time.error(snapshot)).toMatchObject({ code: 'ERR_SNAPSHOT_CANCELLED' });
    expect(follower.lines).not.toContain(FALLBACK);
  });

  it('shuts down without waiting for base snapshot verification', async () => {
    const { time, leader, raft } = await singleNode();
    await time.result(raft.snapshot());
    leader.snaps.open = () => new Promise(() => {});
    raft.snapshot();
    await time.pass(100);
    expect(await time.error(raft.shutdown())).toBeNull();
  });

  it('aborts a running persist() on shutdown', async () => {
    const { time, leader, raft } = await startWithLeader(1);
    leader.fsm.snapshot = () => ({
      async persist(sink) {
        for (;;) {
          await sink.write(utf8('x'));
          await new Promise<void>((resolve) => time.clock.setTimer(10, resolve));
        }
      },
      release() {},
    });
    await time.result(raft.barrier());
    const snapshot = raft.snapshot();
    await time.pass(100);
    await time.result(raft.shutdown(), 20);
    expect(await snapshot.error()).toEqual(ErrRaftShutdown);
    expect(await leader.snaps.list()).toEqual([]);
    expect(leader.lines).not.toContain('error: failed to take snapshot');
  });

  it.each(['checkRestore', 'restore'] as const)(
    'aborts a running %s() on shutdown',
    async (method) => {
      const { nodes, time, leader, raft } = await singleNode();
      let chunks = 0;
      leader.fsm[method] = async (reader) => {
        for await (const _ of reader) {
          chunks += 1;
          await new Promise<void>((resolve) => time.clock.setTimer(10, resolve));
        }
      };
      const restored = restore(leader, [...'["restored"]']);
      await time.until(() => chunks === 2);
      await time.result(raft.shutdown());
      expect(chunks).toBe(2);
      expect(await restored.error()).toEqual(ErrRaftShutdown);
      expect(raft.fatal).toBeNull();
      await restart(nodes, leader);
      expect(leader.applied).toEqual(['0', '1']);
    },
  );
});

describe('a fallback snapshot of the live FSM after a failed build', () => {
  it('captures a new index, and becomes the base of the next build', async () => {
    const { time, leader, raft, builder } = await singleNode();
    builder.afterBuild = async () => {
      await raft.apply(utf8('x'));
      throw new Error('failed');
    };
    await time.result(raft.snapshot());
    const fallback = await newest(leader);
    expect(fallback).toMatchObject({ index: raft.lastIndex(), state: ['0', '1', 'x'] });
    expect(leader.lines).toContain(FALLBACK);

    builder.afterBuild = () => {};
    await time.result(raft.snapshot());
    expect(builder.baseIDs).toEqual([null, fallback.id]);
  });

  it('applies no command until persist() has finished', async () => {
    const { time, leader, raft, builder } = await singleNode(LazyFSM);
    const gate = new Gate();
    builder.failure = new Error('the thread has exited');
    builder.fsm.onPersist = gate.pass;
    const snapshot = raft.snapshot();
    await time.until(() => gate.waiting === 1);
    const applied = raft.apply(utf8('x'));
    await time.pass(100);
    gate.open();
    await time.result(Promise.all([snapshot, applied]));
    expect(await newest(leader)).toMatchObject({ index: applied.index() - 1, state: ['0', '1'] });
    expect(builder.baseIDs).toEqual([]);
  });
});

describe('a snapshot build from a store without getLogRange', () => {
  const DISK_TIMEOUT_MS = 1000;

  /** Starts a build that reads 200 entries from the store. */
  async function startBuild(readMs: (index: number) => number) {
    const store = new HookedStore();
    const cluster = await singleNode(ListFSM, { store, config: { diskTimeout: DISK_TIMEOUT_MS } });
    await applyMany(cluster, cluster.leader, 200);
    await restart(cluster.nodes, cluster.leader);
    const reads: number[] = [];
    store.onRead = (index) => {
      reads.push(index);
      return cluster.time.clock.sleep(readMs(index));
    };
    const { raft } = cluster.leader;
    return { ...cluster, raft, reads, built: raft.snapshot().error() };
  }

  it.each([
    ['entries', { readAheadEntries: 150 }, [150, 54]],
    ['bytes', { fsmBatchBytes: 20_000 }, [154, 50]],
  ])('fills each round trip up to the limit on %s', async (_, limits, lengths) => {
    const options = { store: new HookedStore(), limits: { ...NODE_LIMITS, ...limits } };
    const cluster = await singleNode(ListFSM, options);
    await applyMany(cluster, cluster.leader, 200);
    await cluster.time.result(cluster.raft.snapshot());
    expect(cluster.builder.batchLengths).toEqual(lengths);
  });

  it('lets timers run while it reads from a slow synchronous store', async () => {
    const store = new HookedStore();
    const cluster = await singleNode(ListFSM, { store });
    const { nodes, time, leader } = cluster;
    await applyMany(cluster, leader, 200);
    await restart(nodes, leader);
    let reads = 0;
    let readsBeforeYield = 0;
    leader.clock.monotonicMs = () => time.scheduler.nowMs + reads / 10;
    store.onRead = () => {
      reads += 1;
      if (reads > 1) return;
      leader.clock.afterIO(() => {
        readsBeforeYield = reads;
      });
    };
    await time.result(leader.raft.snapshot());
    expect(readsBeforeYield).toBe(64);
  });

  it('does not count many quick reads as a stalled disk', async () => {
    const { time, raft, reads, built } = await startBuild(() => 50);
    await time.until(() => reads.length === 200 || raft.status().diskStall !== null);
    expect(raft.status().diskStall).toBeNull();
    expect(await time.result(built)).toBeNull();
  });

  it('stops the server if one read hangs', async () => {
    const { time, raft, reads } = await startBuild((index) => (index === 50 ? 1e9 : 50));
    await time.until(() => reads.includes(50));
    await time.pass(1.1 * DISK_TIMEOUT_MS);
    expect(raft.fatal?.code).toBe('ERR_STORE_TIMEOUT');
  });

  it('finishes only a short batch of reads at shutdown', async () => {
    const { time, leader, reads } = await startBuild(() => 1);
    await time.until(() => reads.length > 0);
    await time.result(leader.stop());
    expect(reads).toHaveLength(64);
  });
});
