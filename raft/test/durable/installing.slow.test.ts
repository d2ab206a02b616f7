import { describe, expect, it } from 'vitest';
import { startServers } from '../../../dev/fixtures/durable/servers.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import { isCheckpoint } from '../../durable/checkpoint-format.ts';
import type { SnapshotMeta } from '../../ports/snapshot.ts';

describe('snapshot installation (stage, store, swap, checkpoint)', () => {
  it.each([true, false])(
    'is not repeated after a restart; readable sink: %s',
    async (isReadable) => {
      const { servers, leader, follower } = await startServers(3, { isReadable });
      await servers.leaveBehind(leader, follower);
      servers.cluster.connect();
      await servers.expectAppliedExactlyOnce();
      expect(isCheckpoint(await servers.bytesOf(await follower.stored()))).toBe(true);
      follower.crash();
      await follower.restart();
      await servers.expectAppliedExactlyOnce();
      expect([follower.count('stage'), follower.count('swap')]).toEqual([1, 1]);
    },
  );

  it.each([
    ['before close', ['c1', 'c2', 'c3']],
    ['after close', ['x', 'c3']],
    ['after swap', ['x', 'c3']],
  ])(
    'commits when the sink closes: a crash at "%s" during a restore leaves %j',
    async (step, expected) => {
      const { servers, leader } = await startServers(1);
      await servers.checkpoint(leader);
      leader.at(step, () => leader.crash(step === 'after swap' ? 0 : Number.POSITIVE_INFINITY));
      await expect(servers.restore(leader, ['x'])).rejects.toThrow();
      leader.onStep = () => {};
      await leader.restart();
      expect(await servers.settle()).toEqual(expected);
    },
  );

  it('rejects the backup and keeps the old state if staging fails', async () => {
    const { servers, leader } = await startServers(1);
    leader.at('after stage', () => Promise.reject(new Error('ENOSPC')));
    await expect(servers.restore(leader, ['x'])).rejects.toThrow('ENOSPC');
    expect(await leader.snaps.list()).toEqual([]);
    await servers.expectAppliedExactlyOnce();
  });

  it('stops the follower if staging fails and the sink is not readable, and retries on restart', async () => {
    const { servers, leader, follower } = await startServers(3, { isReadable: false });
    await servers.leaveBehind(leader, follower);
    follower.at('before stage', () => Promise.reject(new Error('EIO')));
    servers.cluster.connect();
    await servers.time.until(() => follower.raft.fatal !== null);
    expect(follower.raft.fatal?.message).toMatch(/failed to restore snapshot.*EIO/);
    follower.onStep = () => {};
    await follower.restart();
    await servers.expectAppliedExactlyOnce();
  });

  it.each(['chunk', 'after stage'])(
    'stops the follower if its disk is full at "%s"',
    async (step) => {
      const { servers, leader, follower } = await startServers(3);
      await servers.leaveBehind(leader, follower);
      follower.at(step, () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' })));
      servers.cluster.connect();
      await servers.time.until(() => follower.raft.fatal !== null);
      expect(follower.raft.fatal).toMatchObject({ code: 'ERR_STORE_FULL' });
      expect(follower.raft.fatal?.message).toMatch(
        /not enough disk space to install a snapshot of \d+ bytes/,
      );
      await servers.time.pass(200);
      const taken = leader.count('snapshot');
      await servers.time.pass(3000);
      expect([leader.count('snapshot'), await follower.snaps.list()]).toEqual([taken, []]);
      follower.onStep = () => {};
      await follower.restart();
      await servers.expectAppliedExactlyOnce();
    },
  );

  it('does not stop the follower if the leader’s disk is full', async () => {
    const { servers, leader, follower } = await startServers(3);
    await servers.leaveBehind(leader, follower);
    leader.at('before read', () => {
      if (leader.database.openSnapshots > 1) return;
      leader.onStep = () => {};
      throw Object.assign(new Error('full'), { code: 'ENOSPC' });
    });
    servers.cluster.connect();
    await servers.time.until(() => follower.count('swap') > 0);
    await servers.expectAppliedExactlyOnce();
  });

  it('replaces the snapshot with a checkpoint even if a membership change commits meanwhile', async () => {
    const { servers, leader, follower } = await startServers(3);
    const { time } = servers;
    await servers.leaveBehind(leader, follower);
    // The checkpoint blocks the FSM, so the follower commits the change but cannot apply it.
    const gate = new Gate();
    let readsSinceSwap = 0;
    follower.at('before position', () => {
      if (follower.count('swap') > 0) readsSinceSwap += 1;
      // The first read verifies the swap, and the second begins the checkpoint.
      return readsSinceSwap === 2 ? gate.pass() : undefined;
    });
    servers.cluster.connect();
    await time.until(() => gate.waiting > 0);
    const before = follower.raft.getConfiguration().configuration();
    await time.result(leader.raft.demoteVoter(follower.node.id));
    await time.pass(200);
    gate.open();
    await time.pass(200);
    const stored = await follower.stored();
    expect(isCheckpoint(await servers.bytesOf(stored))).toBe(true);
    expect(stored.meta.configuration).toEqual(before);
    follower.crash();
    await follower.restart();
    await servers.expectAppliedExactlyOnce();
    expect(follower.count('swap')).toBe(1);
    expect(follower.raft.getConfiguration().configuration()).toEqual(
      leader.raft.getConfiguration().configuration(),
    );
  });

  it('takes a bounded number of checkpoints if the store never deletes snapshots', async () => {
    const { servers, leader } = await startServers(1);
    const { list } = leader.snaps;
    const all: SnapshotMeta[] = [];
    leader.at('after close', async () => void all.unshift(...(await list())));
    leader.snaps.list = async () => all;
    await servers.restore(leader, ['x']);
    await servers.time.pass(1000);
    expect(all).toHaveLength(1 + 8);
  });

  it('stops the node if the swap fails, and retries it on restart', async () => {
    const { servers, leader } = await startServers(1);
    leader.at('before swap', () => Promise.reject(new Error('EIO')));
    await expect(servers.restore(leader, ['x'])).rejects.toThrow();
    expect(leader.raft.fatal?.message).toMatch(/failed to swap the database.*EIO/);
    leader.onStep = () => {};
    await leader.restart();
    expect(await servers.settle()).toEqual(['x', 'c3']);
  });

  it('delays the swap until an earlier checkpoint has synced, so the restore survives a crash', async () => {
    const { servers, leader } = await startServers(1);
    const gate = new Gate();
    leader.at('before sync', gate.pass);
    const taken = leader.raft.snapshot();
    await servers.time.until(() => gate.waiting > 0);
    servers.time.clock.setTimer(20, () => gate.open());
    await servers.restore(leader, ['x']);
    await servers.time.result(taken);
    leader.crash();
    await leader.restart();
    expect(await servers.settle()).toEqual(['x', 'c3']);
  });
});

describe('a shutdown', () => {
  it.each(['stage', 'sync'])(
    'prevents a new node from using the FSM until a pending %s finishes',
    async (step) => {
      const { servers, leader } = await startServers(1);
      const gate = new Gate();
      const { meta, reader } = await servers.backup(leader);
      leader.at(`before ${step}`, gate.pass);
      leader.raft.restore(meta, reader);
      await servers.time.until(() => gate.waiting > 0);
      await expect(leader.stop()).rejects.toMatchObject({ code: 'ERR_SHUTDOWN_INCOMPLETE' });
      leader.node.prepareRestart(leader.node.fsm);
      await expect(leader.node.start()).rejects.toThrow('the state machine on the previous node');
      gate.open();
      await servers.time.pass(1);
      await servers.time.result(leader.node.start());
      expect(await servers.settle()).toEqual(['c1', 'c2', 'c3']);
    },
  );

  it('aborts staging on a follower without logging a restore failure', async () => {
    const { servers, leader, follower } = await startServers(3);
    await servers.leaveBehind(leader, follower);
    const gate = new Gate();
    follower.at('before stage', gate.pass);
    servers.cluster.connect();
    await servers.time.until(() => gate.waiting > 0);
    servers.time.clock.setTimer(5, () => gate.open());
    await follower.stop();
    expect(follower.count('stage')).toBe(0);
    expect(follower.node.lines).not.toContain('error: failed to restore snapshot');
    await follower.restart();
    await servers.expectAppliedExactlyOnce();
  });
});

describe('restoring a backup into a durable FSM', () => {
  it.each([1, 1000])(
    'applies the next command exactly once if the backup’s index is %i',
    async (index) => {
      const { servers, leader, follower } = await startServers(3);
      await servers.restore(leader, ['x'], index);
      expect(await servers.settle()).toEqual(['x', 'c3']);
      await follower.restart();
      expect(await servers.settle()).toEqual(['x', 'c3', 'c4']);
    },
  );

  it('is overwritten by a snapshot with a lower index if it never reached a quorum', async () => {
    const { servers, leader } = await startServers(3, { config: { restoreGracePeriod: 100 } });
    leader.at('before close', () => servers.cluster.isolate(leader.node));
    await expect(servers.restore(leader, ['x'], 1000)).rejects.toThrow();
    expect(leader.items).toEqual(['x']);
    leader.onStep = () => {};
    const next = await servers.leader(servers.all.filter((server) => server !== leader));
    await servers.leaveBehind(next, leader);
    servers.cluster.connect();
    await servers.time.until(() => leader.count('swap') === 2);
    await servers.expectAppliedExactlyOnce();
  });
});
