import { describe, expect, it } from 'vitest';
import { firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { ListFSM } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { newInmemCommitTrackingStore } from '../../../store/inmem-store.ts';
import type { Raft } from '../../raft.ts';

/** Registers an observer, and returns the list of leaders that it sees. */
function observeLeaders(raft: Raft): readonly string[] {
  const leaders: string[] = [];
  raft.registerObserver({
    observe({ data }) {
      if (data.kind === 'LeaderObservation') leaders.push(data.leaderID);
      return undefined;
    },
  });
  return leaders;
}

describe('an observer registered right after newRaft', () => {
  it('sees a leader whose heartbeat was already waiting in the transport', async () => {
    const { nodes, time, leader, others } = await startWithLeader(3);
    const [follower] = firstOf(others, 1);
    await time.result(follower.stop());
    follower.prepareRestart();
    nodes.connect();
    await time.pass(400);
    const leaders = observeLeaders(await follower.start());
    await time.pass(100);
    expect(leaders).toEqual([leader.id]);
    await nodes.close();
  });

  it('sees the first leader even if replaying committed entries outlasts an election', async () => {
    const config = { restoreCommittedLogs: true };
    const store = newInmemCommitTrackingStore();
    const { nodes, time, leader, raft } = await startWithLeader(1, { config, store });
    for (const command of ['a', 'b']) await time.result(raft.apply(utf8(command)));
    await nodes.close();
    const fsm = new ListFSM();
    fsm.onApply = () => leader.clock.sleep(500);
    leader.prepareRestart(fsm);
    const leaders = await time.result(leader.start().then(observeLeaders));
    await time.pass(1);
    expect(leaders).toEqual([leader.id]);
    await nodes.close();
  });
});
