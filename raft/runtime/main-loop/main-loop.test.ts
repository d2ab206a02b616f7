import { describe, expect, it, vi } from 'vitest';
import { standaloneTransport } from '../../../dev/fixtures/behavior.ts';
import { headerOf } from '../../../dev/fixtures/core.ts';
import { ExtendedHookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, TestCluster, turn } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrEnqueueTimeout, ErrNotLeader } from '../../errors.ts';
import { AppendEntriesRequest, RequestVoteRequest, type RPCRequest } from '../../ports/messages.ts';
import { RPC } from '../../ports/transport.ts';
import { Raft } from '../../raft.ts';
import { NODE_LIMITS } from '../shared/node-limits.ts';

async function startSingleLeader() {
  const store = new ExtendedHookedStore();
  const nodes = await new TestCluster().start(1, () => ({ store }));
  const leader = await nodes.leader();
  const { raft } = leader;
  return { nodes, time: nodes.time, leader, raft, store };
}

/** Starts a leader whose main loop is blocked on an observer until the test unblocks it. */
async function startBlockedLeader() {
  const node = await startSingleLeader();
  let isFree = false;
  let resumeObserver = (): void => {};
  node.raft.registerObserver({
    observe: () =>
      isFree
        ? undefined
        : new Promise<void>((resume) => {
            resumeObserver = resume;
          }),
  });
  const change = node.raft.addNonvoter('z', 'z:1');
  await node.time.pass(1);
  const unblock = (): void => {
    isFree = true;
    resumeObserver();
  };
  return { ...node, free: unblock, change };
}

describe('group commit', () => {
  it('batches all proposals from one event loop turn into one write', async () => {
    const { nodes, time, raft, store } = await startSingleLeader();
    store.writes.length = 0;
    for (let i = 0; i < 100; i += 1) raft.apply(utf8(`${i}`));
    await time.result(raft.barrier());
    expect(store.writes).toEqual(['store 3-103']);
    await nodes.close();
  });

  it('keeps batching until the turn ends, even if the loop does other work', async () => {
    const { nodes, time, raft, store } = await startSingleLeader();
    store.writes.length = 0;
    const futures = [];
    for (let i = 0; i < 5; i += 1) {
      futures.push(raft.apply(utf8(`${i}`)));
      await raft.verifyLeader();
    }
    await time.result(Promise.all(futures));
    expect(store.writes).toEqual(['store 3-7']);
    await nodes.close();
  });

  it('splits proposals that exceed the batch limits', async () => {
    const { nodes, time, raft, leader } = await startSingleLeader();
    for (let i = 0; i < 5000; i += 1) raft.apply(utf8('x'));
    const futures = [1, 2, 3].map(() => raft.apply(new Uint8Array(3 * 1024 * 1024)));
    await time.result(Promise.all(futures));
    expect(leader.applied).toHaveLength(5003);
    await nodes.close();
  });
});

describe('request ordering', () => {
  it('preserves call order between proposals and configuration changes', async () => {
    const { nodes, time, raft } = await startSingleLeader();
    const first = raft.apply(utf8('first'));
    const change = raft.addNonvoter('z', 'z:1');
    const last = raft.apply(utf8('last'));
    await time.result(Promise.all([first, change, last]));
    expect([first.index(), change.index(), last.index()]).toEqual([3, 4, 5]);
    await nodes.close();
  });
});

describe('an idle leader', () => {
  it('does not count the caller’s synchronous work against the timeout', async () => {
    const { nodes, time, raft } = await startSingleLeader();
    const futures = [raft.addNonvoter('z', 'z:1', 0, 50), raft.apply(utf8('x'), 50)];
    vi.spyOn(time.clock, 'monotonicMs').mockImplementation(() => time.scheduler.nowMs + 60);
    for (const future of futures) expect(await time.error(future)).toBeNull();
    await nodes.close();
  });
});

