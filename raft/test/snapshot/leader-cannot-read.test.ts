import { describe, expect, it, vi } from 'vitest';
import { applyMany, firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import type { TestNode } from '../../../dev/fixtures/runtime.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { FileError } from '../../../testing/sim/disk/file-tree.ts';

const STEPS_DOWN = 'error: failed to read entries or snapshot for a follower, stepping down';
/** Long timeouts limit the number of heartbeats during the ten seconds of retry backoff. */
const config = { heartbeatTimeout: 1000, electionTimeout: 1000, leaderLeaseTimeout: 1000 };

/** Partitions a follower until it needs a snapshot, which both other servers have. */
async function withFollowerBehind() {
  const cluster = await startWithLeader(3, {
    config: { ...config, commitTimeout: 500, trailingLogs: 0 },
  });
  const { nodes, time, leader, others } = cluster;
  const [follower, other] = firstOf(others, 2);
  nodes.isolate(follower);
  await applyMany(nodes, leader, 5);
  await time.pass(2000);
  for (const { raft } of [leader, other]) await time.result(raft.snapshot());
  return { ...cluster, follower };
}

function failWith(error: Error): () => never {
  return () => {
    throw error;
  };
}

const noFile = failWith(new FileError('ENOENT', 'snapshots'));
const ioError = failWith(new Error('EIO'));

describe('a leader whose follower needs a snapshot', () => {
  it.each<[string, Partial<TestNode['snaps']>]>([
    ['its snapshot store is empty', { list: () => [] }],
    ['its snapshot directory is missing', { list: noFile }],
    ['a snapshot file is missing', { open: noFile }],
  ])('stops if %s', async (_, broken) => {
    const { nodes, leader, raft, others } = await withFollowerBehind();
    Object.assign(leader.snaps, broken);
    nodes.connect();
    await nodes.waitForConvergence(5, others);
    expect(raft.fatal).toMatchObject({
      code: 'ERR_SNAPSHOT_NOT_FOUND',
      message: expect.stringMatching(/up to entry 7 is missing from its store: .*quorate verify/),
    });
    await nodes.close();
  });

  it('continues if a newer snapshot replaces the one that it is about to open', async () => {
    const { nodes, leader, raft } = await withFollowerBehind();
    vi.spyOn(leader.snaps, 'open').mockImplementationOnce(async () => {
      await raft.snapshot();
      throw new RaftError('ERR_SNAPSHOT_NOT_FOUND', 'reaped');
    });
    nodes.connect();
    await nodes.waitForConvergence(5);
    expect([raft.fatal, leader.isLeader]).toEqual([null, true]);
    await nodes.close();
  });

  it.each(['list', 'open', 'read'] as const)(
    'steps down if every snapshot %s fails',
    async (call) => {
      const { nodes, time, leader, raft } = await withFollowerBehind();
      const { snaps } = leader;
      const [meta] = firstOf(await snaps.list(), 1);
      const reader = { [Symbol.asyncIterator]: () => ({ next: ioError }) };
      if (call === 'read') snaps.open = () => ({ meta, reader });
      else snaps[call] = ioError;
      nodes.connect();
      await time.until(() => !leader.isLeader, 'it steps down', 60_000);
      expect(leader.lines).toContain(STEPS_DOWN);
      expect(raft.fatal).toBeNull();
      await nodes.close();
    },
  );

  it('remains the leader if the failure is on the follower', async () => {
    const { nodes, time, leader, follower } = await withFollowerBehind();
    follower.fsm.checkRestore = ioError;
    nodes.connect();
    await time.pass(150_000);
    expect(leader.lines).not.toContain(STEPS_DOWN);
    await nodes.close();
  });
});

it('makes a leader step down if it repeatedly fails to read entries for a follower', async () => {
  const { nodes, time, leader, others } = await startWithLeader(3, () => ({
    store: new HookedStore(),
    config: { ...config, commitTimeout: 500 },
  }));
  const [follower] = firstOf(others, 1);
  nodes.isolate(follower);
  await applyMany(nodes, leader, 5);
  // After a restart, the entries are only in the store.
  await time.result(leader.stop());
  leader.prepareRestart();
  leader.config = { ...leader.config, heartbeatTimeout: 500, leaderLeaseTimeout: 500 };
  nodes.connect(nodes.nodes.filter((node) => node !== follower));
  await time.result(leader.start());
  await time.until(() => leader.isLeader && leader.applied.length === 5, 'it leads again');
  Object.assign(leader.store, { onRead: ioError });
  nodes.connect();
  await time.until(() => leader.lines.includes(STEPS_DOWN), 'it steps down');
  expect([leader.isLeader, leader.raft.fatal]).toEqual([false, null]);
  await nodes.close();
});

it.each([
  ['is missing from its store', noFile],
  ['is corrupt on disk', failWith(new RaftError('ERR_SNAPSHOT_CORRUPT', 'CRC mismatch'))],
])('keeps the only voter running if its snapshot %s', async (text, open) => {
  const { nodes, time, leader, raft } = await startWithLeader(1, {
    config: { ...config, trailingLogs: 0 },
  });
  await applyMany(nodes, leader, 5);
  await time.result(raft.snapshot());
  const broken = vi.spyOn(leader.snaps, 'open').mockImplementation(open);
  const logged = vi.spyOn(leader.config.logger ?? console, 'error');
  const joiner = nodes.add({ config });
  await joiner.start();
  nodes.connect();
  raft.addNonvoter(joiner.id, joiner.address);
  await time.pass(30_000);
  expect([leader.isLeader, raft.fatal]).toEqual([true, null]);
  expect(JSON.stringify(logged.mock.calls)).toMatch(new RegExp(`${text}.*quorate snapshot`));
  broken.mockRestore();
  await time.result(raft.barrier());
  await time.result(raft.snapshot());
  await nodes.waitForConvergence(5);
  await nodes.close();
});
