import { describe, expect, it } from 'vitest';
import { firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { headerOf } from '../../../dev/fixtures/core.ts';
import { Gate, type TestCluster, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrLeadershipTransferInProgress, ErrNotLeader, ErrRaftShutdown } from '../../errors.ts';
import { TimeoutNowRequest, TimeoutNowResponse } from '../../ports/messages.ts';

async function cluster(count: number) {
  const started = await startWithLeader(count);
  const [target = started.leader] = started.others;
  return { ...started, target };
}

async function expectLeader(nodes: TestCluster, node: TestNode): Promise<void> {
  expect((await nodes.leader()).id).toBe(node.id);
}

describe('a leadership transfer', () => {
  // Go: TestRaft_LeadershipTransfer
  it('picks the most up-to-date voter', async () => {
    const { nodes, time, leader, raft } = await cluster(3);
    expect(await time.error(raft.leadershipTransfer())).toBeNull();
    expect(await nodes.leader()).not.toBe(leader);
    await nodes.close();
  });

  it('starts no election if its request waited for the disk of the target', async () => {
    const { nodes, time, leader, raft, target } = await cluster(3);
    const disk = new Gate();
    const storeLogs = target.store.storeLogs.bind(target.store);
    target.store.storeLogs = async (logs) => {
      await disk.pass();
      return storeLogs(logs);
    };
    await time.result(raft.apply(utf8('x')));
    await time.until(() => disk.waiting === 1);
    const term = raft.currentTerm();
    const request = new TimeoutNowRequest({ rpcHeader: { ...headerOf(leader.id), addr: null } });
    const outcome = leader.transport.timeoutNow(target.id, target.address, request).catch(String);
    await time.pass(100);
    disk.open();
    expect(await time.result(outcome)).toContain('longer than an election timeout');
    expect(target.raft.currentTerm()).toBe(term);
    await nodes.close();
  });

  // Go: TestRaft_LeadershipTransferWithOneNode
  it('fails without another voter', async () => {
    const alone = await cluster(1);
    const error = await alone.time.error(alone.raft.leadershipTransfer());
    expect(error?.message).toBe('cannot find peer');
    await alone.nodes.close();
  });

  // Go: TestRaft_LeadershipTransferIgnoresNonvoters
  it('does not choose a nonvoter', async () => {
    const { nodes, time, raft, target } = await cluster(2);
    await time.result(raft.demoteVoter(target.id));
    expect((await time.error(raft.leadershipTransfer()))?.message).toBe('cannot find peer');
    await nodes.close();
  });

  // Go: TestRaft_LeadershipTransferWithWrites, TestRaft_LeadershipTransferWithSevenNodes
  it('succeeds during writes in a seven-server cluster', async () => {
    const { nodes, time, raft, target } = await cluster(7);
    const allowed = new Set([
      undefined,
      ErrNotLeader.message,
      ErrLeadershipTransferInProgress.message,
    ]);
    const errors: (Error | null)[] = [];
    const write = (): void => {
      const leader = nodes.nodes.find((node) => node.isLeader);
      void leader?.raft
        .apply(utf8('x'))
        .error()
        .then((error) => errors.push(error));
    };
    for (let ms = 1; ms < 50; ms += 1) time.scheduler.schedule(ms, write);
    await time.pass(10);
    const transfer = raft.leadershipTransferToServer(target.id, target.address);
    expect(await time.error(transfer)).toBeNull();
    await expectLeader(nodes, target);
    await time.pass(100);
    expect(errors.length).toBeGreaterThan(20);
    expect(errors.filter((error) => !allowed.has(error?.message)).map(String)).toEqual([]);
    await nodes.close();
  });

  // Go: TestRaft_LeadershipTransferToInvalidID, TestRaft_LeadershipTransferToInvalidAddress
  // Go: TestRaft_LeadershipTransferToItself
  it('fails for an unknown ID, a bad address or the leader itself', async () => {
    const { nodes, time, leader, raft, target } = await cluster(3);
    const to = async (id: string, address: string) =>
      (await time.error(raft.leadershipTransferToServer(id, address)))?.message;
    expect(await to('abc', 'abc:1')).toMatch('cannot find replication state');
    expect(await to(target.id, 'localhost')).toMatch('failed to make TimeoutNow RPC');
    expect(await to(leader.id, leader.address)).toBe('cannot transfer leadership to itself');
    expect(await time.error(raft.apply(utf8('x')))).toBeNull();
    await nodes.close();
  });

  // Go: TestRaft_LeadershipTransferToBehindServer
  it('waits for a lagging target to catch up', async () => {
    const { nodes, time, raft, target } = await cluster(3);
    for (let i = 0; i < 1000; i += 1) raft.apply(utf8('x'));
    const transfer = raft.leadershipTransferToServer(target.id, target.address);
    expect(await time.error(transfer)).toBeNull();
    await expectLeader(nodes, target);
    await nodes.waitForConvergence(1000);
    await nodes.close();
  });

  // Go: TestRaft_LeadershipTransferInProgress
  // Go: TestRaft_LeadershipTransferLeaderRejectsClientRequests
  it('rejects writes while in progress', async () => {
    const { nodes, time, leader, raft, target } = await cluster(3);
    nodes.isolate(target);
    await time.result(raft.apply(utf8('behind')));
    const transfer = raft.leadershipTransferToServer(target.id, target.address);
    await time.pass(1);
    const rejected = [
      raft.addNonvoter('z', 'z:1'),
      raft.addVoter('z', 'z:1'),
      raft.apply(utf8('x')),
      raft.barrier(),
      raft.demoteVoter(target.id),
      raft.removeServer(target.id, 0, 100),
      raft.leadershipTransfer(),
      raft.leadershipTransferToServer(target.id, target.address),
    ];
    for (const future of rejected) {
      expect(await time.error(future)).toEqual(ErrLeadershipTransferInProgress);
    }
    for (const future of [raft.verifyLeader(), raft.getConfiguration(), raft.snapshot()]) {
      expect(await time.error(future)).toBeNull();
    }
    const afterward = transfer.error().then(() => raft.apply(utf8('y')).error());
    expect((await time.error(transfer))?.message).toMatch(/transfer timeout|TimeoutNow/);
    expect(await time.result(afterward)).toBeNull();
    expect(leader.applied).toEqual(['behind', 'y']);
    await nodes.close();
  });

  // Go: TestRaft_LeadershipTransferLeaderReplicationTimeout
  it('times out if the target does not catch up', async () => {
    const { nodes, time, raft, target } = await cluster(3);
    nodes.isolate(target);
    for (let i = 0; i < 10_000; i += 1) raft.apply(utf8('x'));
    await time.result(raft.barrier());
    const before = time.scheduler.nowMs;
    const transfer = raft.leadershipTransferToServer(target.id, target.address);
    expect((await time.error(transfer))?.message).toBe('leadership transfer timeout');
    expect(time.scheduler.nowMs - before).toBe(50);
    await nodes.close();
  });

  it('is rejected immediately on a follower or a stopped node', async () => {
    const { nodes, time, raft, target, leader } = await cluster(3);
    const other = target.raft;
    expect(await time.error(other.leadershipTransfer())).toEqual(ErrNotLeader);
    const toItself = other.leadershipTransferToServer(target.id, target.address);
    expect((await time.error(toItself))?.message).toBe('cannot transfer leadership to itself');
    expect(target.lines.at(-1)).toBe('info: cannot transfer leadership to itself');
    await nodes.close();
    expect(await time.error(raft.leadershipTransfer())).toEqual(ErrRaftShutdown);
    const late = raft.leadershipTransferToServer(target.id, target.address);
    expect(await time.error(late)).toEqual(ErrRaftShutdown);
    expect(leader.isLeader).toBe(false);
  });

  // Go: TestRaft_LeadershipTransferStopRightAway
  it('does not hang if the node shuts down during it', async () => {
    const { nodes, time, raft, target } = await cluster(3);
    nodes.isolate(target);
    await time.result(raft.apply(utf8('behind')));
    const transfer = raft.leadershipTransferToServer(target.id, target.address);
    await time.pass(1);
    const stopped = raft.shutdown({ transferLeadership: false });
    expect(await time.error(transfer, 10)).toBeNull();
    expect(await time.error(stopped)).toBeNull();
    await nodes.close();
  });

  it('can be triggered by sending TimeoutNow directly to a follower', async () => {
    const { nodes, time, leader, target } = await cluster(3);
    const rpc = leader.transport.timeoutNow(
      target.id,
      target.address,
      new TimeoutNowRequest({ rpcHeader: headerOf(leader.id) }),
    );
    expect(await time.result(rpc)).toBeInstanceOf(TimeoutNowResponse);
    await expectLeader(nodes, target);
    await nodes.close();
  });
});

describe('an unfinished leadership transfer', () => {
  // Go: hashicorp/raft#696
  it('does not block writes once the node is re-elected', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3, {
      config: { electionTimeout: 500 },
    });
    const [target, other] = firstOf(others, 2);
    nodes.isolate(target);
    await time.result(raft.apply(utf8('target lacks it')));
    const transfer = raft.leadershipTransferToServer(target.id, target.address);
    await time.pass(5);
    nodes.isolate(leader);
    await time.until(() => !leader.isLeader, 'it steps down');
    expect(await time.error(transfer)).toBeNull();
    nodes.connect();
    const next = await nodes.leader();
    if (next !== leader) {
      const back = next.raft.leadershipTransferToServer(leader.id, leader.address);
      expect(await time.error(back)).toBeNull();
    }
    await time.until(() => leader.isLeader, 'it leads again');
    expect(await time.error(raft.apply(utf8('again')))).toBeNull();
    await nodes.waitForConvergence(2, [leader, target, other]);
    await nodes.close();
  });
});
