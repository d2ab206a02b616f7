import { describe, expect, it, vi } from 'vitest';
import { VirtualTime } from '../../dev/fixtures/runtime.ts';
import { DeadlineTimer } from './deadline-timer.ts';

function setUp() {
  const time = new VirtualTime();
  const fired: number[] = [];
  const late: number[] = [];
  const timer = new DeadlineTimer(time.clock, (lateMs) => {
    fired.push(time.scheduler.nowMs);
    late.push(lateMs);
  });
  return { time, timer, fired, late };
}

describe('DeadlineTimer', () => {
  it('fires once at its deadline', async () => {
    const { time, timer, fired } = setUp();
    timer.set(50);
    await time.pass(49);
    expect(fired).toEqual([]);
    await time.pass(500);
    expect(fired).toEqual([50]);
  });

  it('fires only at the latest deadline when postponed repeatedly', async () => {
    const { time, timer, fired } = setUp();
    timer.set(50);
    for (let i = 0; i < 10; i += 1) {
      await time.pass(20);
      timer.set(50);
    }
    await time.pass(500);
    expect(fired).toEqual([250]);
  });

  it('fires earlier when reset to a shorter delay', async () => {
    const { time, timer, fired } = setUp();
    timer.set(500);
    timer.set(10);
    await time.pass(1000);
    expect(fired).toEqual([10]);
  });

  it('does not fire after cancel(), and can be set again', async () => {
    const { time, timer, fired } = setUp();
    timer.cancel();
    timer.set(50);
    timer.cancel();
    await time.pass(100);
    timer.set(50);
    await time.pass(100);
    expect(fired).toEqual([150]);
  });

  it('can be set again from its own callback', async () => {
    const time = new VirtualTime();
    const fired: number[] = [];
    const timer = new DeadlineTimer(time.clock, () => {
      fired.push(time.scheduler.nowMs);
      if (fired.length < 3) timer.set(10);
    });
    timer.set(10);
    await time.pass(100);
    expect(fired).toEqual([10, 20, 30]);
  });
});

// Covers invariant 13: allow for process pauses
describe('DeadlineTimer after a process stall', () => {
  it('lets a pending message postpone an overdue timer', async () => {
    const { time, timer, fired } = setUp();
    timer.set(50);
    time.scheduler.schedule(10, () => time.clock.pause());
    time.clock.deliver(30, () => timer.set(50));
    time.scheduler.schedule(100, () => time.clock.resume());
    await time.pass(120);
    expect(fired).toEqual([]);
    await time.pass(100);
    expect(fired).toEqual([150]);
  });

  it('reports how late it fired', async () => {
    const { time, timer, late } = setUp();
    timer.set(50);
    time.scheduler.schedule(10, () => time.clock.pause());
    time.scheduler.schedule(120, () => time.clock.resume());
    await time.pass(150);
    timer.set(50);
    await time.pass(150);
    expect(late).toEqual([70, 0]);
  });

  it('includes time spent on pending I/O in the reported delay', async () => {
    const { time, timer, late } = setUp();
    timer.set(50);
    const afterIO = time.clock.afterIO.bind(time.clock);
    vi.spyOn(time.clock, 'afterIO').mockImplementation((resume) => {
      time.clock.setTimer(30, () => afterIO(resume));
    });
    await time.pass(100);
    expect(late).toEqual([30]);
  });

  it('lets a pending message cancel an overdue timer', async () => {
    const { time, timer, fired } = setUp();
    timer.set(50);
    time.scheduler.schedule(10, () => time.clock.pause());
    time.clock.deliver(30, () => timer.cancel());
    time.scheduler.schedule(100, () => time.clock.resume());
    await time.pass(500);
    expect(fired).toEqual([]);
  });
});
