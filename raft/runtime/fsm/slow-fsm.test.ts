import { buffer } from 'node:stream/consumers';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { newNode } from '../../../dev/fixtures/core.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { ListFSM, logOf } from '../../../dev/fixtures/runtime.ts';
import { type LogFields, silentLogger } from '../../../internal/log/logger.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import type { FSM } from '../../ports/fsm.ts';
import type { Log } from '../../ports/log.ts';
import { FsmLoop } from './fsm-loop.ts';

/** The event loop is real, because its phases are under test. Only `pass` moves the clock. */
function setUp(method: 'apply' | 'applyBatch' | 'restore', call: FSM['restore'] | (() => unknown)) {
  const warnings: LogFields[] = [];
  const logger = { ...silentLogger, warn: (fields: LogFields) => void warnings.push(fields) };
  const store = new HookedStore();
  store.inner.storeLogs([1, 2, 3].map((index) => logOf(index, 1)));
  const applyBatch = (logs: readonly Log[]) => {
    const result = call(chunks());
    return result instanceof Promise ? result.then(() => logs) : logs;
  };
  const context = newContext({
    fsm: Object.assign(new ListFSM(), { [method]: method === 'applyBatch' ? applyBatch : call }),
    store,
    clock: { ...systemClock, monotonicMs: () => nowMs },
    config: { maxAppendEntries: 2 },
    node: newNode({ log: [], logger }),
  });
  const loop = new FsmLoop(context, () => {});
  const applyUpTo = (index: number) => loop.applyUpTo(index) ?? loop.untilFinished(index);
  const open = async () => ({ meta: { id: 's', index: 9, term: 1, size: 2 }, reader: chunks() });
  const restore = () => loop.restore({ index: 9, term: 1, open, commit: async () => {} });
  return { warnings, applyUpTo, restore };
}

let nowMs = 0;

function pass(ms: number): void {
  nowMs += ms;
}

async function* chunks(): AsyncGenerator<Uint8Array> {
  for (const byte of [1, 2]) yield await nextTurn(Uint8Array.of(byte));
}

/** Waits, while other code blocks the thread for 10 s. */
async function wait(): Promise<void> {
  setImmediate(() => pass(10_000));
  await nextTurn();
}

describe.each(['apply', 'applyBatch'] as const)('a slow %s', (method) => {
  const first = method === 'apply' ? { method, index: 1 } : { method, index: 1, 'last-index': 1 };

  describe.each(['sync', 'async'])('that is %s', (kind) => {
    it.each([
      ['one run', [3]],
      ['consecutive runs', [1, 2, 3]],
    ])('lets timers run between the calls of %s', async (_, runs) => {
      const events: string[] = [];
      const { applyUpTo } = setUp(method, () => {
        events.push('call');
        setTimeout(() => events.push('timer'), 1);
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3);
        pass(100);
        return kind === 'async' ? Promise.resolve() : undefined;
      });
      // Like a commit, this resumes in the poll phase, which is followed by immediates, not timers.
      await crypto.subtle.digest('SHA-256', new Uint8Array());
      for (const index of runs) {
        await applyUpTo(index);
        for (let i = 0; i < 20; i += 1) await null;
      }
      expect(events.join(' ')).toMatch(/^call( timer call)+$/);
    });
  });

  it.each([
    ['synchronously', () => pass(250)],
    ['before it resolves', async () => pass(250)],
    ['after awaiting a value', () => Promise.resolve().then(() => pass(250))],
    ['before it waits', () => Promise.resolve(pass(250)).then(wait)],
  ])('is reported once if it blocks %s', async (_, call) => {
    const { applyUpTo, warnings } = setUp(method, call);
    await applyUpTo(1);
    expect(warnings).toEqual([{ ...first, 'duration-ms': 250 }]);
  });

  it.each([
    ['blocks for less than half the lease', () => pass(249)],
    ['only waits', wait],
  ])('is not reported if it %s', async (_, call) => {
    const { applyUpTo, warnings } = setUp(method, call);
    await applyUpTo(3);
    expect(warnings).toEqual([]);
  });
});

describe('a slow restore', () => {
  it.each<[string, FSM['restore']]>([
    ['before it reads', () => Promise.resolve(pass(700)).then(wait)],
    ['after it has read everything', (reader) => buffer(reader).then(() => pass(700))],
    [
      'on each chunk',
      async (reader) => {
        for await (const _ of reader) pass(700);
      },
    ],
  ])('is reported if it blocks %s', async (_, call) => {
    const { restore, warnings } = setUp('restore', call);
    await restore();
    expect(warnings).toEqual([{ method: 'restore', index: 9, 'duration-ms': 700 }]);
  });

  it('is not reported if it only waits, or blocks briefly many times', async () => {
    const { restore, warnings } = setUp('restore', async (reader: AsyncIterable<Uint8Array>) => {
      await wait();
      for await (const _ of reader) await wait().then(() => pass(200));
      await sleep(1).then(wait);
    });
    await restore();
    expect(warnings).toEqual([]);
  });
});