describe('a blocked main loop', () => {
  it('keeps more than 65,536 commands waiting, and a barrier behind them', async () => {
    const { nodes, time, raft, leader, free: unblock } = await startBlockedLeader();
    const command = utf8('x');
    for (let i = 0; i < 70_000; i += 1) raft.apply(command, 0);
    const barrier = raft.barrier();
    await time.pass(1000);
    unblock();
    await time.result(barrier);
    expect(leader.applied).toHaveLength(70_000);
    await nodes.close();
  });

  it('rejects requests at their deadline', async () => {
    const { nodes, time, raft, free: unblock, change } = await startBlockedLeader();
    const start = time.scheduler.nowMs;
    const withTimeout = raft.apply(utf8('hasty'), 100);
    const withoutTimeout = raft.apply(utf8('patient'));
    expect(await time.error(withTimeout)).toEqual(ErrEnqueueTimeout);
    expect([withTimeout.outcome(), time.scheduler.nowMs - start < 150]).toEqual([
      'not-applied',
      true,
    ]);
    unblock();
    await time.result(Promise.all([withoutTimeout, change]));
    await nodes.close();
  });

  it('enforces deadlines when requests of other kinds are also queued', async () => {
    const { nodes, time, raft, free: unblock } = await startBlockedLeader();
    const start = time.scheduler.nowMs;
    const withTimeout = raft.apply(utf8('hasty'), 100);
    const later = [raft.verifyLeader(), raft.addNonvoter('y', 'y:1')];
    const read = raft.readIndex(100);
    expect(await time.error(withTimeout)).toEqual(ErrEnqueueTimeout);
    expect((await time.error(read))?.message).toMatch('after 100 ms');
    expect(time.scheduler.nowMs - start).toBeLessThan(150);
    unblock();
    for (const future of later) expect(await time.error(future)).toBeNull();
    await nodes.close();
  });

  it('processes queued proposals once unblocked', async () => {
    const { nodes, time, raft, leader, free: unblock } = await startBlockedLeader();
    for (let i = 0; i < 10; i += 1) raft.apply(utf8(`${i}`));
    await time.pass(1000);
    expect(leader.applied).toEqual([]);
    unblock();
    await turn();
    await time.result(raft.barrier());
    expect(leader.applied).toHaveLength(10);
    await nodes.close();
  });
});

describe('a main loop under heavy RPC load', () => {
  it('resumes consuming RPCs once coalesced requests have freed inbox capacity', async () => {
    const store = new ExtendedHookedStore();
    const nodes = new TestCluster();
    const { time } = nodes;
    const { config, fsm, snaps, transport: trans } = nodes.add({ store });
    const limits = { ...NODE_LIMITS, inbox: 0 };
    const raft = await Raft.start({
      config,
      fsm,
      logs: store,
      stable: store,
      snaps,
      trans,
      limits,
    });
    const disk = new Gate();
    store.onWrite = disk.pass;
    let responded = 0;
    const rpcOf = (request: RPCRequest) =>
      new RPC(request, null, () => {
        responded += 1;
      });
    const vote = new RequestVoteRequest({ rpcHeader: headerOf('c'), term: 5 });
    const heartbeat = new AppendEntriesRequest({ rpcHeader: headerOf('c'), term: 9 });
    // The first waits for the disk, the next two fill the inbox, and the last is not read.
    for (const requests of [[vote], [heartbeat, heartbeat], [vote]]) {
      for (const request of requests) void trans.consumer().send(rpcOf(request));
      await time.pass(1);
    }
    disk.open();
    await time.pass(1);
    expect(responded).toBe(4);
    await time.result(raft.shutdown());
  });

  it('still responds promptly to local callers', async () => {
    const store = new ExtendedHookedStore();
    const nodes = new TestCluster();
    const { time } = nodes;
    const raft = await nodes.add({ store }).start();
    const trans = standaloneTransport(nodes);
    store.onWrite = () => time.clock.sleep(10);
    const responded: number[] = [];
    for (let term = 1; term <= 200; term += 1) {
      const request = new RequestVoteRequest({ rpcHeader: headerOf('c'), term });
      trans.requestVote('a', 'a:1', request).then(
        () => void responded.push(time.scheduler.nowMs),
        () => {},
      );
    }
    await time.pass(100);
    const start = time.scheduler.nowMs;
    const futures = [raft.apply(utf8('x')), raft.addVoter('b', 'b:1')];
    for (const future of futures) expect(await time.error(future)).toEqual(ErrNotLeader);
    expect(time.scheduler.nowMs - start).toBeLessThan(50);
    await time.pass(200);
    expect(responded.length).toBeGreaterThan(10);
    expect(responded.length).toBeLessThan(200);
    await nodes.close();
  });
});
