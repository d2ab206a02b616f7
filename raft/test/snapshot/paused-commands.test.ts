import { Readable } from 'node:stream';
import { json } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { applyMany, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import {
  backupMeta,
  Gate,
  ListFSM,
  type TestNode,
  type TestNodeOptions,
} from '../../../dev/fixtures/runtime.ts';
import { TestBuilder } from '../../../dev/fixtures/snapshot/test-builder.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { typedFSM } from '../../../typed.ts';
import { declareCapabilities } from '../../fsm-capabilities.ts';
import type { FSMSnapshot } from '../../ports/fsm.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import { MemoryLimitError, UNVERIFIED } from '../../ports/snapshot-builder.ts';
import type { StateParts } from '../../runtime/fsm/barrier-reads.ts';
import { NODE_LIMITS } from '../../runtime/shared/node-limits.ts';

/** Reads its live state in persist(), one command at a time. Ends the sink as Go code does. */
class StreamingFSM extends ListFSM {
  writes = 0;

  override snapshot(): FSMSnapshot {
    return {
      persist: async (sink) => {
        await this.onPersist();
        try {
          for (const [at, command] of this.applied.entries()) {
            this.writes += 1;
            await sink.write(utf8(`${at === 0 ? '[' : ','}"${command}"`));
          }
          await sink.write(utf8(']'));
        } catch (error) {
          await sink.cancel();
          throw error;
        }
        await sink.close();
      },
      release: () => {
        this.released += 1;
      },
    };
  }
}

/** Returns an FSM whose snapshots all fall back to the main thread. */
function withFailedBuilder(): StreamingFSM {
  const builder = Object.assign(new TestBuilder(StreamingFSM), { verification: UNVERIFIED });
  builder.failure = new Error('the thread has exited');
  return builder.fsm instanceof StreamingFSM ? builder.fsm : expect.unreachable();
}

async function singleNode(options: TestNodeOptions = {}) {
  const fsm = withFailedBuilder();
  const cluster = await startWithLeader(1, { ...options, fsm });
  await applyMany(cluster, cluster.leader, 10);
  return { ...cluster, fsm };
}

/** Calls `hook` before one kind of call to the snapshot store, for the next snapshot only. */
function interceptFirstSink(
  { snaps }: TestNode,
  method: 'create' | 'write' | 'close',
  hook: () => unknown,
): void {
  const create = snaps.create.bind(snaps);
  snaps.create = async (...args) => {
    snaps.create = create;
    if (method === 'create') await hook();
    const sink = await create(...args);
    if (method === 'create') return sink;
    const original = sink[method];
    const hooked = async (...parameters: unknown[]) => {
      await hook();
      return Reflect.apply(original, sink, parameters);
    };
    // Like the file sink, it cannot cancel while a write is stuck.
    const cancel = sink.cancel.bind(sink);
    sink.cancel = () => Promise.resolve(hook()).then(cancel, cancel);
    return Object.assign(sink, { [method]: hooked });
  };
}

/** Partitions a non-voter until the leader has compacted the entries that it needs. */
async function laggingFollower() {
  const cluster = await startWithLeader(1, { config: { trailingLogs: 0 } });
  const { nodes, time, leader, raft } = cluster;
  const follower = nodes.add({ fsm: withFailedBuilder() });
  nodes.connect();
  await follower.start();
  await time.result(raft.addNonvoter(follower.id, follower.address, 0, 0));
  await applyMany(cluster, leader, 2);
  await nodes.waitForConvergence(2);
  nodes.isolate(follower);
  await applyMany(cluster, leader, 2);
  await time.pass(200);
  await time.result(raft.snapshot());
  return { ...cluster, follower };
}

describe('a fallback snapshot', () => {
  it('writes straight to the sink, and applies no command until it is written', async () => {
    const { time, leader, raft, fsm } = await singleNode();
    const gate = new Gate();
    interceptFirstSink(leader, 'write', gate.pass);
    const snapshot = raft.snapshot();
    await time.until(() => gate.waiting === 1);
    const applied = raft.apply(utf8('x'));
    await time.pass(100);
    expect(fsm.writes).toBe(1);
    expect(fsm.applied).toHaveLength(10);
    gate.open();
    await time.result(Promise.all([snapshot, applied]));
    expect(await json((await snapshot.open()).reader)).toHaveLength(10);
    expect(fsm.released).toBe(1);
  });

  it('resumes commands while the store closes the sink', async () => {
    const { time, leader, raft } = await singleNode();
    const gate = new Gate();
    interceptFirstSink(leader, 'close', gate.pass);
    const snapshot = raft.snapshot();
    await time.until(() => gate.waiting === 1);
    await time.result(raft.apply(utf8('x')));
    await time.pass(20_000);
    expect(raft.status().diskStall).toBeNull();
    gate.open();
    await time.result(snapshot);
  });

  it.each(['create', 'write'] as const)('resumes commands if %s() fails', async (method) => {
    const { time, leader, raft, fsm } = await singleNode();
    interceptFirstSink(leader, method, () => Promise.reject(new Error('EIO')));
    expect(await time.error(raft.snapshot())).toMatchObject({ code: 'ERR_SNAPSHOT' });
    await time.result(raft.apply(utf8('x')));
    expect(fsm.released).toBe(1);
  });

  it('does not report a slow disk as stalled during one large write', async () => {
    const { time, leader, raft, fsm } = await singleNode();
    const persist = async (sink: SnapshotSink) => void (await sink.write(new Uint8Array(5 << 20)));
    fsm.snapshot = () => ({ persist, release() {} });
    const create = leader.snaps.create.bind(leader.snaps);
    const write = ({ length }: Uint8Array) => time.clock.sleep(length / 400).then(() => length);
    leader.snaps.create = async (...args) => Object.assign(await create(...args), { write });
    await time.result(raft.snapshot(), 20_000);
    expect(leader.lines.join()).not.toContain('stalled');
  });

  it('does not wait for a main loop that is blocked by a backlog', async () => {
    const limits = { ...NODE_LIMITS, fsmBatches: 1 };
    const { time, raft, fsm } = await singleNode({ limits, config: { maxAppendEntries: 1 } });
    const gate = new Gate();
    fsm.onApply = gate.pass;
    const commands = Array.from({ length: 10 }, () => raft.apply(utf8('x')));
    await time.pass(100);
    const snapshot = raft.snapshot();
    await time.pass(100);
    gate.open();
    await time.result(Promise.all([snapshot, ...commands]));
  });

  describe.each(['create', 'write'] as const)('that is stuck in %s()', (method) => {
    async function getStuck<Cluster extends Awaited<ReturnType<typeof startWithLeader>>>(
      cluster: Cluster,
      node = cluster.leader,
    ) {
      const gate = new Gate();
      interceptFirstSink(node, method, gate.pass);
      const error = node.raft.snapshot().error();
      await cluster.time.until(() => gate.waiting === 1);
      return { ...cluster, gate, error };
    }

    it('is reported in the log and the status, but does not stop the node', async () => {
      const config = { diskTimeout: 1000 };
      const { time, leader, raft, gate, error } = await getStuck(await singleNode({ config }));
      await time.pass(20 * config.diskTimeout);
      expect(raft.status().diskStall?.operation).toBe('snapshot store call, with commands paused');
      expect(leader.lines).toContain('warn: disk operation is stalled');
      gate.open();
      expect(await time.result(error)).toBeNull();
      expect(raft.status().diskStall).toBeNull();
      await time.result(raft.apply(utf8('x')));
    });

    it('is canceled by a user restore', async () => {
      const { time, raft, fsm, gate, error } = await getStuck(await singleNode());
      await time.result(raft.restore(backupMeta(5), Readable.from([utf8('["r"]')])));
      expect(fsm.applied).toEqual(['r']);
      await time.pass(6000);
      expect(raft.status().diskStall).toBeNull();
      gate.open();
      expect(await time.result(error)).toMatchObject({ code: 'ERR_SNAPSHOT_CANCELLED' });
      expect(fsm.released).toBe(1);
    });

    it('is canceled by InstallSnapshot', async () => {
      const cluster = await laggingFollower();
      const { nodes, time, follower, gate, error } = await getStuck(cluster, cluster.follower);
      nodes.connect();
      await nodes.waitForConvergence(4);
      gate.open();
      expect(await time.result(error)).toMatchObject({ code: 'ERR_SNAPSHOT_CANCELLED' });
      expect(follower.raft.status().snapshotFailure).toBeNull();
    });

    it('is released at shutdown', async () => {
      const { time, raft, fsm, gate } = await getStuck(await singleNode());
      const shutdown = raft.shutdown();
      await time.until(() => fsm.released === 1);
      gate.open();
      await time.result(shutdown);
    });
  });

  describe.each([
    ['a build', UNVERIFIED],
    ['a verification', undefined],
  ])('after %s was stopped near the memory limit', (_, verification) => {
    /** The thread takes a second to stop. */
    async function stopBuild() {
      const builder = Object.assign(new TestBuilder(), { verification });
      const cluster = await startWithLeader(1, { fsm: builder.fsm });
      const { time, raft } = cluster;
      builder.afterBuild = () => {
        const stopped = time.clock.sleep(1000);
        builder.close = () => stopped;
        builder.failure = new MemoryLimitError(600 * 2 ** 20);
        throw builder.failure;
      };
      await time.result(raft.apply(utf8('before')));
      const snapshot = raft.snapshot();
      await time.pass(2000);
      return { ...cluster, snapshot };
    }

    it('waits once for the thread to free its heap, while commands continue', async () => {
      const { time, leader, raft, snapshot } = await stopBuild();
      expect(raft.status().snapshotWorkerFailure?.summary).toContain('memory limit of 600 MiB');
      await time.result(raft.apply(utf8('during')), 100);
      await time.pass(8800);
      expect(await leader.snaps.list()).toEqual([]);
      await time.result(snapshot, 300);
      expect(await json((await snapshot.open()).reader)).toEqual(['before', 'during']);
      await time.result(raft.snapshot(), 100);
    });

    it('does not delay a shutdown', async () => {
      const { time, raft } = await stopBuild();
      await time.result(raft.shutdown(), 100);
    });
  });
});

describe('a barrier read of an FSM with a snapshot builder', () => {
  /** Reads one part of the state, and then waits at a gate. */
  async function startReading() {
    const cluster = await singleNode();
    const { time, raft } = cluster;
    const gate = new Gate();
    const parts: unknown[] = [];
    const read = async (state: StateParts | null): Promise<void> => {
      for await (const part of state ?? []) {
        parts.push(part);
        await gate.pass();
      }
    };
    const mark = utf8('mark');
    raft.access.readAtBarrier({ mark, read: (_, state) => read(state).catch(() => {}) });
    await time.result(raft.access.barrier(mark));
    const applied = raft.apply(utf8('x'));
    await time.pass(100);
    return { ...cluster, gate, parts, applied };
  }

  it('streams the state, and applies no command until it is read', async () => {
    const { time, fsm, gate, parts, applied } = await startReading();
    expect(fsm.writes).toBeLessThan(5);
    expect(fsm.applied).toHaveLength(10);
    gate.open();
    await time.result(applied);
    expect(parts).toHaveLength(11);
  });

  it.each([
    ['does not pause commands for typed items that are already encoded', false, 2],
    ['pauses commands for typed items that are encoded later', true, 1],
  ])('%s', async (_, immutableItems, count) => {
    const items: number[] = [];
    const apply = (item: number) => void items.push(item);
    const fsm = typedFSM({ apply, snapshot: () => items, restore() {}, immutableItems });
    declareCapabilities(fsm, { builder: new TestBuilder() });
    const { nodes, time, raft } = await startWithLeader(1, { fsm });
    await time.result(raft.apply(fsm.encode(1)));
    const gate = new Gate();
    raft.access.readAtBarrier({ mark: utf8('mark'), read: async () => gate.pass() });
    await time.result(raft.access.barrier(utf8('mark')));
    const applied = raft.apply(fsm.encode(2));
    await time.pass(100);
    expect(items).toHaveLength(count);
    gate.open();
    await time.result(applied);
    await nodes.close();
  });

  it('resumes commands if it is abandoned', async () => {
    const { time, raft, fsm, gate, parts, applied } = await startReading();
    raft.access.readAtBarrier(null);
    gate.open();
    await time.result(applied);
    expect(parts).toHaveLength(1);
    expect(fsm.released).toBe(1);
  });

  it('ends at shutdown', async () => {
    const { time, raft, fsm, gate, parts } = await startReading();
    const shutdown = raft.shutdown();
    gate.open();
    await time.result(shutdown);
    expect(parts).toHaveLength(1);
    expect(fsm.released).toBe(1);
  });
});
