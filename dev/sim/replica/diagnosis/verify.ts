/**
 * Verifies a diagnosis by experiment. Each check returns the first discrepancy, or `null`. @module
 */
import type { Diagnosis } from '../../../../addons/admin/diagnosis/diagnosis-types.ts';
import type { ReplicaOperator } from '../platform/operator.ts';
import { type Host, storedClusterID } from '../platform/service.ts';
import type { Deployment } from './faults.ts';

/** The default timeout of a replica's `apply`. */
const WRITE_MS = 10_000;
/** A write faster than this cannot have waited for an election or a timeout. */
const PROMPT_MS = 500;
/** After losing voters, a write must succeed within this many attempts. */
const ATTEMPTS_AFTER_LOSS = 4;
/** More than fits into a packet. */
const LARGE_BYTES = 3000;

/** A violated rule and its details. */
export type Discrepancy = readonly [rule: string, message: string];

const namesOf = (hosts: readonly Host[]): string => hosts.map(({ id }) => id).join(', ');

/** Writes through all these replicas concurrently. Returns those that acknowledged. */
export async function tryWrites(
  { site }: ReplicaOperator,
  hosts: readonly Host[],
  isLarge: boolean,
  timeoutMs = WRITE_MS,
): Promise<Host[]> {
  const ended = new Map<Host, boolean>();
  for (const host of hosts) {
    const suffix = ` on ${host.id}`.padEnd(isLarge ? LARGE_BYTES : 0);
    site.monitor.write(host, suffix, timeoutMs, (isDone) => ended.set(host, isDone));
  }
  await site.until(() => ended.size === hosts.length, timeoutMs);
  return hosts.filter((host) => ended.get(host));
}

/** Checks that the diagnosis describes the queried server's cluster, if that server responded. */
export function checkClusterIdentity(
  deployment: Deployment,
  diagnosis: Diagnosis,
  asked: Host,
): Discrepancy | null {
  const { clusterName, clusterID, servers, findings } = diagnosis;
  if (findings.some(({ code }) => code === 'no-response')) return null;
  const isOurs =
    clusterName === deployment.operator.site.service.name &&
    ['', clusterID].includes(storedClusterID(asked)) &&
    servers.every(({ id }) => deployment.ids.includes(id));
  return isOurs
    ? null
    : ['diagnoses-queried-cluster', `${asked.id} belongs to a different cluster`];
}

/** Checks the claims about write availability: HEALTHY, DOWN, and which replicas are serving. */
export async function checkWriteAvailability(
  deployment: Deployment,
  diagnosis: Diagnosis,
): Promise<Discrepancy | null> {
  const { operator, ids } = deployment;
  const { health, servers } = diagnosis;
  const advice = diagnosis.findings.flatMap((finding) => finding.advice);
  const advisesRecovery = advice.some(
    (step) => typeof step !== 'string' && step.actions.includes('recover'),
  );
  if (health !== 'DOWN' && advisesRecovery) {
    return ['recover-needs-evidence', 'no outage is confirmed'];
  }
  if (health === 'UNKNOWN') return null;
  const isLarge = operator.chance(0.5);
  if (health === 'DOWN') {
    const done = await tryWrites(operator, operator.hosts, isLarge, PROMPT_MS);
    return done.length === 0
      ? null
      : ['down-is-accurate', `a write on ${namesOf(done)} succeeded immediately`];
  }
  const done = await tryWrites(operator, operator.hosts, isLarge);
  if (done.length === 0) return ['writes-work', 'no replica accepted a write'];
  const serving =
    health === 'HEALTHY' ? ids : servers.flatMap((row) => (row.isServing ? row.id : []));
  const idle = serving.filter((id) => !done.some((host) => host.id === id));
  return idle.length === 0 ? null : ['replicas-serve', `a write on ${idle.join(', ')} fails`];
}

/**
 * Checks that writes succeed with `failureTolerance` voters stopped, often including the leader.
 */
export async function checkFailureTolerance(
  deployment: Deployment,
  diagnosis: Diagnosis,
): Promise<Discrepancy | null> {
  const { operator } = deployment;
  const { failureTolerance, servers, leader } = diagnosis;
  if (!failureTolerance) return null;
  const first = operator.chance(0.5) ? leader : '';
  const lost = operator
    .shuffled(
      operator.hosts.filter(({ id }) => servers.some((row) => row.id === id && row.isWorking)),
    )
    .sort((one, other) => +(other.id === first) - +(one.id === first))
    .slice(0, failureTolerance);
  for (const { id } of lost) deployment.stop(id, operator.chance(0.5));
  operator.site.count('failure tolerance checks');
  const isLarge = operator.chance(0.5);
  for (let attempt = 0; attempt < ATTEMPTS_AFTER_LOSS; attempt += 1) {
    if ((await tryWrites(operator, operator.hosts, isLarge)).length === 0) continue;
    for (const { id } of lost) deployment.start(id);
    return null;
  }
  return ['failure-tolerance-is-accurate', `no write succeeded without ${namesOf(lost)}`];
}
