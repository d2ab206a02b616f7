import { expect, it } from 'vitest';
import { firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { recordingLogger } from '../../../dev/fixtures/core.ts';
import { ExtendedHookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { ListFSM, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import { ProposalLog } from './proposal-log.ts';

const SLOW = 'proposal took too long';

/** Times of a proposal at 100 ms that took 50 ms in the queue, 30 on disk and 200 for the rest. */
const times = {
  lastIndex: 7,
  proposedMs: 100,
  appendedMs: 150,
  storedMs: 180,
  committedMs: 300,
};

/** Returns a logger that records each line's level, message and fields. */
function capturingLogger(): { log: Logger; logged: [string, object][] } {
  const logged: [string, object][] = [];
  const at = (level: string) => (fields: object, message: string) => {
    logged.push([`${level}: ${message}`, fields]);
  };
  const { log } = recordingLogger();
  return { log: { ...log, debug: at('debug'), warn: at('warn') }, logged };
}

it('logs a latency breakdown that adds up to the total for a slow proposal', () => {
  const { log, logged } = capturingLogger();
  new ProposalLog(log).logApplied(times, 380);
  const [[line, fields] = ['', {}]] = logged;
  expect(line).toBe(`warn: ${SLOW}`);
  expect(fields).toEqual({
    index: 7,
    took: '280ms',
    queue: '50ms',
    disk: '30ms',
    followers: '120ms',
    'state-machine': '80ms',
  });
});

it('attributes no time to the local disk if the entry committed without it', () => {
  const { log, logged } = capturingLogger();
  const slowDisk = { ...times, storedMs: Number.POSITIVE_INFINITY };
  new ProposalLog(log).logApplied(slowDisk, 300);
  expect(logged[0]?.[1]).toMatchObject({ disk: '0s', followers: '150ms', 'state-machine': '0s' });
});

it('logs at most one slow-proposal warning per threshold interval', () => {
  const { log, logged } = capturingLogger();
  const proposals = new ProposalLog(log, 100);
  for (const appliedMs of [1000, 1001, 1099, 1100]) proposals.logApplied(times, appliedMs);
  expect(logged.map(([line]) => line)).toEqual([`warn: ${SLOW}`, `warn: ${SLOW}`]);
});

it('logs fast proposals at debug level once a second, and always warns at threshold 0', () => {
  const { log, logged } = capturingLogger();
  const fast = new ProposalLog(log, 500);
  for (const appliedMs of [310, 311, 312]) fast.logApplied(times, appliedMs);
  fast.logApplied({ ...times, proposedMs: 1000 }, 1310);
  expect(logged.map(([line]) => line)).toEqual(Array(2).fill('debug: proposal was applied'));
  const all = new ProposalLog(log, 0);
  all.logApplied(times, 300);
  all.logApplied(times, 300);
  expect(logged.slice(2).map(([line]) => line)).toEqual(Array(2).fill(`warn: ${SLOW}`));
});

/** Delays each subsequent write to the node's store by `delayMs`. */
function slowDisk(node: TestNode, delayMs: number): void {
  if (!(node.store instanceof ExtendedHookedStore))
    throw new Error('expected a store with write hooks');
  node.store.onWrite = () => node.clock.sleep(delayMs);
}

it.each(['disk', 'followers', 'state-machine'])(
  'identifies %s as the slowest stage on a running cluster',
  async (slow) => {
    const config = { slowApplyThreshold: 20 };
    const { nodes, time, leader, raft, others } = await startWithLeader(3, () => ({
      config,
      store: new ExtendedHookedStore(),
    }));
    await time.result(raft.apply(utf8('fast')));
    const { log, logged } = capturingLogger();
    Object.assign(leader.log, { warn: log.warn });
    const [first, second] = firstOf(others, 2);
    if (slow === 'disk') {
      await time.result(second.stop());
      slowDisk(leader, 30);
    }
    if (slow === 'followers') for (const node of [first, second]) slowDisk(node, 30);
    if (slow === 'state-machine' && leader.fsm instanceof ListFSM) {
      leader.fsm.onApply = () => leader.clock.sleep(30);
    }
    await time.result(raft.apply(utf8('slow')));
    const [, fields = {}] = logged.find(([line]) => line === `warn: ${SLOW}`) ?? [];
    const stages = Object.entries(fields).filter(([name]) => !['index', 'took'].includes(name));
    const longest = stages.sort(([, a], [, b]) => Number.parseFloat(b) - Number.parseFloat(a))[0];
    expect(longest?.[0]).toBe(slow);
    await nodes.close();
  },
);
