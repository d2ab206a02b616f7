import { describe, expect, it } from 'vitest';
import { firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { newContext } from '../../../dev/fixtures/context.ts';
import { ListFSM, TestCluster, type TestNode, turn } from '../../../dev/fixtures/runtime.ts';
import { newRaft } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Channel } from '../../../internal/channel.ts';
import { newLineLogger } from '../../../internal/log/default-logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { type Config, pickReloadable, type ReloadableConfig } from '../../config.ts';
import { LeadershipNotifier } from '../../runtime/leadership-notifier.ts';
import { RaftState } from '../../state.ts';

const wanted: ReloadableConfig = {
  trailingLogs: 12_345,
  snapshotInterval: 234_000,
  snapshotThreshold: 6789,
  heartbeatTimeout: 45,
  electionTimeout: 46,
};

/** Starts a cluster with `config`, and returns it with a `reload` function. */
async function withConfig(config: Partial<Config>, count = 3) {
  const cluster = await startWithLeader(count, { config });
  const reload = ({ raft }: TestNode, changes: Partial<ReloadableConfig>): void =>
    raft.reloadConfig({ ...raft.reloadableConfig(), ...changes });
  return { ...cluster, reload };
}

describe('reloadConfig', () => {
  // Go: TestRaft_ReloadConfig
  it('updates all five reloadable options', async () => {
    const { nodes, raft } = await startWithLeader(1, { config: { leaderLeaseTimeout: 40 } });
    raft.reloadConfig(wanted);
    expect(raft.reloadableConfig()).toEqual(wanted);
    await nodes.close();
  });

  // Go: TestRaft_ReloadConfigValidates
  it.each<[string, object, string]>([
    ['a snapshot interval of 1 ms', { snapshotInterval: 1 }, 'SnapshotInterval is too low'],
    ['a heartbeat timeout of 0', { heartbeatTimeout: 0 }, 'HeartbeatTimeout is too low'],
    ['an election timeout of 0', { electionTimeout: 0 }, 'ElectionTimeout is too low'],
    [
      'a heartbeat timeout below the lease',
      { heartbeatTimeout: 45, electionTimeout: 46 },
      'LeaderLeaseTimeout (50ms) cannot be larger than heartbeat timeout (45ms)',
    ],
    [
      'an undefined value',
      { trailingLogs: undefined },
      'trailingLogs must be a whole number >= 0, got undefined',
    ],
    [
      'a string value',
      { snapshotThreshold: '7' },
      'snapshotThreshold must be a whole number >= 0, got "7"',
    ],
  ])('rejects %s and changes nothing', async (_what, changes, message) => {
    const { nodes, leader, raft } = await startWithLeader(1);
    const before = raft.reloadableConfig();
    expect(before).toEqual(pickReloadable(leader.config));
    const mixed = { ...before, trailingLogs: 1, snapshotThreshold: 1, ...changes };
    expect(() => raft.reloadConfig(mixed)).toThrow(message);
    expect(() => raft.reloadConfig(mixed)).toThrow(RaftError);
    expect(raft.reloadableConfig()).toEqual(before);
    await nodes.close();
  });

  it.each([null, undefined, 'config', 7])('rejects the non-object argument %s', async (value) => {
    const { nodes, raft } = await startWithLeader(1);
    const call = () => Reflect.apply(raft.reloadConfig, raft, [value]);
    expect(call).toThrow(
      `config must be an object like the result of reloadableConfig(), got ${String(value)}`,
    );
    await nodes.close();
  });

  it('neither retains nor mutates the caller’s config objects', async () => {
    const { nodes, leader, raft } = await startWithLeader(1);
    const before = { ...leader.config };
    const mine = { ...raft.reloadableConfig(), trailingLogs: 5 };
    raft.reloadConfig(mine);
    mine.trailingLogs = 6;
    raft.reloadableConfig().trailingLogs = 7;
    expect(raft.reloadableConfig().trailingLogs).toBe(5);
    expect(leader.config).toEqual(before);
    await nodes.close();
  });

  // Go: TestRaft_runFollower_ReloadTimeoutConfigs
  it('makes a follower campaign sooner after a heartbeat timeout decrease', async () => {
    const timeouts = { heartbeatTimeout: 5000, electionTimeout: 5000 };
    const { nodes, time, others, reload } = await withConfig(timeouts);
    const [follower] = firstOf(others, 1);
    await time.pass(1000);
    nodes.isolate(follower);
    const before = time.scheduler.nowMs;
    reload(follower, { heartbeatTimeout: 50, electionTimeout: 50 });
    await time.until(() => follower.raft.state() === RaftState.Candidate, 'it campaigns', 150);
    expect(time.scheduler.nowMs - before).toBeLessThanOrEqual(150);
    await nodes.close();
  });

  it('keeps the leader when the heartbeat timeout is lowered on all nodes', async () => {
    const timeouts = { heartbeatTimeout: 5000, electionTimeout: 5000 };
    const { nodes, time, leader, raft, reload } = await withConfig(timeouts);
    await time.pass(1000);
    const term = raft.currentTerm();
    for (const node of nodes.nodes) reload(node, { heartbeatTimeout: 50, electionTimeout: 50 });
    await time.pass(2000);
    expect([leader.isLeader, raft.currentTerm()]).toEqual([true, term]);
    await nodes.close();
  });

  it('delays elections after a heartbeat timeout increase', async () => {
    const { nodes, time, others, reload } = await withConfig({});
    const [follower] = firstOf(others, 1);
    reload(follower, { heartbeatTimeout: 5000, electionTimeout: 5000 });
    await time.pass(200);
    nodes.isolate(follower);
    await time.pass(4000);
    expect(follower.raft.state()).toBe(RaftState.Follower);
    await time.until(() => follower.raft.state() === RaftState.Candidate, 'it campaigns', 16_000);
    await nodes.close();
  });

  it('applies a new snapshotInterval, snapshotThreshold and trailingLogs', async () => {
    const config = { snapshotInterval: 100, snapshotThreshold: 1000, trailingLogs: 0 };
    const { nodes, time, leader, raft, reload } = await withConfig(config, 1);
    const snapshotted = () => {
      const { last_snapshot_index: index } = raft.stats();
      return index;
    };
    for (let i = 0; i < 100; i += 1) raft.apply(utf8('x'));
    await nodes.waitForConvergence(100);
    await time.pass(500);
    expect(snapshotted()).toBe('0');
    reload(leader, { snapshotInterval: 10_000, snapshotThreshold: 50, trailingLogs: 20 });
    await time.pass(300);
    expect(snapshotted()).toBe('102');
    expect(await leader.store.firstIndex()).toBe(102 - 20 + 1);
    const before = await leader.snaps.list();
    for (let i = 0; i < 100; i += 1) raft.apply(utf8('x'));
    await time.pass(9000);
    expect(await leader.snaps.list()).toEqual(before);
    await time.until(() => snapshotted() === '202', 'the next snapshot is taken', 11_000);
    await nodes.close();
  });

  it('updates the config of a stopped node without restarting it', async () => {
    const { nodes, raft, leader, reload } = await withConfig({}, 1);
    await nodes.time.result(raft.shutdown());
    reload(leader, { trailingLogs: 5 });
    expect(raft.reloadableConfig().trailingLogs).toBe(5);
    expect(raft.state()).toBe(RaftState.Shutdown);
    await nodes.close();
  });
});

