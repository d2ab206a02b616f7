import { shownBytes, shownCount, shownDuration } from '../../internal/log/units.ts';
import type { NodeStatus } from '../../raft/node-status.ts';
import { addCommand, command, removal, replacement } from './advice.ts';
import { type ClusterView, idIn, type ServerView } from './cluster-view.ts';
import { failureFinding, knownFailureFinding, textOf } from './failure-finding.ts';
import type { Finding } from './verdict-types.ts';

/** From where on a number is a finding. A burst of writes stays below them. */
export const LIMITS = Object.freeze({
  /** `apply` is slow if it needs this for an entry, and entries wait `applyLagMs` for it. */
  applyMs: 20,
  applyLagMs: 1000,
  /** An `apply` that hangs has no recent duration. */
  applyStuckMs: 5000,
  behindEntries: 10_000,
  /** The default of `heartbeatTimeout`. */
  eventLoopDelayMs: 1000,
  /** Room for a few files of the log. */
  diskFreeBytes: 250_000_000,
  certificateMs: 14 * 86_400_000,
});

type Problem = Omit<Finding, 'id'>;

const errorOf = ({ answer }: ServerView): string => ('error' in answer ? answer.error : 'stopped');

function down(cluster: ClusterView, server: ServerView): Problem {
  const { id, follower, status } = server;
  if (status?.failure) {
    const when = `${shownDuration(Math.max(cluster.timeMs - status.failure.timeMs, 0))} ago`;
    return failureFinding({ id, directory: 'DIR', failure: status.failure, when });
  }
  const failure = follower?.failure;
  const when = `${shownDuration(follower?.silenceMs ?? 0)} ago`;
  return (
    (failure && knownFailureFinding({ id, directory: 'DIR', failure, when })) ?? {
      code: 'server-down',
      cause: `${id || server.address} is down: ${failure ? textOf(failure) : errorOf(server)}.`,
      advice: [
        `run ${command('status', 'DIR')} on its machine, with its data directory, to see why`,
        `start ${id || 'it'} again with its data; if it runs, check the network to it`,
        ...removal(cluster, server),
      ],
    }
  );
}

function refused(server: ServerView): Problem {
  const error = errorOf(server);
  const name = server.id || server.address;
  const flags = 'check --tls-ca, --tls-cert, --tls-key and --tls-server-name';
  if (!('isTLS' in server.answer && server.answer.isTLS)) {
    const cause = `${name} takes connections, but gives no status: ${error}.`;
    return {
      code: 'server-refuses',
      cause,
      advice: [`check that this is the Raft port; then ${flags}`],
    };
  }
  const advice = ['if a certificate has ended, renew it: see SECURITY.md', `otherwise ${flags}`];
  return { code: 'certificate-refused', cause: `TLS with ${name} fails: ${error}.`, advice };
}

function empty(cluster: ClusterView, server: ServerView): Problem {
  const { id, status } = server;
  const cause = `${id} runs, but its data directory is empty.`;
  // Without a leader, the finding about the cluster has the advice.
  if (cluster.leader === null) return { code: 'server-empty', cause, advice: [] };
  const advice = status?.isReplica
    ? [`wait: it joins by itself${status.waitsFor ? ` (it waits for: ${status.waitsFor})` : ''}`]
    : replacement(cluster, server);
  return { code: 'server-empty', cause, advice };
}

function otherCluster(cluster: ClusterView, server: ServerView): Problem {
  const { id, status } = server;
  const [own, other] = [cluster.clusterID, status?.clusterID ?? ''].map((one) => one.slice(0, 8));
  return {
    code: 'two-clusters',
    cause: `There are two clusters: ${id} is in ${other}, not in ${own}. Both may take writes.`,
    advice: [
      `if ${server.address} now belongs to another service, correct the address`,
      'otherwise send your clients to one cluster only, stop the servers of the other, and keep ' +
        'their data directories: they may have writes that the first one lacks',
      `then run ${command('reset', 'DIR')} for those servers, and start them` +
        (cluster.reference?.isReplica ? '' : `, and add them by ${command('members', 'add')}`),
    ],
  };
}

function stranger({ leader }: ClusterView, server: ServerView): Problem | null {
  const { id, status } = server;
  if (leader === null) return null;
  const join = status?.isReplica ? 'wait: it joins by itself' : addCommand(leader.address, server);
  const advice = [`if it was removed, stop ${id}`, `if it is new, ${join}`];
  return { code: 'not-a-member', cause: `${id} runs, but is not a member.`, advice };
}

