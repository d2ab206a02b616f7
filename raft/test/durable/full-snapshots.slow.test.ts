import { describe, expect, it } from 'vitest';
import { delay, type Server, startServers } from '../../../dev/fixtures/durable/servers.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import { ErrRaftShutdown } from '../../errors.ts';
import { Raft } from '../../raft.ts';
import { NODE_LIMITS } from '../../runtime/shared/node-limits.ts';
import { IDLE_TIMEOUT_MS } from '../../runtime/snapshot/full-snapshots.ts';

const errorsOf = ({ node }: Server) => node.lines.filter((line) => line.startsWith('error'));

describe('a full snapshot', () => {
  it('has an index at or above the database position, even during log replay', async () => {
    const { servers, leader } = await startServers(1, { config: { maxAppendEntries: 2 } });
    const follower = await servers.add();
    await servers.time.result(leader.raft.addNonvoter(follower.node.id, follower.node.address));
    await servers.leaveBehind(leader, follower);
    await servers.write(leader, 20);
    leader.store.onRead = () => delay(servers, 40);
    await leader.restart();
    const early = await servers.time.result(
      leader.raft.access.fullSnapshots?.open({}) ?? Promise.reject(),
    );
    await servers.bytesOf(early);
    expect(early.meta.index).toBeGreaterThanOrEqual(
      Number.parseInt(`${leader.database.position}`, 10),
    );
    await servers.expectAppliedExactlyOnce();
    expect(follower.count('swap')).toBe(1);
  });

  it('reaches a follower that the leader needs in order to commit a later configuration', async () => {
    const { servers, leader, follower } = await startServers(3);
    const { time } = servers;
    const [removed] = servers.all.filter((server) => server !== leader && server !== follower);
    if (removed === undefined) throw new Error('there is no third server');
    await servers.leaveBehind(leader, follower);
    await time.result(leader.raft.addNonvoter('absent', 'absent', 0, { unchecked: true }));
    leader.raft.removeServer(removed.node.id, 0, { unchecked: true });
    await time.pass(5);
    await removed.stop();
    // After the restart, the leader has applied neither change, and only `follower` can help.
    leader.crash();
    await leader.restart();
    await time.until(() => follower.count('swap') === 1);
    await servers.write(leader);
    await time.until(() => follower.items.length === servers.acknowledged.length);
    expect(follower.raft.getConfiguration().configuration()).toEqual(
      leader.raft.getConfiguration().configuration(),
    );
  });

  it('excludes commands applied after it was opened', async () => {
    const { servers, leader } = await startServers(1);
    const backup = await servers.backup(leader);
    expect(backup.meta.index).toBe(leader.raft.lastIndex());
    await servers.write(leader);
    expect(utf8ToString(await servers.bytesOf(backup))).toBe('"c1"\n"c2"\n');
  });
});

describe('two-pass snapshot transfer (measure the size, then send)', () => {
  it('catches up a slow follower with one snapshot despite constant writes and checkpoints', async () => {
    const { servers, leader, follower } = await startServers(3);
    await servers.leaveBehind(leader, follower, 8);
    leader.at('before read', () => delay(servers, 20));
    follower.at('chunk', () => delay(servers, 30));
    servers.cluster.connect();
    await servers.time.until(() => leader.database.openSnapshots > 0);
    const before = servers.acknowledged.length;
    while (follower.count('swap') === 0 && servers.acknowledged.length < 100) {
      await servers.write(leader);
      await servers.checkpoint(leader);
      await servers.time.pass(40);
    }
    expect(servers.acknowledged.length).toBeGreaterThan(before + 8);
    await servers.expectAppliedExactlyOnce();
    expect([leader.count('snapshot'), follower.count('stage')]).toEqual([2, 1]);
    expect(leader.database.openSnapshots).toBe(0);
  });

  it('retains log entries for a follower up to the size of the full snapshot', async () => {
    const { servers, leader } = await startServers(1);
    const { time } = servers;
    await servers.restore(leader, Array(5).fill('x'.repeat(2000)));
    await leader.stop();
    leader.node.prepareRestart(leader.node.fsm);
    const { config, fsm, store, snaps, transport: trans } = leader.node;
    const limits = { ...NODE_LIMITS, catchUpBudgets: 0, logMarkBytes: 1 };
    const raft = await Raft.start({
      config,
      fsm,
      logs: store,
      stable: store,
      snaps,
      trans,
      limits,
    });
    const follower = await servers.add();
    leader.at('before read', () => delay(servers, 40));
    await time.until(() => raft.leaderWithID().id !== '');
    await time.result(raft.addNonvoter(follower.node.id, follower.node.address));
    for (let count = 0; count < 12; count += 1) {
      await time.result(raft.apply(utf8('y'.repeat(200))));
      await time.result(raft.snapshot());
      await time.pass(40);
    }
    await time.until(() => follower.items.length === 17);
    expect(follower.count('stage')).toBe(1);
  });

  it('adds a voter even if the sizing pass takes many election timeouts', async () => {
    const { servers, leader } = await startServers(1);
    await servers.checkpoint(leader);
    leader.at('before read', () =>
      leader.database.openSnapshots > 1 ? delay(servers, 500) : undefined,
    );
    const { node } = await servers.add();
    await servers.time.result(leader.raft.addVoter(node.id, node.address));
    await servers.expectAppliedExactlyOnce();
    expect(leader.count('snapshot')).toBe(2);
  });

  it.each([
    ['a byte changes', '"b"\n'],
    ['bytes are added', '"a"\n"b"\n'],
    ['bytes are missing', ''],
  ])('leaves the follower’s state unchanged if %s between the passes', async (_, second) => {
    let passes = 0;
    const { servers, leader, follower } = await startServers(3, {
      fsm: (database) => ({
        ...database.fsm(),
        snapshot() {
          passes += 1;
          const bytes = utf8(passes % 2 === 1 ? '"a"\n' : second);
          return { persist: async (sink) => void (await sink.write(bytes)), release() {} };
        },
      }),
    });
    await servers.leaveBehind(leader, follower);
    servers.cluster.connect();
    await servers.time.until(() => passes >= 2);
    await servers.time.pass(5);
    expect(follower.items).toEqual(['c1', 'c2']);
    expect(errorsOf(leader)).toContain('error: failed to install snapshot');
    await expect(servers.bytesOf(await servers.backup(leader))).rejects.toThrow('state differ');
  });

  it('skips the sizing pass for an unreachable follower', async () => {
    const { servers, leader, follower } = await startServers(3);
    await servers.leaveBehind(leader, follower);
    await servers.time.pass(1500);
    expect(errorsOf(leader)).toContain('error: failed to send snapshot to');
    expect(leader.count('snapshot')).toBe(0);
    servers.cluster.connect();
    await servers.expectAppliedExactlyOnce();
  });

  it.each(['before snapshot', 'before read'])(
    'logs a failure at "%s" and retries',
    async (step) => {
      const { servers, leader, follower } = await startServers(3);
      await servers.leaveBehind(leader, follower);
      leader.at(step, () => {
        leader.node.lines.length = 0;
        leader.onStep = () => {};
        throw new Error('EIO');
      });
      servers.cluster.connect();
      await servers.expectAppliedExactlyOnce();
      expect(errorsOf(leader)).toEqual(['error: failed to send snapshot to']);
      expect(leader.database.openSnapshots).toBe(0);
    },
  );
});