describe('a leadership watcher', () => {
  // Go: TestRaft_NotifyCh
  it('gets one notification from notifyCh for every change', async () => {
    const notifyCh = new Channel<boolean>(1);
    const { nodes, time, raft } = await startWithLeader(1, { config: { notifyCh } });
    expect(notifyCh.tryReceive()).toEqual({ value: true });
    expect(await time.error(raft.shutdown())).toBeNull();
    expect(notifyCh.tryReceive()).toEqual({ value: false });
    await nodes.close();
  });

  it('loses the oldest notifications first if it stops reading notifyCh', async () => {
    const notifyCh = new Channel<boolean>(0);
    const notifier = new LeadershipNotifier(newContext({ config: { notifyCh } }));
    for (let i = 0; i < 2000; i += 1) {
      notifier.notify(true);
      notifier.notify(false);
    }
    notifier.close();
    const notifications: boolean[] = [];
    for (;;) {
      await turn();
      const notification = notifyCh.tryReceive();
      if (notification === undefined) break;
      notifications.push(notification.value === true);
    }
    expect(notifications.length).toBeGreaterThan(1000);
    expect(notifications.length).toBeLessThanOrEqual(1025);
    expect(notifications).toEqual(notifications.map((_, i) => i % 2 === 0));
    expect(notifications.at(-1)).toBe(false);
  });

  it('gets every notification from an unbuffered notifyCh without blocking the node', async () => {
    const notifyCh = new Channel<boolean>(0);
    const { nodes, time, leader, raft } = await startWithLeader(1, { config: { notifyCh } });
    expect(leader.isLeader).toBe(true);
    expect(await time.error(raft.apply(utf8('x')))).toBeNull();
    expect(await time.error(raft.shutdown())).toBeNull();
    expect((await notifyCh.receive()).value).toBe(true);
    expect((await notifyCh.receive()).value).toBe(false);
    await nodes.close();
  });

  it('reads only the latest value from leaderCh, and none before the first change', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(2);
    const [other] = firstOf(others, 1);
    expect(other.raft.leaderCh().tryReceive()).toBeUndefined();
    nodes.isolate(leader);
    await time.until(() => !leader.isLeader, 'it has stepped down');
    expect(raft.leaderCh().tryReceive()).toEqual({ value: false });
    expect(raft.leaderCh().tryReceive()).toBeUndefined();
    await nodes.close();
  });
});