/** Why a server does not do its part; `null` if it does. */
function absenceOf(cluster: ClusterView, server: ServerView): Problem | null {
  const { id, address, condition, follower, status } = server;
  if (condition === 'other-cluster') return otherCluster(cluster, server);
  if (!server.isMember && cluster.leader !== null) return stranger(cluster, server);
  switch (condition) {
    case 'down':
      return down(cluster, server);
    case 'refused':
      return refused(server);
    case 'empty':
      return empty(cluster, server);
    case 'starting':
      return {
        code: 'server-starting',
        cause: `${id} has its data, but has not started: ${status?.waitsFor ?? 'it reads them'}.`,
        advice: [`wait; if this lasts, read the log of ${id}`],
      };
    case 'cut-off': {
      const reason = follower?.failure ? textOf(follower.failure) : 'no answer';
      return {
        code: 'server-cut-off',
        cause: `${id} runs, but the leader does not reach it: ${reason}.`,
        advice: [`unless ${id} has just started, check the network from the leader to ${address}`],
      };
    }
    case 'other-server':
      return {
        code: 'wrong-server',
        cause: `${idIn(server.answer)} answers at ${address}, the address of ${id}.`,
        advice: [
          `if that is ${id} under a wrong name, start it with the id ${id}: it keeps its data`,
          `otherwise let ${address} lead to ${id} again: check DNS and the ports`,
        ],
      };
    default:
      return null;
  }
}

function slowApply(status: NodeStatus): Problem | null {
  const { id, applyMs, applyLagMs } = status;
  const waiting = status.commitIndex - status.finishedIndex;
  const lagMs = Math.max(applyLagMs, waiting * applyMs);
  const isSlow = applyMs >= LIMITS.applyMs && lagMs >= LIMITS.applyLagMs;
  if (waiting <= 0 || !(isSlow || applyLagMs >= LIMITS.applyStuckMs)) return null;
  const pace = isSlow ? `applies slowly (${shownDuration(applyMs)} a write), and ` : '';
  const code = status.isReplica ? 'apply() and its listeners' : 'apply()';
  return {
    code: 'apply-slow',
    cause: `${id} ${pace}is ${shownDuration(lagMs)} behind${isSlow ? '' : ' in applying writes'}.`,
    advice: [
      isSlow
        ? `make ${code} faster on ${id}, or write less; it then catches up by itself`
        : `read the log of ${id}: ${code} must return, and never wait for a write. Mend that, ` +
          `and restart ${id}`,
    ],
  };
}

function lag({ leader }: ClusterView, { id, follower, status }: ServerView): Problem | null {
  if (follower === null || !leader?.status) return null;
  const behind = leader.status.commitIndex - Math.max(follower.matchIndex, status?.lastIndex ?? 0);
  if (behind < (follower.failure === null ? LIMITS.behindEntries : 1)) return null;
  const reason = follower.failure === null ? '' : `: ${textOf(follower.failure)}`;
  return {
    code: 'server-behind',
    cause: `${id} lacks ${shownCount(behind)} of the leader's entries${reason}.`,
    advice: [`wait while the number falls; otherwise check the disk of ${id} and its network`],
  };
}

function blockedLoop({ id, eventLoopDelayMs }: NodeStatus): Problem | null {
  if (eventLoopDelayMs < LIMITS.eventLoopDelayMs) return null;
  return {
    code: 'event-loop-blocked',
    cause: `${id}'s event loop was blocked for ${shownDuration(eventLoopDelayMs)}.`,
    advice: [`give ${id} more CPU, or move long work to a worker: see docs/event-loop.md`],
  };
}

function lowDisk({ id, diskFreeBytes }: NodeStatus): Problem | null {
  if (diskFreeBytes === null || diskFreeBytes >= LIMITS.diskFreeBytes) return null;
  return {
    code: 'disk-low',
    cause: `${id} has ${shownBytes(diskFreeBytes)} of disk left, and stops when it is full.`,
    advice: [`free space on ${id}, but delete nothing in its data directory`],
  };
}

function endingCertificate(status: NodeStatus, timeMs: number): Problem | null {
  const { id, certificateEndMs: endMs } = status;
  if (endMs === null || endMs - timeMs >= LIMITS.certificateMs) return null;
  const day = new Date(Math.max(endMs, 0)).toISOString().slice(0, 10);
  const load = status.isReplica ? 'replica.setTLS()' : 'setCredentials() of its stream layer';
  return {
    code: 'certificate-ends',
    cause: `${id}'s certificate ${endMs > timeMs ? 'ends' : 'has ended'} on ${day}.`,
    advice: [`renew it; then call ${load}, or restart ${id} at a time when all others run`],
  };
}

/** What is wrong with one server. */
export function serverFindings(cluster: ClusterView, server: ServerView): Finding[] {
  const { id, status, condition } = server;
  const absence = absenceOf(cluster, server);
  const problems = [absence ?? lag(cluster, server)];
  if (status !== null && condition !== 'down' && condition !== 'other-cluster') {
    problems.push(slowApply(status), blockedLoop(status), lowDisk(status));
    problems.push(endingCertificate(status, cluster.timeMs));
  }
  return problems.flatMap((problem) => (problem === null ? [] : { ...problem, id }));
}
