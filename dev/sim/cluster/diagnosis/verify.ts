/** Verifies diagnoses by experiment. Each check returns the first discrepancy, or `null`. */
import type { Diagnosis } from '../../../../addons/admin/diagnosis/diagnosis-types.ts';
import type { Discrepancy } from '../../replica/diagnosis/verify.ts';
import { resolveAlias } from '../aliases.ts';
import type { Host } from '../machines.ts';
import type { Deployment } from './deployment.ts';
import type { Ledger } from './ledger.ts';

/** The default timeout of `cluster.apply`. */
const WRITE_MS = 10_000;
/** How long writes may pause after servers have stopped. */
const FAILOVER_MS = 30_000;

/**
 * True if a working cluster looks exactly like a stopped one from this server. That takes a voter
 * that has joined or moved without its knowledge, and no contact with the leader or a follower.
 */
export function isOutOfTouch(deployment: Deployment, asked: Host, { servers }: Diagnosis): boolean {
  const { leader, running, plan, world } = deployment;
  if (!leader?.raft) return false;
  const leadsTo = (list: readonly { id: string; address: string }[], host: Host): boolean =>
    list.some(
      ({ id, address }) =>
        id === host.id && (plan.hasProvider || resolveAlias(address) === host.address),
    );
  const following = running.filter(({ raft }) => raft?.leaderWithID().id === leader.id);
  if (following.every((host) => leadsTo(servers, host))) return false;
  const isLinked = (from: string, to: Host): boolean => !world.network.isCut(from, to.address);
  const isSeen = (host: Host): boolean =>
    deployment.hasAdmin(host) &&
    leadsTo(servers, host) &&
    [deployment.terminalFor(asked), asked.address].some((from) => isLinked(from, host));
  const { members } = leader.raft.status();
  const hasHeard = (host: Host): boolean =>
    following.includes(host) || (leadsTo(members, host) && isLinked(leader.address, host));
  return ![asked, ...running.filter(isSeen)].some(hasHeard);
}

/** Checks a diagnosis that was made between two prompt writes. */
export function checkWhileWritable({ health, findings }: Diagnosis): Discrepancy | null {
  if (health === 'DOWN') return ['down-is-accurate', 'writes succeed'];
  const advice = findings.flatMap((finding) => finding.advice);
  return advice.some((step) => typeof step !== 'string' && step.actions.includes('recover'))
    ? ['recover-needs-evidence', 'writes succeed']
    : null;
}

/** Checks a diagnosis after which no write has succeeded promptly. The outage may have just begun. */
export async function checkWhileUnwritable(
  ledger: Ledger,
  diagnosis: Diagnosis,
  askAgain: () => Promise<Diagnosis>,
): Promise<Discrepancy | null> {
  const isRefuted = async ({ health }: Diagnosis): Promise<boolean> =>
    health !== 'DOWN' && health !== 'UNKNOWN' && !(await ledger.canWrite(WRITE_MS));
  if (!(await isRefuted(diagnosis)) || !(await isRefuted(await askAgain()))) return null;
  return ['writes-work', 'no write succeeds'];
}

/** Stops as many voters as may fail, the leader first. Starts them again once writes resume. */
export async function checkFailureTolerance(
  deployment: Deployment,
  ledger: Ledger,
  { failureTolerance, servers }: Diagnosis,
): Promise<Discrepancy | null> {
  if (!failureTolerance) return null;
  const isCounted = (id: string) =>
    servers.some((row) => row.id === id && row.isVoter && row.isWorking);
  const stopped = deployment
    .shuffled(deployment.running.filter(({ id }) => isCounted(id)))
    .sort((one, other) => +other.isLeader - +one.isLeader)
    .slice(0, failureTolerance);
  const names = stopped.map(({ id }) => id).join(', ');
  deployment.note(`to test the failure tolerance, the operator stops ${names}`);
  deployment.count('failure tolerance checks');
  for (const host of stopped) deployment.stop(host, deployment.chance(0.5) ? 'kill' : 'power-loss');
  if (!(await ledger.canWrite(FAILOVER_MS))) {
    return ['failure-tolerance-is-accurate', `no write succeeded without ${names}`];
  }
  for (const host of stopped) deployment.start(host);
  return null;
}

/** Checks that every running server of a healthy cluster gets each write that is owed. */
export async function checkWrites(
  deployment: Deployment,
  ledger: Ledger,
): Promise<Discrepancy | null> {
  for (const host of deployment.running) {
    for (
      let waitedMs = 0;
      waitedMs < WRITE_MS && ledger.missingOn(host) !== null;
      waitedMs += 500
    ) {
      await deployment.wait(500);
    }
    const missing = ledger.missingOn(host);
    if (missing !== null) return ['no-write-is-lost', missing];
  }
  return null;
}
