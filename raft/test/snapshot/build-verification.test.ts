import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { applyMany, firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { backupMeta, Gate, ListFSM, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { TestBuilder } from '../../../dev/fixtures/snapshot/test-builder.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrRaftShutdown } from '../../errors.ts';
import type { FSMSnapshot } from '../../ports/fsm.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { BUILD_DIFFERS } from '../../runtime/snapshot/build-verifier.ts';

const MIB = 1024 * 1024;

class AsyncFSM extends ListFSM {
  override onApply = async () => {};
}

class BatchingFSM extends ListFSM {
  async applyBatch(logs: readonly Log[]): Promise<unknown[]> {
    await null;
    return logs.map((log) => (log.type === LogType.LogCommand ? this.apply(log) : null));
  }
}

/** Pads its snapshots with whitespace, which `restore` ignores. */
function paddedBy(padding: () => number): typeof ListFSM {
  return class extends ListFSM {
    override snapshot(): FSMSnapshot {
      const bytes = utf8(JSON.stringify(this.applied) + ' '.repeat(padding()));
      const { release } = super.snapshot();
      return { persist: async (sink) => void (await sink.write(bytes)), release };
    }
  };
}

async function singleNode(FSM = ListFSM) {
  const builder = new TestBuilder(FSM);
  const cluster = await startWithLeader(1, { fsm: builder.fsm });
  await applyMany(cluster, cluster.leader, 2);
  const apply = (command: string) => cluster.time.result(cluster.raft.apply(utf8(command)));
  const snapshot = () => cluster.time.result(cluster.raft.snapshot());
  return { ...cluster, builder, live: builder.fsm, apply, snapshot };
}

async function storedState({ snaps }: TestNode): Promise<unknown> {
  const [meta] = firstOf(await snaps.list(), 1);
  return JSON.parse(await text((await snaps.open(meta.id)).reader));
}

const complaints = ({ lines }: TestNode) =>
  lines.filter((line) => /^(warn|error).*snap/.test(line));

describe.each([ListFSM, AsyncFSM, BatchingFSM])('verification of a %o', (FSM) => {
  it('accepts a build while commands continue', async () => {
    const { leader, raft, builder, live, snapshot } = await singleNode(FSM);
    builder.afterBuild = async () => void (await raft.apply(utf8('later')));
    await snapshot();
    expect(await storedState(leader)).toEqual(['0', '1']);
    await snapshot();
    expect(await storedState(leader)).toEqual(['0', '1', 'later']);
    expect(live.released).toBe(2);
    expect(complaints(leader)).toEqual([]);
    expect(raft.status().snapshotWorkerFailure).toBeNull();
  });

  it.each([false, true])('never stores a build that differs (busy: %s)', async (isBusy) => {
    const { leader, raft, builder, live, apply, snapshot } = await singleNode(FSM);
    if (isBusy) builder.afterBuild = async () => void (await raft.apply(utf8('later')));
    live.applied[0] = 'X';
    await snapshot();
    expect(await storedState(leader)).toEqual(live.applied);
    expect(leader.lines).toContain(`error: ${BUILD_DIFFERS}`);
    expect(raft.status().snapshotWorkerFailure).toMatchObject({
      code: 'ERR_SNAPSHOT_WORKER',
      detail: expect.stringContaining('Likely causes'),
    });
    await apply('x');
    await snapshot();
    expect(await storedState(leader)).toEqual(live.applied);
    expect(builder.baseIDs).toHaveLength(1);
  });

  it('checks once after 100 commands, and stores nothing', async () => {
    const cluster = await singleNode(FSM);
    const { time, leader, raft, builder, live, apply } = cluster;
    await applyMany(cluster, leader, 97);
    await time.pass(20);
    expect(builder.baseIDs).toEqual([]);
    live.applied.push('only in the live FSM');
    await apply('100');
    await time.until(() => raft.status().snapshotWorkerFailure !== null);
    expect(await leader.snaps.list()).toEqual([]);
  });
});

describe('verification', () => {
  it('does not repeat a successful first check', async () => {
    const cluster = await singleNode();
    for (let round = 0; round < 3; round += 1) await applyMany(cluster, cluster.leader, 100);
    expect(cluster.builder.baseIDs).toEqual([null]);
    expect(complaints(cluster.leader)).toEqual([]);
  });

  it('repeats a first check that a restore canceled', async () => {
    const cluster = await singleNode();
    const { time, leader, raft, builder, live } = cluster;
    const gate = new Gate();
    builder.afterBuild = gate.pass;
    await applyMany(cluster, leader, 98);
    await time.until(() => gate.waiting === 1);
    await time.result(raft.restore(backupMeta(5), Readable.from([utf8('["r"]')])));
    builder.afterBuild = () => {};
    gate.open();
    await time.pass(20);
    live.applied[0] = 'X';
    await applyMany(cluster, leader, 100);
    await time.pass(20);
    expect(leader.lines).toContain(`error: ${BUILD_DIFFERS}`);
  });

  it('detects a build that is a prefix of the live encoding', async () => {
    let encodings = 0;
    // The second encoding is the build's.
    const { leader, snapshot } = await singleNode(paddedBy(() => (encodings++ === 1 ? 0 : 1)));
    await snapshot();
    expect(leader.lines).toContain(`error: ${BUILD_DIFFERS}`);
  });

  it.each([false, true])('ends silently for a varying encoding (busy: %s)', async (isBusy) => {
    let encodings = 0;
    const { leader, raft, builder, live, snapshot } = await singleNode(paddedBy(() => encodings++));
    if (isBusy) builder.afterBuild = async () => void (await raft.apply(utf8('later')));
    await snapshot();
    const { released } = live;
    await snapshot();
    expect(live.released).toBe(released);
    expect(builder.baseIDs).toHaveLength(2);
    expect(complaints(leader)).toEqual([]);
    expect(raft.status().snapshotWorkerFailure).toBeNull();
  });

  it.each([
    [40, 2],
    [60, 1],
  ])('after a live encoding of %i ms, verifies %i of two builds', async (delayMs, verified) => {
    const { time, live, snapshot } = await singleNode();
    live.onPersist = () => new Promise<void>((resolve) => time.clock.setTimer(delayMs, resolve));
    await snapshot();
    await snapshot();
    expect(live.released).toBe(verified);
  });

  it('skips a build whose entries and base total 1 MiB, and resumes below that', async () => {
    const { time, raft, live, apply, snapshot } = await singleNode();
    await apply('x'.repeat(0.4 * MIB));
    await snapshot();
    await apply('x'.repeat(0.4 * MIB));
    await snapshot();
    expect(live.released).toBe(2);
    await apply('x'.repeat(0.4 * MIB));
    await snapshot();
    expect(live.released).toBe(2);
    await time.result(raft.restore(backupMeta(2), Readable.from([utf8('[]')])));
    await snapshot();
    expect(live.released).toBe(3);
  });

  it('ends silently if small inputs produce a large snapshot', async () => {
    const { leader, live, snapshot } = await singleNode(paddedBy(() => 5 * MIB));
    await snapshot();
    expect(await storedState(leader)).toEqual(['0', '1']);
    expect(live.released).toBe(1);
    expect(complaints(leader)).toEqual([]);
  });

  it('does not mistake a restore during the build for a difference', async () => {
    const { time, leader, raft, builder, snapshot } = await singleNode();
    const gate = new Gate();
    builder.afterBuild = gate.pass;
    const canceled = raft.snapshot();
    await time.until(() => gate.waiting === 1);
    await time.result(raft.restore(backupMeta(5), Readable.from([utf8('["r"]')])));
    gate.open();
    expect(await time.error(canceled)).toMatchObject({ code: 'ERR_SNAPSHOT_CANCELLED' });
    await snapshot();
    expect(await storedState(leader)).toEqual(['r']);
    expect(raft.status().snapshotWorkerFailure).toBeNull();
  });

  it('stores and reports nothing after a shutdown during the live encoding', async () => {
    const { time, leader, raft, live } = await singleNode();
    const gate = new Gate();
    live.onPersist = gate.pass;
    const canceled = raft.snapshot();
    await time.until(() => gate.waiting === 1);
    const shutdown = raft.shutdown();
    gate.open();
    await time.result(shutdown);
    expect(await canceled.error()).toBe(ErrRaftShutdown);
    expect(await leader.snaps.list()).toEqual([]);
    expect(complaints(leader)).toEqual([]);
    expect(raft.status().snapshotWorkerFailure).toBeNull();
  });
});

it('lets timers run between the writes of a slow live encoding', async () => {
  const { leader, live, snapshot } = await singleNode();
  const events: string[] = [];
  live.snapshot = () => ({
    async persist(sink) {
      leader.clock.setTimer(1, () => events.push('timer'));
      await leader.clock.block(10);
      await sink.write(utf8(JSON.stringify(live.applied)));
      events.push('written');
    },
    release() {},
  });
  await snapshot();
  expect(events).toEqual(['timer', 'written']);
});
