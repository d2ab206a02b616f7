import { describe, expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, ListFSM, VirtualTime } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { RaftState } from '../../state.ts';
import { Watchdog } from './watchdog.ts';

const TIMEOUT_MS = 300;

function setUp() {
  const time = new VirtualTime();
  const expired: string[] = [];
  const start = time.scheduler.nowMs;
  const watchdog = new Watchdog(time.clock, TIMEOUT_MS, ({ what }, ageMs) => {
    expired.push(`${what} after ${ageMs} at ${time.scheduler.nowMs - start}`);
  });
  return { time, dog: watchdog, expired };
}

describe('Watchdog', () => {
  it('does not report an operation that finishes in time', async () => {
    const { time, dog: watchdog, expired } = setUp();
    for (let i = 0; i < 10; i += 1) {
      const watched = watchdog.begin(`${i}`);
      await time.pass(TIMEOUT_MS - 1);
      watchdog.end(watched);
    }
    await time.pass(10 * TIMEOUT_MS);
    expect(expired).toEqual([]);
  });

  it('reports the oldest operation when its timeout expires', async () => {
    const { time, dog: watchdog, expired } = setUp();
    watchdog.begin('first');
    await time.pass(100);
    watchdog.begin('second');
    await time.pass(TIMEOUT_MS);
    expect(expired).toEqual(['first after 300 at 300']);
  });

  it('restarts the timeout on each progress() call', async () => {
    const { time, dog: watchdog, expired } = setUp();
    const long = watchdog.begin('long');
    const other = watchdog.begin('other');
    for (let i = 0; i < 5; i += 1) {
      await time.pass(TIMEOUT_MS - 10);
      watchdog.progress(long);
      watchdog.progress(other);
    }
    watchdog.end(other);
    watchdog.progress(other);
    expect(expired).toEqual([]);
    await time.pass(2 * TIMEOUT_MS);
    expect(expired).toEqual(['long after 300 at 1750']);
  });

  it('extends the timeout if the process was suspended', async () => {
    const { time, dog: watchdog, expired } = setUp();
    const watched = watchdog.begin('write');
    time.scheduler.schedule(10, () => time.clock.pause());
    time.clock.deliver(50, () => watchdog.end(watched));
    time.scheduler.schedule(10 * TIMEOUT_MS, () => time.clock.resume());
    await time.pass(20 * TIMEOUT_MS);
    expect(expired).toEqual([]);
  });

  it('extends the timeout for a suspension that ends before the deadline', async () => {
    const { time, dog: watchdog, expired } = setUp();
    const watched = watchdog.begin('write');
    time.scheduler.schedule(40, () => time.clock.pause());
    time.scheduler.schedule(TIMEOUT_MS - 10, () => time.clock.resume());
    time.clock.deliver(TIMEOUT_MS + 50, () => watchdog.end(watched));
    await time.pass(20 * TIMEOUT_MS);
    expect(expired).toEqual([]);
  });

  it('allows one more tick after a suspension just before the deadline', async () => {
    const { time, dog: watchdog, expired } = setUp();
    const watched = watchdog.begin('write');
    time.scheduler.schedule(TIMEOUT_MS - 20, () => time.clock.pause());
    time.scheduler.schedule(1000, () => time.clock.resume());
    time.clock.deliver(1010, () => watchdog.end(watched));
    await time.pass(2000);
    expect(expired).toEqual([]);
  });

  it('still reports a hung operation after a suspension', async () => {
    const { time, dog: watchdog, expired } = setUp();
    watchdog.begin('write');
    time.scheduler.schedule(10, () => time.clock.pause());
    time.scheduler.schedule(1000, () => time.clock.resume());
    await time.pass(2000);
    // 10 ms count before the suspension, the timer's remaining 20 during it, and the rest after.
    expect(expired).toEqual(['write after 300 at 1270']);
  });

  it('processes a result that has already arrived before timing out', async () => {
    const { time, dog: watchdog, expired } = setUp();
    const watched = watchdog.begin('write');
    time.scheduler.schedule(TIMEOUT_MS - 20, () => time.clock.pause());
    time.clock.deliver(TIMEOUT_MS - 10, () => watchdog.end(watched));
    time.scheduler.schedule(TIMEOUT_MS + 20, () => time.clock.resume());
    await time.pass(2 * TIMEOUT_MS);
    expect(expired).toEqual([]);
  });

  it('drops all operations and timers on close', async () => {
    const { time, dog: watchdog, expired } = setUp();
    watchdog.begin('write');
    watchdog.close();
    watchdog.begin('later');
    const { eventsRun } = time.scheduler;
    await time.pass(10 * TIMEOUT_MS);
    expect([expired, time.scheduler.eventsRun]).toEqual([[], eventsRun]);
  });
});

/** Adds a simulated thread pool to a clock. Returns a function that waits for a thread. */
function withPool(clock: Clock, waitMs: () => number): () => Promise<void> {
  const afterThreadPool = (resume: () => void) => void clock.setTimer(waitMs(), resume);
  Object.assign(clock, { afterThreadPool });
  return () => new Promise(afterThreadPool);
}

