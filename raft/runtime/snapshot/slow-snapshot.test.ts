import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { newNode, voters } from '../../../dev/fixtures/core.ts';
import { ListFSM } from '../../../dev/fixtures/runtime.ts';
import { type LogFields, silentLogger } from '../../../internal/log/logger.ts';
import { type Clock, systemClock } from '../../../internal/time/clock.ts';
import { TimeSlicer } from '../../../internal/time/time-slicer.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { declareCapabilities, type FSMCapabilities } from '../../fsm-capabilities.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import { FsmLoop } from '../fsm/fsm-loop.ts';
import { MemorySink } from './persist.ts';
import { StateEpoch } from './snapshot-build.ts';
import { SnapshotLoop } from './snapshot-loop.ts';
import { StallWatch } from './stall-watch.ts';

type Step = (sink: SnapshotSink) => unknown;

let nowMs = 0;
const timers = new Map<() => void, number>();
/** Only `block` and `wait` move this clock, and only `wait` fires its timers. */
const clock: Clock = {
  ...systemClock,
  monotonicMs: () => nowMs,
  setTimer(delayMs, fire) {
    timers.set(fire, nowMs + delayMs);
    return { cancel: () => void timers.delete(fire) };
  },
};

const block = (ms: number) => (): void => {
  nowMs += ms;
};
const write: Step = (sink) => sink.write(Uint8Array.of(1));

/** Waits for a second, during which the event loop keeps running. */
async function wait(): Promise<void> {
  await nextTurn();
  for (let turn = 0; turn <= 40; turn += 1) {
    if (turn > 0) nowMs += 25;
    for (const [fire, dueMs] of [...timers]) if (dueMs <= nowMs && timers.delete(fire)) fire();
  }
}

interface Options {
  /** What each write to the sink waits for. */
  readonly disk?: () => Promise<void>;
  /** How long `snapshot()` took. */
  readonly blockedMs?: number;
  readonly capabilities?: Partial<FSMCapabilities>;
}

/** Takes a snapshot whose `persist` awaits each of `steps`. */
async function warningsOf(steps: readonly Step[], options: Options = {}): Promise<string[]> {
  const { disk = wait, blockedMs = 0, capabilities = {} } = options;
  const warnings: string[] = [];
  const warn = ({ ms }: LogFields, message: string) => void warnings.push(`${ms} ms: ${message}`);
  const fsm = new ListFSM();
  declareCapabilities(fsm, capabilities);
  const create = () => Object.assign(new MemorySink(), { write: () => disk().then(() => 1) });
  const context = newContext({
    fsm,
    clock,
    snaps: Object.assign(newInmemSnapshotStore(), { create }),
    node: newNode({ logger: { ...silentLogger, warn }, log: [1], commitIndex: 1 }),
    post(input) {
      if (input.kind !== 'snapshotConfiguration') return;
      const result = { configuration: voters('a'), configurationIndex: 1, clusterID: '' };
      context.pendingReplies.settle(input.requestID, result);
    },
  });
  const snapshot = {
    async persist(sink: SnapshotSink) {
      for (const step of steps) await step(sink);
    },
    release() {},
  };
  const loop = new FsmLoop(context, () => {});
  const epoch = new StateEpoch(null);
  loop.takeSnapshot = async () => ({
    index: 1,
    term: 1,
    snapshot,
    epoch,
    appliedBytes: 0,
    blockedMs,
  });
  await new SnapshotLoop(context, loop, async () => {}).take().error();
  expect(timers.size).toBe(0);
  return warnings;
}

describe('a slow persist', () => {
  const WARNING = expect.stringMatching(/^250 ms: .*persist\(\).*worker-snapshots\.md/);

  it.each<[string, Step[]]>([
    ['before it writes', [block(250), write]],
    ['between writes', [write, block(250), write, block(250), write]],
    ['after its last write', [write, block(250)]],
    ['after other I/O', [wait, block(250), write]],
    ['between other I/O', [write, wait, block(250), wait, write]],
    ['before it fails', [block(250), () => Promise.reject(new Error('too large'))]],
  ])('is reported once if it blocks %s', async (_, steps) => {
    expect(await warningsOf(steps)).toEqual([WARNING]);
  });

  it('is reported if its writes never yield to the event loop', async () => {
    const steps = [block(125), write, block(125), write];
    expect(await warningsOf(steps, { disk: async () => {} })).toEqual([WARNING]);
  });

  it.each<[string, Step[]]>([
    ['waits for a slow disk', [write, write]],
    ['waits for other I/O', [wait, write, wait]],
    ['blocks briefly many times', [block(249), write, block(249), wait, block(249)]],
  ])('is not reported if it %s', async (_, steps) => {
    expect(await warningsOf(steps)).toEqual([]);
  });

  it('is not reported if other code blocks while it waits for the sink', async () => {
    const disk = () => nextTurn().then(block(900)).then(wait).then(block(900));
    expect(await warningsOf([write, write], { disk })).toEqual([]);
  });

  it.each([
    ['runs in a worker thread', { thread: Object({ onFailure() {} }) }],
    ['is time-sliced by the library', { slicer: new TimeSlicer() }],
  ])('is not blamed for a stall if it %s', async (_, capabilities) => {
    expect(await warningsOf([wait, block(900), write], { capabilities })).toEqual([]);
  });
});

it('leaves no timer behind if a persist outlasts the shutdown', async () => {
  new StallWatch(clock, AbortSignal.abort());
  await wait();
  expect(timers.size).toBe(0);
});

it.each([
  ['an FSM', {}, 'worker-snapshots.md'],
  ['a replica or a typed FSM', { slicer: new TimeSlicer() }, 'immutableItems'],
])('gives advice that suits %s after a slow snapshot()', async (_, capabilities, advice) => {
  const warnings = await warningsOf([write], { blockedMs: 250, capabilities });
  expect(warnings).toEqual([expect.stringContaining(advice)]);
});
