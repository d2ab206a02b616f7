import { describe, expect, it } from 'vitest';
import { startUnbootstrapped } from '../../../dev/fixtures/behavior.ts';
import { headerOf } from '../../../dev/fixtures/core.ts';
import { ExtendedHookedStore, HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, logOf } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { AppendEntriesRequest, RequestVoteRequest } from '../../ports/messages.ts';

/** Tracks whether a promise has settled. */
function trackSettled(promise: Promise<unknown>): { isSettled: boolean } {
  const seen = { isSettled: false };
  const markSettled = (): void => {
    seen.isSettled = true;
  };
  promise.then(markSettled, markSettled);
  return seen;
}

describe('a heartbeat with a higher term', () => {
  // Go: hashicorp/raft#695
  it('waits until a pending vote is persisted', async () => {
    const store = new ExtendedHookedStore();
    const { nodes, time, node, raft, trans } = await startUnbootstrapped(store);
    const gate = new Gate();
    store.onWrite = gate.pass;
    const voteFields = { rpcHeader: headerOf('c'), term: 9, lastLogIndex: 1 };
    const vote = trans.requestVote(node.id, node.address, new RequestVoteRequest(voteFields));
    await time.until(() => gate.waiting === 1, 'the vote is being written');
    const heartbeatFields = { rpcHeader: headerOf('b'), term: 10 };
    const response = trans.appendEntries(
      node.id,
      node.address,
      new AppendEntriesRequest(heartbeatFields),
    );
    const responseState = trackSettled(response);
    await time.pass(100);
    expect([responseState.isSettled, raft.currentTerm()]).toEqual([false, 0]);
    gate.open();
    expect(await time.result(vote)).toMatchObject({ granted: true, term: 9 });
    expect(await time.result(response)).toMatchObject({ success: true, term: 10 });
    expect(store.writes.slice(-2)).toEqual([
      'CurrentTerm=9 LastVoteCand=c:1 LastVoteTerm=9',
      'CurrentTerm=10',
    ]);
    await nodes.close();
  });
});

describe('a crash while persisting a vote', () => {
  // Go: hashicorp/raft#661
  it.each([
    ['with atomic multi-key writes', () => new ExtendedHookedStore()],
    ['with single-key writes', () => new HookedStore()],
  ])('never gives the vote to another candidate, in a store %s', async (_, newStore) => {
    for (let survive = 0; survive <= 3; survive += 1) {
      const store = newStore();
      store.inner.storeLogs([logOf(1, 4), logOf(2, 4)]);
      store.inner.setMany([
        { key: utf8('CurrentTerm'), value: 5 },
        { key: utf8('LastVoteTerm'), value: 5 },
        { key: utf8('LastVoteCand'), value: utf8('b:1') },
      ]);
      const before = await startUnbootstrapped(store);
      let left = survive;
      store.onWrite = () => {
        left -= 1;
        if (left < 0) throw new Error('crash');
      };
      const upToDate = { lastLogIndex: 2, lastLogTerm: 4 };
      const first = new RequestVoteRequest({ rpcHeader: headerOf('c'), term: 6, ...upToDate });
      const given = trackSettled(before.trans.requestVote('a', 'a:1', first));
      await before.time.pass(50);
      store.onWrite = () => {};
      if (!given.isSettled) await before.time.result(before.nodes.close());

      // The candidate it voted for in term 5 now campaigns in term 6 with a stale log.
      const after = await startUnbootstrapped(store);
      const stale = { lastLogIndex: 1, lastLogTerm: 1 };
      const second = new RequestVoteRequest({ rpcHeader: headerOf('b'), term: 6, ...stale });
      const response = after.trans.requestVote('a', 'a:1', second);
      expect(await after.time.result(response)).toMatchObject({ granted: false });
      await after.nodes.close();
    }
  });
});