describe('Watchdog with a saturated thread pool', () => {
  const FULL_MS = 10 * TIMEOUT_MS;

  it('excludes only the thread pool wait from the disk timeout', async () => {
    const { time, dog: watchdog, expired } = setUp();
    const freeMs = time.scheduler.nowMs + FULL_MS;
    withPool(time.clock, () => Math.max(freeMs - time.scheduler.nowMs, 1));
    watchdog.begin('write');
    await time.pass(FULL_MS + 0.8 * TIMEOUT_MS);
    expect(expired).toEqual([]);
    await time.pass(0.3 * TIMEOUT_MS);
    expect(expired).toHaveLength(1);
  });

  it('does not time out a write whose many steps each wait for the pool', async () => {
    const { time, dog: watchdog, expired } = setUp();
    withPool(time.clock, () => 110);
    watchdog.begin('write');
    await time.pass(100 * 110);
    expect(expired).toEqual([]);
  });

  async function startWithSaturatedPool(count: number) {
    const config = { diskTimeout: TIMEOUT_MS };
    const cluster = await startWithLeader(count, () => ({ store: new HookedStore(), config }));
    const { store, clock } = cluster.leader;
    if (!(store instanceof HookedStore)) throw new Error('expected a store that can wait');
    const { scheduler } = cluster.time;
    const freeMs = scheduler.nowMs + FULL_MS;
    store.onWrite = withPool(clock, () => Math.max(freeMs - scheduler.nowMs, 1));
    return cluster;
  }

  it('logs a warning but keeps a sole voter as leader', async () => {
    const { nodes, time, leader, raft } = await startWithSaturatedPool(1);
    expect(await time.error(raft.apply(utf8('x')))).toBeNull();
    expect(leader.lines.join()).toMatch(/thread pool .* UV_THREADPOOL_SIZE/);
    await nodes.close();
  });

  it('makes the leader step down and follow its successor', async () => {
    const { nodes, time, leader, raft, others } = await startWithSaturatedPool(3);
    raft.apply(utf8('x'));
    await time.until(() => !leader.isLeader, 'it steps down', 1.5 * TIMEOUT_MS);
    expect(leader.lines.join()).toMatch('disk operations are stalled, stepping down');
    await time.result((await nodes.leader(others)).raft.apply(utf8('y')));
    await time.until(() => leader.applied.includes('y'), 'it catches up');
    expect(raft.fatal).toBeNull();
    await nodes.close();
  });

  it('stops heartbeats from a leader with a blocked main loop, so that another is elected', async () => {
    const { nodes, time, raft, others } = await startWithSaturatedPool(5);
    // Once this commits, the leader persists the removed server as a former member.
    raft.removeServer(others[0]?.id ?? '');
    await time.until(() => others.some(({ isLeader }) => isLeader), 'another leads', FULL_MS / 2);
    await time.pass(FULL_MS);
    expect(raft.fatal).toBeNull();
    await nodes.close();
  });
});

describe.each([60, 150, 400, 1500])('Watchdog on an event loop with %i ms turns', (turnMs) => {
  /** Watches a hung write with the default timeouts. Callbacks run only between two turns. */
  function watchHungWrite(poolWaitMs: number) {
    const time = new VirtualTime();
    const monotonicMs = () => time.clock.monotonicMs();
    const setTimer = (delayMs: number, fire: () => void) =>
      time.clock.setTimer((Math.floor(delayMs / turnMs) + 1) * turnMs, fire);
    const clock: Clock = {
      monotonicMs,
      wallTime: () => time.clock.wallTime(),
      setTimer,
      afterIO: (resume) => void setTimer(0, resume),
      afterThreadPool: (resume) => void setTimer(poolWaitMs, resume),
    };
    const events = new Set<string>();
    const watchdog = new Watchdog(clock, 60_000, () => events.add('expired'), {
      thresholdMs: 10_000,
      onStalled: ({ queuedMs, waitedMs }) => events.add(queuedMs > waitedMs / 2 ? 'pool' : 'disk'),
    });
    watchdog.begin('write');
    return { time, events };
  }

  it('reports a hung disk, and then times out', async () => {
    const { time, events } = watchHungWrite(0);
    await time.pass(40_000);
    expect([...events]).toEqual(['disk']);
    await time.until(() => events.has('expired'), 'it times out', 150_000);
  });

  it.each([5000, 1_000_000])('never times out if a thread takes %i ms', async (poolWaitMs) => {
    const { time, events } = watchHungWrite(poolWaitMs);
    await time.pass(900_000);
    expect([...events]).toEqual(['pool']);
  });
});

describe('a hung disk read', () => {
  // Go: hashicorp/raft#503
  it.each([
    ['the FSM needs an entry', 1],
    ['a follower needs an entry', 3],
  ])('stops the leader when %s', async (_, count) => {
    const stores = [0, 1, 2].map(() => new HookedStore());
    const fsm = new ListFSM();
    const { time, nodes, leader, raft, others } = await startWithLeader(count, (i) => ({
      store: stores[i] ?? new HookedStore(),
      fsm: i === 0 && count === 1 ? fsm : new ListFSM(),
      config: { diskTimeout: TIMEOUT_MS },
    }));
    const { store } = leader;
    if (!(store instanceof HookedStore)) throw new Error('expected a store that can hang');
    const [behind] = others;
    const gate = new Gate();
    if (behind === undefined) fsm.onApply = gate.pass;
    else nodes.isolate(behind);
    // Overflow the entry cache, so that the oldest entries must be read from the store.
    for (let i = 0; i < 40; i += 1) raft.apply(new Uint8Array(1024 * 1024));
    await time.until(() => raft.commitIndex() >= 42, 'they are committed');
    store.onRead = () => new Promise(() => {});
    const last = raft.apply(utf8('last'));
    await time.pass(5);
    gate.open();
    if (behind !== undefined) nodes.connect();
    await time.until(() => raft.state() === RaftState.Shutdown, 'it stops');
    expect(raft.fatal).toMatchObject({ code: 'ERR_STORE_TIMEOUT' });
    expect(raft.fatal?.message).toMatch(/^read of entries \d+ to \d+ timed out/);
    await time.error(last);
    await time.error(raft.shutdown());
    for (const node of others) await time.result(node.stop());
  });
});
