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
import type { VerificationLimits } from '../../ports/snapshot-builder.ts';
import { BUILD_DIFFERS } from '../../runtime/snapshot/build-verifier.ts';
import { DigestSink } from '../../runtime/snapshot/digest-sink.ts';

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

async function singleNode(FSM = ListFSM, verification: Partial<VerificationLimits> = {}) {
  const builder = Object.assign(new TestBuilder(FSM), { verification });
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

  it.each([false, true])('stores no build of a varying encoding (busy: %s)', async (isBusy) => {
    let encodings = 0;
    const { leader, raft, builder, live, snapshot } = await singleNode(paddedBy(() => encodings++));
    if (isBusy) builder.afterBuild = async () => void (await raft.apply(utf8('later')));
    live.applied[0] = 'X';
    for (let round = 0; round < 2; round += 1) {
      await snapshot();
      expect(await storedState(leader)).toEqual(live.applied);
    }
    expect(builder.baseIDs).toHaveLength(1);
    expect(raft.status().snapshotWorkerFailure).toMatchObject({
      code: 'ERR_SNAPSHOT_WORKER',
      summary: expect.stringContaining('encodes one state differently each time'),
      detail: expect.stringContaining('{ verify: false }'),
    });
  });

  it('stores no build while the live FSM cannot be encoded', async () => {
    const { time, leader, raft, builder, live, snapshot } = await singleNode();
    live.onPersist = () => Promise.reject(new Error('cannot encode'));
    expect((await time.error(raft.snapshot()))?.message).toContain('cannot encode');
    expect([builder.baseIDs, await leader.snaps.list()]).toEqual([[], []]);
    expect(raft.status().snapshotWorkerFailure?.detail).toContain('cannot encode');
    live.onPersist = () => {};
    await snapshot();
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
    expect(await canceled.error()).toEqual(ErrRaftShutdown);
    expect(await leader.snaps.list()).toEqual([]);
    expect(complaints(leader)).toEqual([]);
    expect(raft.status().snapshotWorkerFailure).toBeNull();
  });
});

describe.each([
  ['large entries', ListFSM, 'x'.repeat(MIB)],
  ['a large encoding', paddedBy(() => 5 * MIB), 'x'],
])('verification of a state with %s', (_, FSM, command) => {
  async function largeNode(verification?: Partial<VerificationLimits>) {
    const node = await singleNode(FSM, verification);
    await node.apply(command);
    return node;
  }

  it('detects a difference before the first snapshot is stored', async () => {
    const { leader, live, snapshot } = await largeNode();
    live.applied[0] = 'X';
    await snapshot();
    expect(await storedState(leader)).toEqual(live.applied);
    expect(leader.lines).toContain(`error: ${BUILD_DIFFERS}`);
  });

  it('detects a difference after 100 commands', async () => {
    const node = await largeNode();
    node.live.applied[0] = 'X';
    await applyMany(node, node.leader, 97);
    await node.time.until(() => node.raft.status().snapshotWorkerFailure !== null);
    expect(await node.leader.snaps.list()).toEqual([]);
  });

  it.each(['snapshot', 'check'])('encodes the live FSM once if the %s is first', async (first) => {
    const node = await largeNode();
    if (first === 'snapshot') await node.snapshot();
    await applyMany(node, node.leader, 100);
    await node.snapshot();
    expect(await storedState(node.leader)).toEqual(node.live.applied);
    expect(node.live.released).toBe(1);
    expect(complaints(node.leader)).toEqual([]);
  });

  it('repeats a verification whose build failed', async () => {
    const { leader, builder, live, apply, snapshot } = await largeNode();
    builder.afterBuild = () => Promise.reject(new Error('no luck'));
    await snapshot();
    builder.afterBuild = () => {};
    await apply('x');
    live.applied[0] = 'X';
    await snapshot();
    expect(leader.lines).toContain(`error: ${BUILD_DIFFERS}`);
  });

  it('stores the build unverified if verifyLargeState is false', async () => {
    const { leader, live, snapshot } = await largeNode({ verifyLargeState: false });
    live.applied[0] = 'X';
    await snapshot();
    expect(await storedState(leader)).toEqual(['0', '1', command]);
  });
});

describe('verification of a large state', () => {
  const LARGE = { maxInputBytes: 0 };

  it('does not count a build that replayed no commands', async () => {
    const builder = Object.assign(new TestBuilder(), { verification: LARGE });
    const { time, leader, raft } = await startWithLeader(1, { fsm: builder.fsm });
    await time.result(raft.restore(backupMeta(5), Readable.from([utf8('["r"]')])));
    for (let round = 0; round < 2; round += 1) {
      await time.result(raft.barrier());
      await time.result(raft.snapshot());
    }
    expect(builder.fsm.released).toBe(1);
    await time.result(raft.apply(utf8('x')));
    builder.fsm.applied[1] = 'X';
    await time.result(raft.snapshot());
    expect(await storedState(leader)).toEqual(['r', 'X']);
  });

  it('lets a restore interrupt the live encoding', async () => {
    const { time, leader, raft, live } = await singleNode(ListFSM, LARGE);
    let isStarted = false;
    live.snapshot = () => ({
      async persist(sink) {
        for (isStarted = true; ; await sink.write(utf8(' '))) {
          await new Promise<void>((resolve) => time.clock.setTimer(10, resolve));
        }
      },
      release() {},
    });
    const canceled = raft.snapshot();
    await time.until(() => isStarted);
    await time.result(raft.restore(backupMeta(5), Readable.from([utf8('["r"]')])));
    expect(await time.error(canceled)).toMatchObject({ code: 'ERR_SNAPSHOT_CANCELLED' });
    expect(complaints(leader)).toEqual([]);
  });

  it('keeps only a digest, which does not depend on the writes', async () => {
    const digest = async (...chunks: string[]) => {
      const sink = new DigestSink(3);
      for (const chunk of chunks) await sink.write(utf8(chunk));
      return sink;
    };
    const large = await digest('ab', 'cd');
    expect([large.chunks, large.bytes()]).toEqual([[], null]);
    expect(large.equals(await digest('a', 'bcd'))).toBe(true);
    expect(large.equals(await digest('xb', 'cd'))).toBe(false);
    expect((await digest('a', 'bc')).bytes()).toEqual(utf8('abc'));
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
