import { type Server, type ServerID, ServerSuffrage } from '../../../index.ts';
import { cliCommand } from '../../../internal/shell-command.ts';
import type { AdminStatus } from '../../admin/admin-status.ts';
import {
  isNewIn,
  type QueriedServer,
  type StatusResponses,
  statusesOf,
} from '../../admin/diagnosis/status-responses.ts';
import { isSoughtCluster } from '../../admin/reported-ids.ts';
import { failureTolerance } from '../../autopilot/failure-tolerance.ts';
import { Exit, Failure, refusal } from '../terminal/exit.ts';

/** A follower counts as running if it responded to the leader within this time. */
const RECENT_CONTACT_MS = 1000;
const RUNNING_ROLES = ['Leader', 'Follower', 'Candidate'];
const ONLY_RAFT = 'is a Go server, or lacks serveAdmin()';

/** The state of a cluster with a leader, as previewed before a change. */
export interface View {
  readonly leader: AdminStatus;
  /** Members that respond to the CLI or to the leader, except for those in `catchingUp`. */
  readonly running: ReadonlySet<ServerID>;
  /** Voters that respond, but cannot be counted on yet: they started empty, or load a snapshot. */
  readonly catchingUp: ReadonlySet<ServerID>;
  /** Running members that report no status, and so could not serve admin requests as leader. */
  readonly withoutAdmin: ReadonlySet<ServerID>;
}

/** Returns a surveyed server's status. Throws if it reported none. */
export function statusOf({ id, address, response }: QueriedServer): AdminStatus {
  if (response.kind === 'status') return response.status;
  if (response.kind !== 'raft') {
    throw new Failure(Exit.CannotRun, `could not query ${id || address}: ${response.error}`);
  }
  throw refusal(`${id || address} ${ONLY_RAFT}`, 'pass the address of a quorate server');
}

/** Returns the status of the server given on the command line. */
export function contactOf({ servers }: StatusResponses, address: string): AdminStatus {
  const asked = servers.find((server) => server.address === address) ?? servers[0];
  if (asked === undefined) throw new Failure(Exit.CannotRun, `could not query ${address}`);
  return statusOf(asked);
}

/** Returns the self-declared leader of this cluster with the highest term. */
export function leaderOf(survey: StatusResponses, clusterID: string): AdminStatus | undefined {
  return statusesOf(survey)
    .filter((status) => status.role === 'Leader' && isSoughtCluster(clusterID, status.clusterID))
    .sort((a, b) => b.term - a.term)[0];
}

/** Throws if the leader has no admin API. `instead` is the alternative to suggest. */
export function assertLeaderHasAdminAPI(
  { servers }: StatusResponses,
  leader: ServerID,
  instead: string,
): void {
  if (!servers.some(({ id, response }) => id !== '' && id === leader && response.kind === 'raft'))
    return;
  const advice = `${instead}, or transfer leadership to a quorate server`;
  throw refusal(`the leader ${leader} ${ONLY_RAFT}, so it cannot serve this request`, advice);
}

function noLeaderError(survey: StatusResponses, address: string, contact: AdminStatus): Failure {
  const named = survey.servers.find(({ id }) => id !== '' && id === contact.leader);
  const advice =
    contact.members.length === 0
      ? `${contact.id} is empty and knows no other servers, so use the address of a member`
      : cliCommand('status', address);
  if (named === undefined || !('error' in named.response)) {
    return refusal('no leader was found, and only a leader can do this', advice, Exit.NoWrites);
  }
  const reason = `the leader ${named.id} is not responding: ${named.response.error}`;
  return refusal(reason, advice, Exit.CannotRun);
}

/** A copy lists its original's members, so a change made through it would reach the original. */
function assertIsNoCopy(survey: StatusResponses, contact: AdminStatus, leader: AdminStatus): void {
  const listed = leader.members.find(({ id }) => id === contact.id)?.address;
  const isOriginal = ({ id, address, hasData }: AdminStatus): boolean =>
    hasData && id === contact.id && address === listed && address !== contact.address;
  if (!statusesOf(survey).some(isOriginal)) return;
  throw refusal(
    `${contact.id} also runs at ${listed}, so the server at ${contact.address} is a copy`,
    `stop the copy; to change the original cluster, pass ${leader.address}`,
  );
}

/** Builds the view from the server at `address`. Throws if no leader can accept changes. */
export function viewOf(survey: StatusResponses, address: string): View {
  const contact = contactOf(survey, address);
  const leader = leaderOf(survey, contact.clusterID);
  if (leader === undefined) {
    assertLeaderHasAdminAPI(
      survey,
      contact.leader,
      `make the change from ${contact.leader}'s application code`,
    );
    throw noLeaderError(survey, address, contact);
  }
  assertIsNoCopy(survey, contact, leader);
  const responding = survey.servers.filter(({ id, response }) => {
    if (response.kind !== 'status') return response.kind === 'raft';
    const { status } = response;
    const isMember = status.id === id && status.clusterID === leader.clusterID;
    return isMember && RUNNING_ROLES.includes(status.role);
  });
  const recentlyContacted = leader.followers.filter(
    ({ failure, sinceLastContactMs }) => failure === null && sinceLastContactMs < RECENT_CONTACT_MS,
  );
  const running = new Set([leader, ...responding, ...recentlyContacted].map(({ id }) => id));
  const marked = survey.servers.flatMap(({ id, response }) => (isNewIn(response) ? [id] : []));
  const loading = statusesOf(survey).flatMap(({ id, isLoadingSnapshot }) =>
    isLoadingSnapshot ? [id] : [],
  );
  const voters = leader.members.filter(isVoter).map(({ id }) => id);
  const catchingUp = new Set(
    [...leader.emptiedVoters, ...marked, ...loading].filter(
      (id) => voters.includes(id) && running.has(id),
    ),
  );
  for (const id of catchingUp) running.delete(id);
  const withoutAdmin = new Set(running);
  for (const { id } of statusesOf(survey)) withoutAdmin.delete(id);
  return { leader, running, catchingUp, withoutAdmin };
}

/** Returns the member with this ID. Throws if there is none. */
export function memberOf(members: readonly Server[], id: ServerID): Server {
  const member = members.find((server) => server.id === id);
  if (member !== undefined) return member;
  const names = members.map((server) => server.id).join(', ');
  throw refusal(`expected one of the members ${names}, got ${id}`);
}

/** True if the member counts toward quorum. */
export function isVoter({ suffrage }: Server): boolean {
  return suffrage === ServerSuffrage.Voter;
}

/** Returns how many more voters may fail; negative if quorum is already lost. */
export function toleranceOf(members: readonly Server[], running: View['running']): number {
  const voters = members.filter(isVoter);
  return failureTolerance(voters.length, voters.filter(({ id }) => running.has(id)).length);
}

/** Formats a failure tolerance as a clause. */
export function formatTolerance(tolerance: number): string {
  if (tolerance <= 0) return 'writes stop if one more voter fails';
  return `${tolerance} ${tolerance === 1 ? 'voter' : 'voters'} may fail`;
}
