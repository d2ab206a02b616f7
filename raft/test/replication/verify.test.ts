import { describe, expect, it } from 'vitest';
import { firstOf, standaloneTransport, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { elect, headerOf, leadershipOf, newNode, step } from '../../../dev/fixtures/core.ts';
import { ErrLeadershipLost, ErrNotLeader } from '../../errors.ts';
import { AppendEntriesRequest } from '../../ports/messages.ts';

describe('verifyLeader', () => {
  // Go: TestRaft_VerifyLeader
  it('succeeds in a healthy three-server cluster', async () => {
    const { nodes, time, raft } = await startWithLeader(3);
    expect(await time.error(raft.verifyLeader())).toBeNull();
    await nodes.close();
  });

  // Go: TestRaft_VerifyLeader_Single
  it('succeeds immediately in a single-server cluster', async () => {
    const { nodes, time, raft } = await startWithLeader(1);
    expect(await time.error(raft.verifyLeader(), 1)).toBeNull();
    await nodes.close();
  });

  // Go: TestRaft_VerifyLeader_Fail
  it('fails if a follower has a higher term', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(2);
    const [follower] = firstOf(others, 1);
    expect((await raft.leaderCh().receive()).value).toBe(true);
    const term = raft.currentTerm() + 1;
    const newer = new AppendEntriesRequest({ rpcHeader: headerOf('x'), term });
    await time.result(
      standaloneTransport(nodes).appendEntries(follower.id, follower.address, newer),
    );
    const verify = raft.verifyLeader();
    const notification = raft.leaderCh().receive();
    expect((await time.result(notification, 3 * 50)).value).toBe(false);
    expect([ErrNotLeader, ErrLeadershipLost]).toContainEqual(await time.error(verify));
    expect([leader.isLeader, raft.leaderWithID().id]).toEqual([false, '']);
    expect(raft.currentTerm()).toBeGreaterThanOrEqual(term);
    await nodes.close();
  });

  // Go: TestRaft_VerifyLeader_PartialConnect
  it('succeeds while one of three servers is partitioned', async () => {
    const { nodes, time, raft, others } = await startWithLeader(3);
    nodes.isolate(firstOf(others, 1)[0]);
    expect(await time.error(raft.verifyLeader())).toBeNull();
    await nodes.close();
  });

  it('waits for an unreachable quorum until leadership is lost', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    nodes.isolate(...others);
    const start = time.scheduler.nowMs;
    expect(await time.error(raft.verifyLeader())).toEqual(ErrLeadershipLost);
    expect([leader.isLeader, time.scheduler.nowMs - start >= 20]).toEqual([false, true]);
    await nodes.close();
  });
});

describe('verifyLeader with an unreachable follower', () => {
  // Go: hashicorp/raft#291, hashicorp/raft#292
  it('does not leak pending requests', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    const [dead] = firstOf(others, 1);
    nodes.isolate(dead);
    for (let i = 0; i < 300; i += 1) expect(await time.error(raft.verifyLeader())).toBeNull();
    expect(leader.isLeader).toBe(true);
    await nodes.close();

    const node = newNode();
    elect(node);
    const { reads } = leadershipOf(node);
    for (let requestID = 10; requestID < 1000; requestID += 1)
      step(node, { kind: 'verify', requestID });
    expect(reads.takeConfirmed(Number.MAX_SAFE_INTEGER)).toHaveLength(990);
    expect(reads.isEmpty).toBe(true);
  });
});
