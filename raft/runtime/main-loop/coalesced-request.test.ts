import { describe, expect, it } from 'vitest';
import { turn, VirtualTime } from '../../../dev/fixtures/runtime.ts';
import type { MainInput } from '../../core/shared/input.ts';
import { ErrLeadershipLost, ErrRaftShutdown } from '../../errors.ts';
import { SettableFuture } from '../../future.ts';
import type { MaybePromise } from '../../ports/log.ts';
import { PendingReplies } from '../shared/pending-replies.ts';
import { CoalescedRequest } from './coalesced-request.ts';

/** Creates a coalesced request for which the test acts as the core. */
function setUp(mapResult: (value: unknown) => MaybePromise<number> = Number) {
  const posted: MainInput[] = [];
  const node = {
    clock: new VirtualTime().clock,
    pendingReplies: new PendingReplies(),
    isStopped: false,
    post: (input: MainInput) => void posted.push(input),
  };
  const request = new CoalescedRequest(
    node,
    (requestID) => ({ kind: 'readIndex', requestID }),
    mapResult,
  );
  const submit = (count: number) => {
    const futures = Array.from({ length: count }, () => new SettableFuture<number>());
    for (const future of futures) request.submit(future);
    return futures;
  };
  return { posted, node, ask: submit };
}

describe('CoalescedRequest', () => {
  it('shares one core request and its result among calls in the same microtask', async () => {
    const { posted, node, ask: submit } = setUp();
    const futures = submit(3);
    expect(node.pendingReplies.size).toBe(3);
    await turn();
    expect(posted).toEqual([{ kind: 'readIndex', requestID: 1 }]);
    node.pendingReplies.settle(1, 7);
    expect(await Promise.all(futures)).toEqual([7, 7, 7]);
    expect(node.pendingReplies.size).toBe(0);
  });

  it('makes a new request for later calls', async () => {
    const { posted, node, ask: submit } = setUp();
    const [early] = submit(1);
    await turn();
    const [late] = submit(1);
    await turn();
    expect(posted).toHaveLength(2);
    node.pendingReplies.settle(1, 7);
    expect([early?.isSettled, late?.isSettled]).toEqual([true, false]);
  });

  it('supports an async result mapper that resolves or rejects', async () => {
    const later = setUp((value) => Promise.resolve(Number(value) + 1));
    const [waits] = later.ask(1);
    later.node.pendingReplies.settle(1, 7);
    expect(await waits).toBe(8);
    const never = setUp(() => Promise.reject(ErrRaftShutdown));
    const futures = [...never.ask(2)];
    never.node.pendingReplies.settle(1, 7);
    for (const future of futures) expect(await future.error()).toEqual(ErrRaftShutdown);
  });

  it('fails all callers and frees their slots when the request fails', async () => {
    const { node, ask: submit } = setUp();
    const futures = submit(2);
    node.pendingReplies.failAll(ErrLeadershipLost);
    for (const future of futures) expect(await future.error()).toEqual(ErrLeadershipLost);
    expect(node.pendingReplies.size).toBe(0);
  });

  it('rejects calls after the node has stopped', async () => {
    const { node, ask: submit } = setUp();
    node.isStopped = true;
    expect(await submit(1)[0]?.error()).toEqual(ErrRaftShutdown);
    expect(node.pendingReplies.size).toBe(0);
  });
});
