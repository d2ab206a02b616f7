import { describe, expect, it } from 'vitest';
import {
  firstOf,
  longerTimeouts,
  standaloneTransport,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import { headerOf } from '../../../dev/fixtures/core.ts';
import {
  ErrEnqueueTimeout,
  ErrLeadershipLost,
  ErrNotLeader,
  ErrRaftShutdown,
} from '../../errors.ts';
import { EntryFuture } from '../../future.ts';
import { RequestPreVoteRequest } from '../../ports/messages.ts';
import { InFlightEntries, PendingReplies, type Waiter } from './pending-replies.ts';

function recorder(): Waiter & { readonly received: unknown[] } {
  const received: unknown[] = [];
  return {
    received,
    settle: (value) => void received.push(value),
    fail: (e) => void received.push(e),
  };
}

describe('PendingReplies', () => {
  it('settles a request only once', () => {
    const pendingReplies = new PendingReplies();
    const waiter = recorder();
    const requestID = pendingReplies.open(waiter);
    pendingReplies.settle(requestID, 'yes');
    pendingReplies.settle(requestID, 'again');
    pendingReplies.fail(requestID, ErrRaftShutdown);
    expect(waiter.received).toEqual(['yes']);
    expect(pendingReplies.size).toBe(0);
  });

  it('never reuses a request ID', () => {
    const pendingReplies = new PendingReplies();
    const requestIDs = [1, 2, 3].map(() => pendingReplies.open(recorder()));
    for (const requestID of requestIDs) pendingReplies.settle(requestID, null);
    requestIDs.push(pendingReplies.open(recorder()));
    expect(new Set(requestIDs).size).toBe(4);
  });

  it('fails all pending requests, but not one opened by a failure callback', () => {
    const pendingReplies = new PendingReplies();
    const settled = recorder();
    const left = recorder();
    const late = recorder();
    pendingReplies.settle(pendingReplies.open(settled), 1);
    pendingReplies.open({
      settle: () => {},
      fail: () => void pendingReplies.open(late),
    });
    pendingReplies.open(left);
    pendingReplies.failAll(ErrRaftShutdown);
    expect([settled.received, left.received, late.received]).toEqual([[1], [ErrRaftShutdown], []]);
    expect(pendingReplies.size).toBe(1);
  });
});

describe('PendingReplies at capacity', () => {
  const MAX_WAITERS = 65_536;

  it('reports full at 65,536 waiters, until one is settled', () => {
    const pendingReplies = new PendingReplies();
    let last = 0;
    for (let i = 1; i < MAX_WAITERS; i += 1) last = pendingReplies.open(recorder());
    expect([pendingReplies.size, pendingReplies.isFull]).toEqual([MAX_WAITERS - 1, false]);
    pendingReplies.open(recorder());
    expect([pendingReplies.size, pendingReplies.isFull]).toEqual([MAX_WAITERS, true]);
    pendingReplies.settle(last, null);
    expect(pendingReplies.isFull).toBe(false);
  });

  it('makes a partitioned leader reject further requests that need a quorum', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3, {
      config: { ...longerTimeouts },
    });
    nodes.isolate(leader);
    const waiting = Array.from({ length: MAX_WAITERS }, () => raft.verifyLeader());
    const [first] = waiting;
    const [follower] = firstOf(others, 1);
    for (const rejected of [raft.verifyLeader(), raft.readIndex(), raft.leadershipTransfer()]) {
      expect(await time.error(rejected, 1)).toEqual(ErrEnqueueTimeout);
    }
    const request = new RequestPreVoteRequest({ rpcHeader: headerOf(follower.id), term: 1 });
    const response = standaloneTransport(nodes).requestPreVote(leader.id, leader.address, request);
    expect(await time.result(response, 5)).toMatchObject({ granted: false });
    await time.until(() => !leader.isLeader, 'it steps down');
    expect(await first?.error()).toEqual(ErrLeadershipLost);
    expect(await time.error(raft.verifyLeader())).toEqual(ErrNotLeader);
    await nodes.close();
  });
});

describe('InFlightEntries', () => {
  it('takes a future by index and drops earlier ones', () => {
    const inFlight = new InFlightEntries();
    const futures = [new EntryFuture(), new EntryFuture(), new EntryFuture()];
    futures.forEach((future, i) => {
      inFlight.push(10 + i, future, 100);
    });
    expect([inFlight.size, inFlight.bytes]).toEqual([3, 300]);
    expect(inFlight.take(9)).toBeNull();
    expect(inFlight.take(10)).toBe(futures[0]);
    expect(inFlight.take(12)).toBe(futures[2]);
    expect([inFlight.size, inFlight.bytes]).toEqual([0, 0]);
  });

  it('exposes each future’s index once it is applied', () => {
    const inFlight = new InFlightEntries();
    const command = new EntryFuture();
    const change = new EntryFuture();
    inFlight.push(4, command, 1);
    inFlight.push(5, null, 1);
    inFlight.bind(5, change);
    inFlight.take(4)?.applied('a');
    inFlight.take(5)?.applied(undefined);
    expect([command.index(), change.index()]).toEqual([4, 5]);
    expect([command.response(), command.outcome()]).toEqual(['a', 'applied']);
  });

  it('fails the futures after an index, oldest first, with an unknown outcome', async () => {
    const inFlight = new InFlightEntries();
    const futures = [1, 2, 3, 4].map(() => new EntryFuture());
    const order: number[] = [];
    futures.forEach((future, i) => {
      inFlight.push(i + 1, future, 1);
      void future.error().then(() => order.push(i + 1));
    });
    inFlight.failAfter(2, ErrLeadershipLost);
    expect([inFlight.size, inFlight.bytes]).toEqual([2, 2]);
    expect(await futures[3]?.error()).toEqual(ErrLeadershipLost);
    expect(futures[3]?.outcome()).toBe('unknown');
    expect(futures[1]?.isSettled).toBe(false);
    expect(order).toEqual([3, 4]);
  });

  it('allows a gap for entries written by other leaders', () => {
    const inFlight = new InFlightEntries();
    const early = new EntryFuture();
    const late = new EntryFuture();
    inFlight.push(70, early, 10);
    inFlight.push(88, late, 10);
    expect([inFlight.size, inFlight.bytes]).toEqual([19, 20]);
    expect(inFlight.take(70)).toBe(early);
    expect(inFlight.take(75)).toBeNull();
    expect(inFlight.take(88)).toBe(late);
  });

  it('throws on an out-of-order push or bind', () => {
    const inFlight = new InFlightEntries();
    inFlight.push(5, null, 1);
    expect(() => inFlight.push(5, null, 1)).toThrow('must be added in index order');
    expect(() => inFlight.bind(4, new EntryFuture())).toThrow('only the newest');
  });
});
