import { randomInteger } from '../../../../internal/random.ts';
import { RaftTriggers, type TriggerKind } from '../../../../testing/sim/faults/triggers.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { isServingRequests } from '../faults.ts';
import { Fleet } from './fleet.ts';
import type { ReplicaOperator } from './operator.ts';
import { COMMON_STEPS, removeEmptyVoter, STEPS, takeBackup } from './steps.ts';

const STEPS_PER_RUN = 14;
/** The longest time between two steps. */
const MAX_GAP_MS = 2000;
/** Raft events that can trigger the next step. */
const TRIGGERS = ['configuration-change', 'promotion', 'election', 'term-or-vote'] as const;

/** Waits for a Raft event, picked from `kinds`, on any server. Returns false on timeout. */
async function waitForEvent(
  { random, site }: ReplicaOperator,
  triggers: RaftTriggers,
  kinds: readonly [TriggerKind, ...TriggerKind[]],
): Promise<boolean> {
  let hasHappened = false;
  triggers.wait(oneOf(random, kinds), 1, () => (hasHappened = true));
  return site.until(() => hasHappened, MAX_GAP_MS / 2);
}

/** Randomly continues at once, sleeps, or waits for a successful write or a Raft event. */
async function waitForNextStep(operator: ReplicaOperator, triggers: RaftTriggers): Promise<void> {
  const { monitor, until } = operator.site;
  const how = oneOf(operator.random, ['no', 'pause', 'write', 'write', 'moment']);
  if (how === 'pause') await operator.pause(MAX_GAP_MS);
  if (how === 'moment' && (await waitForEvent(operator, triggers, TRIGGERS)))
    await operator.pause(10);
  if (how !== 'write') return;
  await until(() => operator.hosts.every(isServingRequests), MAX_GAP_MS);
  const { writes } = monitor;
  await until(() => monitor.writes > writes, MAX_GAP_MS / 2);
}

/** Stops a machine during a membership change, so that it sees only part of the change. */
async function interruptChange(fleet: Fleet, triggers: RaftTriggers): Promise<void> {
  const { operator } = fleet;
  if (!(await waitForEvent(operator, triggers, ['configuration-change', 'promotion']))) return;
  const host = oneOf(operator.random, operator.hosts);
  if (host !== undefined) fleet.stop(host);
}

/** Takes random steps. Each run uses only a few kinds, so that they interact often. */
export async function runRandomSteps(operator: ReplicaOperator): Promise<Fleet> {
  const { random, site } = operator;
  const { checker, write } = site.service.cluster.world;
  const fleet = new Fleet(operator);
  const triggers = new RaftTriggers(checker);
  const some = operator.shuffled(Object.entries(STEPS)).slice(0, randomInteger(random, 2, 6));
  const steps = [...Object.entries(COMMON_STEPS), ...some];
  const interruptProbability = oneOf(random, [0, 0.3, 0.8]);
  if (operator.chance(0.8)) await site.until(() => site.monitor.writes > 0, 3 * MAX_GAP_MS);
  await takeBackup(fleet);
  for (let count = 0; count < STEPS_PER_RUN; count += 1) {
    const [name, step] = oneOf(random, steps) ?? [];
    const host = fleet.choose(fleet.all);
    if (host === undefined) break;
    write?.('--', `the operator's step: ${name}, with ${host.id}`);
    await step?.(fleet, host);
    if (operator.chance(0.7)) for (const one of operator.hosts) await removeEmptyVoter(fleet, one);
    if (operator.chance(interruptProbability)) await interruptChange(fleet, triggers);
    await waitForNextStep(operator, triggers);
  }
  return fleet;
}
