import { describe, expect, it } from 'vitest';
import {
  AppendEntriesRequest,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
  RequestVoteRequest,
  TimeoutNowRequest,
} from '../../../raft/ports/messages.ts';
import { RaftState } from '../../../raft/state.ts';
import {
  CheckerFixture,
  entry,
  header,
  snapshotOf,
  voteOf,
} from '../invariants/checker-fixture.ts';
import { judgeNeedlessWork, NeedlessWorkCounter } from './needless-work.ts';

/** `a` leads term 1, and all have heard it at time 0. */
function setUp() {
  const fixture = new CheckerFixture();
  const counter = new NeedlessWorkCounter(fixture.checker.facts);
  fixture.checker.watch(counter.watcher);
  fixture.elect(3);
  const campaign = (leadershipTransfer: boolean): void => {
    fixture.vote('b', 2, 'b');
    const request = new RequestVoteRequest({ ...voteOf(2, 'b', 3), leadershipTransfer });
    for (const to of ['sim:a', 'sim:c']) fixture.checker.requestSent('sim:b', to, request);
  };
  return { fixture, counter, campaign };
}

describe('needless work', () => {
  it.each([
    ['while a majority hears the leader', 90, false, 1],
    ['when the leader is silent', 110, false, 0],
    ['for a transfer', 90, true, 0],
  ])('is an election %s', (_, nowMs, isTransfer, elections) => {
    const { fixture, counter, campaign } = setUp();
    fixture.nowMs = nowMs;
    campaign(isTransfer);
    expect(counter.work.elections).toBe(elections);
  });

  it.each([
    ['a majority hears', 40, null, 1],
    ['nobody answers', 60, null, 0],
    ['has transferred its leadership', 40, new TimeoutNowRequest({ rpcHeader: header('a') }), 0],
  ])('is the end of a leadership that %s', (_, nowMs, request, stepDowns) => {
    const { fixture, counter } = setUp();
    fixture.nowMs = nowMs;
    if (request !== null) fixture.checker.requestSent('sim:a', 'sim:b', request);
    fixture.step('a', { role: RaftState.Follower });
    expect(counter.work.stepDowns).toBe(stepDowns);
  });

  it('is an entry that its receiver has acknowledged', () => {
    const { fixture, counter } = setUp();
    fixture.store('a', entry(4, 1));
    const entries = [entry(3, 1), entry(4, 1)];
    const fields = { term: 1, rpcHeader: header('a'), prevLogEntry: 2, prevLogTerm: 1, entries };
    fixture.checker.requestSent('sim:a', 'sim:b', new AppendEntriesRequest(fields));
    expect(counter.work).toMatchObject({ resentEntries: 1, sentEntries: 2 });
  });

  it.each([
    ['in the same campaign', 90, true, 1],
    ['without an answer', 90, false, 0],
    ['in the next campaign', 110, true, 0],
  ])('is a pre-vote that a server is asked for twice %s', (_, nowMs, isAnswered, repeatedVotes) => {
    const { fixture, counter } = setUp();
    const request = new RequestPreVoteRequest({ term: 2, rpcHeader: header('b') });
    fixture.checker.requestSent('sim:b', 'sim:c', request);
    const reply = new RequestPreVoteResponse({ term: 1, granted: false });
    if (isAnswered) fixture.checker.replySent('sim:c', 'sim:b', request, reply);
    fixture.nowMs = nowMs;
    fixture.checker.requestSent('sim:b', 'sim:c', request);
    expect(counter.work.repeatedVotes).toBe(repeatedVotes);
  });

  it('is a snapshot whose last entry its receiver has acknowledged', () => {
    const { fixture, counter } = setUp();
    for (const index of [3, 4]) {
      fixture.checker.requestSent('sim:a', 'sim:b', snapshotOf(index, 1));
    }
    expect(counter.work.resentSnapshots).toBe(1);
  });

  it.each([
    ['much of it fails', 600_000, { elections: 300 }, true],
    ['many leaders that step down fail', 600_000, { stepDowns: 200 }, true],
    ['many repeated requests for votes fail', 600_000, { repeatedVotes: 200 }, true],
    ['many repeated snapshots fail', 600_000, { resentSnapshots: 200 }, true],
    ['many repeated entries fail', 600_000, { resentEntries: 200 }, true],
    ['a little does not fail', 600_000, { elections: 10, stepDowns: 10, resentEntries: 10 }, false],
    ['a short time proves nothing', 60_000, { elections: 300 }, false],
  ])('in a hunt: %s', (_, loadedMs, much, isTooMuch) => {
    const nothing = { elections: 0, stepDowns: 0, repeatedVotes: 0, resentSnapshots: 0 };
    const work = { ...nothing, resentEntries: 0, sentEntries: 1000, ...much };
    expect(judgeNeedlessWork([work], loadedMs).isTooMuch).toBe(isTooMuch);
  });
});