describe('the read transaction of a full snapshot', () => {
  it('is released after the idle timeout', async () => {
    const slow = { heartbeatTimeout: 5000, electionTimeout: 5000, leaderLeaseTimeout: 5000 };
    const { servers, leader } = await startServers(1, { config: slow });
    const backup = await servers.backup(leader);
    await servers.time.pass(IDLE_TIMEOUT_MS - 1);
    expect(leader.database.openSnapshots).toBe(1);
    await servers.time.pass(2);
    expect(leader.database.openSnapshots).toBe(0);
    expect(leader.node.lines).toContain('warn: releasing idle full snapshot');
    await expect(servers.bytesOf(backup)).rejects.toThrow('it was not read for');
  });

  it('is released when the follower stops reading', async () => {
    const config = { heartbeatTimeout: 1000, electionTimeout: 1000, commitTimeout: 1000 };
    const { servers, leader, follower } = await startServers(3, {
      config: { ...config, leaderLeaseTimeout: 1000 },
    });
    servers.cluster.isolate(follower.node);
    await servers.time.pass(2000);
    await servers.leaveBehind(leader, follower);
    const gate = new Gate();
    follower.at('chunk', gate.pass);
    servers.cluster.connect();
    await servers.time.until(() => gate.waiting > 0);
    expect(leader.database.openSnapshots).toBe(1);
    await servers.time.until(
      () => leader.database.openSnapshots === 0,
      'it is released',
      IDLE_TIMEOUT_MS,
    );
    gate.open();
    await servers.expectAppliedExactlyOnce();
  });

  it('is released when the follower disconnects during the sizing pass', async () => {
    const { servers, leader, follower } = await startServers(3);
    await servers.leaveBehind(leader, follower, 8);
    let reads = 0;
    leader.at('before read', () => {
      reads += 1;
      servers.cluster.isolate(follower.node);
      return delay(servers, 100);
    });
    servers.cluster.connect();
    await servers.time.until(() => reads > 0);
    await servers.time.until(() => leader.database.openSnapshots === 0);
    expect(reads).toBeLessThan(5);
  });

  it('is released before a swap', async () => {
    const { servers, leader } = await startServers(1);
    const backup = await servers.backup(leader);
    await servers.restore(leader, ['x']);
    await expect(servers.bytesOf(backup)).rejects.toThrow('a newer snapshot replaced the state');
    expect(await servers.settle()).toEqual(['x', 'c3']);
  });

  it('is released on shutdown in either pass, leaving no timer', async () => {
    const { servers, leader } = await startServers(1);
    const unread = await servers.backup(leader);
    leader.at('before read', () => delay(servers, 100));
    const counted = leader.raft.access.fullSnapshots?.open({}).catch((error: unknown) => error);
    await servers.time.pass(50);
    expect(leader.database.openSnapshots).toBe(3);
    await leader.stop();
    expect(leader.database.openSnapshots).toBe(0);
    expect(await counted).toEqual(ErrRaftShutdown);
    await expect(servers.bytesOf(unread)).rejects.toEqual(ErrRaftShutdown);
    leader.node.lines.length = 0;
    await servers.time.pass(2 * IDLE_TIMEOUT_MS);
    expect([...leader.node.lines, ...leader.database.misuses]).toEqual([]);
  });

  it('logs an error if it cannot be released', async () => {
    const release = (): void => {
      throw new Error('EIO');
    };
    const { servers, leader } = await startServers(1, {
      fsm: (database) => ({ ...database.fsm(), snapshot: () => ({ persist() {}, release }) }),
    });
    await servers.bytesOf(await servers.backup(leader));
    expect(errorsOf(leader)).toEqual(Array(2).fill('error: failed to release a full snapshot'));
  });
});
