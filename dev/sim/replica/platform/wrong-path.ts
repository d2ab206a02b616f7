/** A deployment starts replicas on a wrong data path, and the operator corrects it later. @module */

import { votersOf } from '../../../../raft/configuration.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { isServingRequests } from '../faults.ts';
import type { Fleet } from './fleet.ts';
import { BOOTSTRAP_EXPECT } from './procedures.ts';
import { type Host, storedClusterID } from './service.ts';

/** How long a rollout waits for a replica. */
const ROLLOUT_WAITS_MS = [2000, 15_000] as const;
/** Long enough for gossip to declare a replica dead, and for the leader to remove it. */
const SLOW_RESTART_MS = 20_000;
const REBOOTS = ['quick', 'slow', 'overlapping'] as const;
const JOIN_WAIT_MS = 10_000;
const MAX_CORRECTION_DELAY_MS = 4000;

/** True if no machine may be admitted on an empty directory, because each is a voter. */
function mustRefuseAll({ all }: Fleet): boolean {
  const ids = (servers: readonly { id: string }[]) => `${servers.map(({ id }) => id).sort()}`;
  return all.every((host) => {
    if (host.raft === null || !isServingRequests(host)) return false;
    return ids(votersOf(host.raft.getConfiguration().configuration())) === ids(all);
  });
}

/** Restarts a machine on another directory, which is simulated as a second host. */
function switchDirectory(fleet: Fleet, from: Host, to: Host): void {
  fleet.stop(from);
  fleet.stopped.delete(from);
  to.address = from.address;
  fleet.revive(to);
}

/** Starts one more voter without raising `expect`. */
export async function addSurplusVoter({ operator }: Fleet, template: Host): Promise<void> {
  const { service, count, until } = operator.site;
  const host = operator.add(operator.newID(), service.manifestOf(template));
  if (await until(() => isServingRequests(host), JOIN_WAIT_MS)) count('surplus voters');
}

/** How a deployment restarts machines. */
interface Rollout {
  readonly hosts: readonly Host[];
  /** Overlapping reboots are also slow, and each machine goes down before the previous is back. */
  readonly reboots: (typeof REBOOTS)[number];
  /** How long to wait for each replica to become ready. */
  readonly waitMs: number;
}

/** Restarts machines on empty directories, and later on their original ones. */
export async function rollOutWrongPath(
  fleet: Fleet,
  { hosts, reboots, waitMs }: Rollout,
): Promise<void> {
  const { operator } = fleet;
  const { service, until, count } = operator.site;
  const wasProtected = mustRefuseAll(fleet);
  const moves: (readonly [right: Host, wrong: Host])[] = [];
  for (const [position, right] of hosts.entries()) {
    fleet.stop(right);
    if (reboots !== 'quick') await until(() => false, SLOW_RESTART_MS);
    if (reboots === 'overlapping') await overlapReboots(fleet, hosts[position + 1]);
    const wrong = operator.provision(right.id, service.manifestOf(right));
    switchDirectory(fleet, right, wrong);
    moves.push([right, wrong]);
    if (waitMs > 0) await until(() => isServingRequests(wrong), waitMs);
  }
  await operator.pause(MAX_CORRECTION_DELAY_MS);
  const isRolling = operator.chance(0.3);
  for (const [right, wrong] of operator.shuffled(moves)) {
    // The runbook forbids starting the original directory of a member that has rejoined.
    if (!wasProtected && storedClusterID(wrong) !== '') {
      count('wrong paths kept after a rejoin');
      continue;
    }
    right.world.write?.(right.id, 'returns to the right path');
    switchDirectory(fleet, wrong, right);
    if (isRolling) await until(() => isServingRequests(right), MAX_CORRECTION_DELAY_MS);
  }
}

/** While a machine is down, reboots another with its data, and then stops `next`. */
async function overlapReboots(fleet: Fleet, next: Host | undefined): Promise<void> {
  const { hosts, site } = fleet.operator;
  // The leader regards the newest voter as the replacement of an unresponsive one.
  const other = hosts.at(-1);
  if (other === undefined) return;
  site.count('overlapping reboots');
  fleet.start(other);
  await site.until(() => isServingRequests(other), JOIN_WAIT_MS);
  if (next !== undefined) fleet.stop(next);
}

/** Moves one replica or all of them to an empty directory and back, at once or one at a time. */
export async function useWrongPath(fleet: Fleet, chosen: Host): Promise<void> {
  const { operator } = fleet;
  const { service, until, count, usesGossip } = operator.site;
  // A fleet that sets `removal.minVoters` must never start an ID on a second directory.
  if (service.minVoters !== null) return;
  const scope = oneOf(operator.random, ['one', 'rolling', 'rolling', 'all']);
  const waitMs = oneOf(operator.random, ROLLOUT_WAITS_MS);
  // Most deployments begin on a healthy cluster, which other random steps rarely leave behind.
  if (operator.chance(0.7)) {
    for (const host of [...fleet.stopped]) fleet.start(host);
    await until(() => fleet.all.every(isServingRequests), waitMs);
  }
  if (usesGossip && fleet.all.length === BOOTSTRAP_EXPECT && operator.chance(0.7))
    await addSurplusVoter(fleet, chosen);
  const mayBeSlow = usesGossip && scope !== 'all';
  count(`wrong paths (${scope})`);
  await rollOutWrongPath(fleet, {
    hosts: scope === 'one' ? [chosen] : operator.shuffled(fleet.all),
    reboots: mayBeSlow ? oneOf(operator.random, REBOOTS) : 'quick',
    waitMs: scope === 'all' ? 0 : waitMs,
  });
}
