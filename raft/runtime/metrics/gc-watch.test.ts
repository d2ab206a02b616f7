import { afterEach, expect, it, vi } from 'vitest';
import { newNode } from '../../../dev/fixtures/core.ts';
import { CapturingLogger } from '../../../dev/fixtures/observer/capturing-logger.ts';
import { VirtualTime } from '../../../dev/fixtures/runtime.ts';
import type { Collection } from '../../../internal/memory/gc-observer.ts';
import { type Clock, systemClock } from '../../../internal/time/clock.ts';
import { GCWatch } from './gc-watch.ts';

const MIB = 2 ** 20;

/** What happens in each second: large commands, and then one collection. */
interface Load {
  readonly bytes?: number;
  readonly busyMs?: number;
  readonly isFull?: boolean;
}

afterEach(() => void vi.restoreAllMocks());

function newWatch(clock: Clock = systemClock) {
  let nowMs = 0;
  vi.spyOn(systemClock, 'monotonicMs').mockImplementation(() => nowMs);
  const logger = new CapturingLogger();
  const fail = vi.fn();
  const observers = new Set<(collection: Collection) => void>();
  const collector = {
    canTune: () => true,
    observe(report: (collection: Collection) => void) {
      observers.add(report);
      return () => void observers.delete(report);
    },
  };
  const watch = new GCWatch({ clock, node: { ...newNode({ log: [] }), logger }, fail }, collector);
  const run = (seconds: number, { bytes = 64 * MIB, busyMs = 150, isFull = true }: Load = {}) => {
    for (let second = 0; second < seconds; second += 1) {
      if (bytes > 0) watch.applied(bytes);
      for (const report of observers) report({ startMs: nowMs, busyMs, isFull });
      nowMs += 1000;
    }
  };
  const idle = (ms: number): void => {
    nowMs += ms;
  };
  return { watch, logger, fail, observers, collector, run, idle };
}

it('warns once, as soon as full collections have taken over 10% of a minute', () => {
  const { watch, logger, run } = newWatch();
  run(40);
  expect([watch.needsTuning, logger.lines]).toEqual([false, []]);
  run(1);
  expect(watch.needsTuning).toBe(true);
  run(600);
  expect(logger.lines).toEqual([
    { level: 'warn', fields: {}, message: expect.stringContaining('call tuneGC()') },
  ]);
});

it('withdraws the advice after 15 quiet minutes, and renews it without another warning', () => {
  const { watch, logger, run, idle } = newWatch();
  run(60);
  idle(14 * 60_000);
  expect(watch.needsTuning).toBe(true);
  idle(60_000);
  expect(watch.needsTuning).toBe(false);
  run(60);
  expect([watch.needsTuning, logger.lines.length]).toEqual([true, 1]);
});

it.each<[string, Load]>([
  ['exactly 10% in full collections', { busyMs: 100 }],
  ['young-generation collections', { busyMs: 500, isFull: false }],
  ["the application's collections", { busyMs: 500, bytes: 0 }],
  ["the application's collections beside a few large commands", { busyMs: 500, bytes: MIB }],
  ["the application's collections beside a light, steady load", { busyMs: 500, bytes: 1.5 * MIB }],
])('ignores %s', (_, load) => {
  const { watch, logger, run } = newWatch();
  run(1, { busyMs: 0 });
  run(600, load);
  expect([watch.needsTuning, logger.lines]).toEqual([false, []]);
});

it("ignores the application's collections just after a burst of large commands", () => {
  const { watch, run } = newWatch();
  run(10, { busyMs: 10 });
  run(50, { busyMs: 500, bytes: 4096 });
  expect(watch.needsTuning).toBe(false);
});

it('does not add up the pauses of bursts that are minutes apart', () => {
  const { watch, run, idle } = newWatch();
  for (let burst = 0; burst < 10; burst += 1) {
    run(30);
    idle(120_000);
  }
  expect(watch.needsTuning).toBe(false);
});

it('observes the collector only under large commands', () => {
  const { watch, observers, run } = newWatch();
  run(63, { bytes: MIB });
  expect(observers.size).toBe(0);
  run(10);
  expect(observers.size).toBe(1);
  run(120, { bytes: 0, isFull: false });
  expect(observers.size).toBe(0);
  run(10);
  expect(observers.size).toBe(1);
  watch.stop();
  run(10);
  expect(observers.size).toBe(0);
});

it('does not observe the collector for a simulated node', () => {
  const { observers, run } = newWatch(new VirtualTime().clock);
  run(10);
  expect(observers.size).toBe(0);
});

it.each([
  ['before the load', 0, 0],
  ['during the first minute', 10, 0],
  ['after the warning', 60, 1],
])('gives no advice once tuneGC() is called %s', (_, seconds, warnings) => {
  const { watch, logger, observers, collector, run } = newWatch();
  run(seconds);
  collector.canTune = () => false;
  expect(watch.needsTuning).toBe(false);
  run(120);
  expect([watch.needsTuning, logger.lines.length, observers.size]).toEqual([false, warnings, 0]);
});

it('reports a logger that throws to the node, not to the observer', () => {
  const { logger, fail, run } = newWatch();
  const error = new Error('broken');
  vi.spyOn(logger, 'warn').mockImplementation(() => {
    throw error;
  });
  run(60);
  expect(fail.mock.calls).toEqual([[error]]);
});
