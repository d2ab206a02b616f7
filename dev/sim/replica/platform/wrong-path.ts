/** A deployment starts replicas on a wrong data path, and the operator corrects it later. @module */

import { votersOf } from '../../../../raft/configuration.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { isServingRequests } from '../faults.ts';
import type { Fleet } from './fleet.ts';
import { type Host, storedClusterID } from './service.ts';

/** How long a rollout waits for a replica. */
const ROLLOUT_WAITS_MS = [2000, 15_000] as const;
/** Long enough for gossip to declare a replica dead, and for the leader to remove it. */
const SLOW_RESTART_MS = 20_000;
const MAX_CORRECTION_DELAY_MS = 4000;

/**
 * True if no machine may be admitted on an empty directory: each is a voter, and there are no
 * surplus voters for the leader to remove automatically.
 */
function mustRefuseAll({ all, operator }: Fleet): boolean {
  const ids = (servers: readonly { id: string }[]) => `${servers.map(({ id }) => id).sort()}`;
  return all.every((host) => {
    const manifest = operator.site.service.manifestOf(host);
    if ('expect' in manifest && all.length > Math.max(3, manifest.expect)) return false;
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

/** Moves one replica or all of them to an empty directory and back, at once or one at a time. */
export async function useWrongPath(fleet: Fleet, chosen: Host): Promise<void> {
  const { operator } = fleet;
  const { service, until, count, usesGossip } = operator.site;
  const scope = oneOf(operator.random, ['one', 'rolling', 'rolling', 'all']);
  const waitMs = oneOf(operator.random, ROLLOUT_WAITS_MS);
  // Most deployments begin on a healthy cluster, which other random steps rarely leave behind.
  if (operator.chance(0.7)) {
    for (const host of [...fleet.stopped]) fleet.start(host);
    await until(() => fleet.all.every(isServingRequests), waitMs);
  }
  const wasProtected = mustRefuseAll(fleet);
  const isSlow = usesGossip && scope !== 'all' && operator.chance(0.5);
  const moves: (readonly [right: Host, wrong: Host])[] = [];
  count(`wrong paths (${scope})`);
  for (const right of scope === 'one' ? [chosen] : operator.shuffled(fleet.all)) {
    fleet.stop(right);
    if (isSlow) await until(() => false, SLOW_RESTART_MS);
    const wrong = operator.provision(right.id, service.manifestOf(right));
    switchDirectory(fleet, right, wrong);
    moves.push([right, wrong]);
    if (scope !== 'all') await until(() => isServingRequests(wrong), waitMs);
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
