import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { logOf } from '../dev/fixtures/runtime.ts';
import { type Clock, systemClock } from '../internal/time/clock.ts';
import type { Log } from '../raft/ports/log.ts';
import { HostedFSM } from './hosted-fsm.ts';

const DROPPED = { code: 'ERR_RAFT_SHUTDOWN' };

/** Hosts an FSM whose commands and reads take virtual time. By default, two fill a turn. */
function host({ batches = false, commandMs = 3, readMs = 3 } = {}) {
  const events: string[] = [];
  let nowMs = 0;
  const clock: Clock = Object.create(systemClock, { monotonicMs: { value: () => nowMs } });
  const work = (event: string, costMs = 3): void => {
    nowMs += costMs;
    events.push(event);
  };
  const apply = ({ index }: Log) => work(String(index), commandMs);
  const fsm = {
    apply,
    applyBatch: batches ? (logs: readonly Log[]) => logs.map(apply) : undefined,
    snapshot() {
      work('snapshot');
      return { persist() {}, release() {} };
    },
    restore() {},
    close: () => work('close'),
  };
  const hosted = new HostedFSM(fsm, clock, (response) => response);
  return {
    hosted,
    work,
    order: () => events.join(' '),
    apply: (...indexes: number[]) => hosted.applyBatch(indexes.map((index) => logOf(index, 1))),
    read: (names: string) =>
      Promise.all([...names].map((name) => hosted.call(() => work(name, readMs)))),
    restore: () => hosted.restore(async () => work('restore')),
  };
}

describe('HostedFSM', () => {
  it('alternates between a backlog of calls and the commands of a batch', async () => {
    const { order, apply, read } = host();
    await Promise.all([read('abcdef'), apply(1, 2, 3, 4, 5)]);
    expect(order()).toBe('a b 1 2 c d 3 4 e f 5');
  });

  it.each([false, true])(
    'gives commands as much time as a slow call (batches: %s)',
    async (batches) => {
      const { order, apply, read } = host({ batches, readMs: 12 });
      await Promise.all([read('abc'), apply(1, 2), apply(3, 4), apply(5, 6, 7, 8), apply(9)]);
      expect(order()).toBe('a 1 2 3 4 b 5 6 7 8 c 9');
    },
  );

  it('gives calls as much time as a slow command', async () => {
    const { order, apply, read } = host({ commandMs: 12 });
    await Promise.all([apply(1, 2, 3), read('abcdefghi')]);
    expect(order()).toBe('1 a b c d 2 e f g h 3 i');
  });

  it('does not let the turns grow if both sides are slow', async () => {
    const { order, apply, read } = host({ commandMs: 20, readMs: 30 });
    await Promise.all([read('abcde'), apply(1, 2, 3, 4, 5, 6, 7)]);
    expect(order()).toBe('a 1 2 b 3 c 4 5 d 6 e 7');
  });

  it('does not lengthen a turn after being idle', async () => {
    const { order, apply, read, work } = host();
    await read('a');
    await nextTurn().then(nextTurn);
    work('idle', 1000);
    await Promise.all([apply(1, 2, 3), read('b')]);
    expect(order()).toBe('a idle 1 2 b 3');
  });

  it('notices a stop during a long turn', async () => {
    const { hosted, order, apply, read } = host({ readMs: 1000 });
    const outcomes = Promise.allSettled([read('a'), apply(1, 2, 3, 4)]);
    while (!order().includes('1')) await nextTurn();
    hosted.stop();
    await outcomes;
    expect(order()).toBe('a 1 2');
  });

  it('never interrupts applyBatch', async () => {
    const { order, apply, read } = host({ batches: true });
    await Promise.all([apply(1, 2, 3), apply(4, 5, 6), read('abcd')]);
    expect(order()).toBe('1 2 3 a b c 4 5 6 d');
  });

  it('takes a snapshot after exactly the earlier commands', async () => {
    const { hosted, order, apply } = host();
    await Promise.all([apply(1, 2, 3), hosted.snapshot(), apply(4)]);
    expect(order()).toBe('1 2 3 snapshot 4');
  });

  it('keeps restore and close in their place among commands and calls', async () => {
    const { hosted, order, apply, read, restore } = host();
    await Promise.all([apply(1, 2, 3), read('abcde'), restore(), read('fgh'), hosted.close()]);
    expect(order()).toBe('1 2 a b 3 c d e restore f g h close');
  });

  it.each([
    [false, '1 2 close'],
    [true, '1 2 3 close'],
  ])('drops waiting commands and their snapshot at a stop (batches: %s)', async (batches, seen) => {
    const { hosted, order, apply } = host({ batches });
    const outcomes = Promise.allSettled([apply(1, 2, 3), apply(4), hosted.snapshot()]);
    hosted.stop();
    await hosted.close();
    expect((await outcomes).slice(1)).toMatchObject([{ reason: DROPPED }, { reason: DROPPED }]);
    expect(order()).toBe(seen);
  });

  it('finishes a few calls after a stop, but does not let a backlog delay closing', async () => {
    const { hosted, read } = host();
    const outcomes = Promise.allSettled([read('abc'), read('x'.repeat(1000))]);
    hosted.stop();
    await hosted.close();
    expect(await outcomes).toMatchObject([
      { status: 'fulfilled' },
      { reason: { code: 'ERR_FSM_WORKER' } },
    ]);
  });

  it('only closes the FSM after an uncaught error', async () => {
    const { hosted, order, apply, read, restore } = host();
    hosted.crash(new Error('a bug'));
    for (const request of [restore, () => apply(1), () => read('a'), () => hosted.snapshot()]) {
      await expect(request()).rejects.toThrow('a bug');
    }
    await hosted.close();
    expect(order()).toBe('close');
  });
});
