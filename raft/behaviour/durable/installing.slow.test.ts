import { describe, expect, it } from 'vitest';
import { startServers } from '../../../dev/fixtures/durable/servers.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import { isCheckpoint } from '../../durable/checkpoint-format.ts';
import type { SnapshotMeta } from '../../ports/snapshot.ts';

describe('installing is: stage, store, swap, checkpoint', () => {
  it.each([true, false])('the next start stages nothing; readable: %s', async (isReadable) => {
    const { servers, leader, follower } = await startServers(3, { isReadable });
    await servers.leaveBehind(leader, follower);
    servers.cluster.connect();
    await servers.expectEachOnce();
    expect(isCheckpoint(await servers.bytesOf(await follower.stored()))).toBe(true);
    follower.crash();
    await follower.restart();
    await servers.expectEachOnce();
    expect([follower.count('stage'), follower.count('swap')]).toEqual([1, 1]);
  });

  it.each([
    ['before close', ['c1', 'c2', 'c3']],
    ['after close', ['x', 'c3']],
    ['after swap', ['x', 'c3']],
  ])('the store decides: a crash %s of a restore leaves %j', async (step, expected) => {
    const { servers, leader } = await startServers(1);
    await servers.checkpoint(leader);
    leader.at(step, () => leader.crash(step === 'after swap' ? 0 : Number.POSITIVE_INFINITY));
    await expect(servers.restore(leader, ['x'])).rejects.toThrow();
    leader.onStep = () => {};
    await leader.restart();
    expect(await servers.settle()).toEqual(expected);
  });

  it('a failed stage refuses the backup, and the old state stays', async () => {
    const { servers, leader } = await startServers(1);
    leader.at('after stage', () => Promise.reject(new Error('ENOSPC')));
    await expect(servers.restore(leader, ['x'])).rejects.toThrow('ENOSPC');
    expect(await leader.snaps.list()).toEqual([]);
    await servers.expectEachOnce();
  });

  it.each(['chunk', 'after stage'])(
    'a disk that is full at %s stops the follower',
    async (step) => {
      const { servers, leader, follower } = await startServers(3);
      await servers.leaveBehind(leader, follower);
      follower.at(step, () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' })));
      servers.cluster.connect();
      await servers.time.until(() => follower.raft.fatal !== null);
      expect(follower.raft.fatal).toMatchObject({ code: 'ERR_STORE_FULL' });
      expect(follower.raft.fatal?.message).toMatch(/no room to install a snapshot of \d+ bytes/);
      await servers.time.pass(200);
      const taken = leader.count('snapshot');
      await servers.time.pass(3000);
      expect([leader.count('snapshot'), await follower.snaps.list()]).toEqual([taken, []]);
      follower.onStep = () => {};
      await follower.restart();
      await servers.expectEachOnce();
    },
  );

  it('a full disk of the leader does not stop the follower', async () => {
    const { servers, leader, follower } = await startServers(3);
    await servers.leaveBehind(leader, follower);
    leader.at('before read', () => {
      if (leader.database.openSnapshots > 1) return;
      leader.onStep = () => {};
      throw Object.assign(new Error('full'), { code: 'ENOSPC' });
    });
    servers.cluster.connect();
    await servers.time.until(() => follower.count('swap') > 0);
    await servers.expectEachOnce();
  });

  it('checkpoints end although the store keeps every snapshot', async () => {
    const { servers, leader } = await startServers(1);
    const { list } = leader.snaps;
    const all: SnapshotMeta[] = [];
    leader.at('after close', async () => void all.unshift(...(await list())));
    leader.snaps.list = async () => all;
    await servers.restore(leader, ['x']);
    await servers.time.pass(1000);
    expect(all).toHaveLength(1 + 8);
  });

  it('a failed swap stops the node, and the next start swaps', async () => {
    const { servers, leader } = await startServers(1);
    leader.at('before swap', () => Promise.reject(new Error('EIO')));
    await expect(servers.restore(leader, ['x'])).rejects.toThrow();
    expect(leader.raft.fatal?.message).toMatch(/failed to swap the database.*EIO/);
    leader.onStep = () => {};
    await leader.restart();
    expect(await servers.settle()).toEqual(['x', 'c3']);
  });

  it('a swap waits for the sync of an older checkpoint, which does not come back', async () => {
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
    'keeps the next node off a machine until its %s ends',
    async (step) => {
      const { servers, leader } = await startServers(1);
      const gate = new Gate();
      const { meta, reader } = await servers.backup(leader);
      leader.at(`before ${step}`, gate.pass);
      leader.raft.restore(meta, reader);
      await servers.time.until(() => gate.waiting > 0);
      await expect(leader.stop()).rejects.toMatchObject({ code: 'ERR_SHUTDOWN_INCOMPLETE' });
      leader.node.renew(leader.node.fsm);
      await expect(leader.node.start()).rejects.toThrow('the state machine of the node that was');
      gate.open();
      await servers.time.pass(1);
      await servers.time.result(leader.node.start());
      expect(await servers.settle()).toEqual(['c1', 'c2', 'c3']);
    },
  );

  it('ends the staging of a follower, and does not blame the snapshot', async () => {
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
    await servers.expectEachOnce();
  });
});

describe('an index inside a backup means nothing', () => {
  it.each([1, 1000])('the next command is applied once after a backup at %i', async (index) => {
    const { servers, leader, follower } = await startServers(3);
    await servers.restore(leader, ['x'], index);
    expect(await servers.settle()).toEqual(['x', 'c3']);
    await follower.restart();
    expect(await servers.settle()).toEqual(['x', 'c3', 'c4']);
  });

  it('a restore that no majority got is replaced by a state with a lower index', async () => {
    const { servers, leader } = await startServers(3);
    leader.at('before stage', () => servers.cluster.isolate(leader.node));
    await expect(servers.restore(leader, ['x'], 1000)).rejects.toThrow();
    expect(leader.items).toEqual(['x']);
    leader.onStep = () => {};
    const next = await servers.leader(servers.all.filter((server) => server !== leader));
    await servers.leaveBehind(next, leader);
    servers.cluster.connect();
    await servers.time.until(() => leader.count('swap') === 2);
    await servers.expectEachOnce();
  });
});
