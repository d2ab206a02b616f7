import { clusterFindings } from './cluster-findings.ts';
import { type ClusterView, type Condition, type ServerView, viewOf } from './cluster-view.ts';
import { serverFindings } from './server-findings.ts';
import { summaryOf, toleranceOf } from './summary.ts';
import type { Survey } from './survey.ts';
import type { Health, ServerRow, Verdict } from './verdict-types.ts';

const BAD_ROLES: Partial<Record<Condition, string>> = {
  down: 'DOWN',
  refused: 'REFUSED',
  'cut-off': 'CUT OFF',
  empty: 'EMPTY',
  starting: 'STARTING',
  'other-server': 'WRONG ID',
  'other-cluster': 'FOREIGN',
};

function roleOf({ leader, reference }: ClusterView, server: ServerView): string {
  const bad = BAD_ROLES[server.condition];
  if (bad !== undefined) return bad;
  if (reference === null) return '?';
  if (server === leader) return 'leader';
  if (!server.isMember) return 'OUTSIDE';
  if (leader === null) return 'WAITING';
  if (server.status?.role === 'Leader') return 'DEPOSED';
  return server.isVoter ? 'follower' : 'nonvoter';
}

function rowOf(cluster: ClusterView, server: ServerView): ServerRow {
  const { id, address, isVoter, isWorking, answer, follower, condition } = server;
  // The entries of another cluster cannot be compared with ours.
  const status = condition === 'other-cluster' ? null : server.status;
  const probed = answer.kind === 'raft' && condition !== 'other-server' ? answer.lastIndex : null;
  return {
    id,
    address,
    role: roleOf(cluster, server),
    isVoter,
    isWorking,
    isRaftOnly: answer.kind === 'raft',
    // A leader has 0 for a follower that has never answered it.
    lastIndex: status?.lastIndex ?? probed ?? (follower?.matchIndex || null),
    finishedIndex: status?.finishedIndex ?? null,
    silenceMs: follower?.silenceMs ?? null,
    eventLoopDelayMs: status?.eventLoopDelayMs ?? null,
    diskFreeBytes: status?.diskFreeBytes ?? null,
    certificateEndMs: status?.certificateEndMs ?? null,
  };
}

/** The default timeout of a replica's `apply`. */
const CALLER_TIMEOUT_MS = 10_000;

/** A caller waits for the state machine of its replica, or of the leader of plain nodes. */
function doWritesHang({ leader, servers }: ClusterView): boolean {
  const isStuck = ({ status }: ServerView): boolean =>
    status !== null &&
    status.finishedIndex < status.commitIndex &&
    status.applyLagMs >= CALLER_TIMEOUT_MS;
  if (leader === null || !isStuck(leader)) return false;
  return !leader.status?.isReplica || servers.filter(({ isWorking }) => isWorking).every(isStuck);
}

function headlineOf(cluster: ClusterView, hasFindings: boolean): [Health, string] {
  const { reference, counts, leader } = cluster;
  if (reference === null) return ['UNKNOWN', 'It is not known whether writes work.'];
  if (counts.voters === 0) return ['DOWN', 'Writes are refused here: no members are known.'];
  if (leader === null) return ['DOWN', summaryOf(counts)];
  if (leader.status?.isClosed) return ['DOWN', 'Writes are refused: the cluster is closed.'];
  if (doWritesHang(cluster)) return ['DOWN', 'Writes hang: they are stored, but not applied.'];
  return [hasFindings ? 'AT RISK' : 'HEALTHY', summaryOf(counts)];
}

/** Says whether a cluster takes writes, what is wrong, and what to do. */
export function verdictOf(survey: Survey): Verdict {
  const cluster = viewOf(survey);
  const { reference, leader, counts, servers } = cluster;
  const missingFirst = servers.toSorted((one, other) => +one.isWorking - +other.isWorking);
  const findings = [
    ...missingFirst.flatMap((server) => serverFindings(cluster, server)),
    ...clusterFindings(cluster),
  ];
  const [health, summary] = headlineOf(cluster, findings.length > 0);
  return {
    health,
    summary,
    timeMs: survey.timeMs,
    clusterID: cluster.clusterID,
    clusterName: reference?.clusterName ?? '',
    leader: leader?.id ?? '',
    term: reference?.term ?? 0,
    commitIndex: reference?.commitIndex ?? 0,
    configurationIndex: reference?.configurationIndex ?? 0,
    commitLatencyMs: leader?.status?.commitLatencyMs ?? null,
    failureTolerance: counts.voters === 0 ? null : Math.max(toleranceOf(counts), 0),
    servers: servers.map((server) => rowOf(cluster, server)),
    findings,
  };
}
