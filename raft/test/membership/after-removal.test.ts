import { expect, it } from 'vitest';
import { firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { ErrNotLeader, ErrRaftShutdown } from '../../errors.ts';
import { RaftState } from '../../state.ts';

it('keeps a removed follower running, and stops a removed leader', async () => {
  const { nodes, time, raft, leader, others } = await startWithLeader(3);
  const [follower] = firstOf(others, 1);
  await time.result(raft.removeServer(follower.id));
  await time.pass(5000);
  expect(follower.raft.state()).toBe(RaftState.Follower);
  expect(follower.raft.leaderWithID()).toEqual({ id: '', address: '' });
  expect(await time.error(follower.raft.barrier())).toEqual(ErrNotLeader);

  await time.result(raft.removeServer(leader.id));
  expect(await time.result(raft.stopped)).toBeNull();
  expect(await time.error(raft.barrier())).toEqual(ErrRaftShutdown);
  expect(await time.error(raft.waitForApplied(1))).toBeNull();
  await nodes.close();
});