it('yields each leadership change from leaderCh, and finishes iterating on shutdown', async () => {
  const { nodes, time, raft } = await startWithLeader(1, { fsm: new ListFSM() });
  const seen: boolean[] = [];
  const loop = (async () => {
    for await (const isLeader of raft.leaderCh()) seen.push(isLeader);
  })();
  await time.pass(10);
  expect(await time.error(raft.shutdown())).toBeNull();
  await time.result(loop);
  expect(seen).toEqual([true, false]);
  await nodes.close();
});

describe('the default logger', () => {
  const written = () => {
    const lines: string[] = [];
    return {
      lines,
      output: { write: (line: string) => void lines.push(line.slice(line.indexOf('['))) },
    };
  };

  it.each([
    ['DEBUG', ['[INFO]  raft: initial configuration: index=0 servers=[]\n']],
    ['WARN', []],
  ] as const)('logs as "raft" in hclog format at level %s and above', async (level, first) => {
    const { lines, output } = written();
    const { config: test, fsm, store, snaps, transport } = new TestCluster().add();
    const { logger: _, ...config } = { ...test, logLevel: level, logOutput: output };
    const before = { ...config };
    const raft = await newRaft(config, fsm, store, store, snaps, transport);
    expect(lines.slice(0, 1)).toEqual(first);
    expect(config).toEqual(before);
    await raft.shutdown();
  });

  it.each(['raft-net', 'snapshot'])('logs as %s at level INFO and above', (name) => {
    const { lines, output } = written();
    const log = newLineLogger(name, output);
    log.trace({}, 'no');
    log.debug({}, 'no');
    log.info({ id: 7 }, 'yes');
    log.warn({}, 'yes');
    log.error({}, 'yes');
    expect(lines).toEqual([
      `[INFO]  ${name}: yes: id=7\n`,
      `[WARN]  ${name}: yes\n`,
      `[ERROR] ${name}: yes\n`,
    ]);
  });
});
