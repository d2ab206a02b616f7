import { expect, it } from 'vitest';
import { runSimulation } from './simulator.ts';
import { describeTimingViolations } from './timing-rules.ts';

it('a run goes on when a rule of timing is broken, and notes it', async () => {
  const { violation, timingViolations } = await runSimulation({
    seed: 1,
    faults: [],
    traceLines: 0,
    script: ({ nodes: [node = expect.fail('no node')], world: { checker, scheduler } }) => {
      const question = { number: 0, kind: 'apply', node, timeoutMs: 10 };
      scheduler.schedule(500, () => checker.asked(question));
      scheduler.schedule(1500, () => checker.answered(question, 'ERR_ENQUEUE_TIMEOUT'));
    },
  });
  expect(violation).toBeNull();
  expect(timingViolations.get('timeouts-are-kept')).toContain('had 10 ms');
});

it('the report has the count, the first seed and its message', () => {
  const runs = [[], ['late'], ['later']].map((messages, seed) => ({
    seed,
    timingViolations: new Map(messages.map((message) => ['a-rule', message])),
  }));
  expect(describeTimingViolations(runs)).toEqual(['a-rule: in 2 of 3 runs, first seed 1: late']);
});
