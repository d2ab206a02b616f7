import {
  type FollowerStatus,
  type LeaderInfo,
  type Server,
  type ServerAddress,
  type ServerID,
  ServerSuffrage,
} from '../../../index.ts';
import type { AdminStatus, RollCallStatus } from '../admin-status.ts';
import { isDisklessWorker } from '../diskless-workers.ts';
import { WAITING } from '../empty-status.ts';
import { surveyedClusterID } from '../reported-ids.ts';
import {
  type ClusterIdentity,
  isForeign,
  mayBeStarting,
  ownStatusIn,
  type QueriedServer,
  type StatusResponse,
  type StatusResponses,
  statusesOf,
  stillEmptied,
} from './status-responses.ts';
import { type Counts, toleranceOf } from './summary.ts';

/** A follower counts as partitioned after this long without contact, if there is also an error. */
const CONTACT_TIMEOUT_MS = 3000;

const NOT_QUERIED: StatusResponse = {
  kind: 'unreachable',
  error: 'not queried',
  isPortClosed: false,
};

/** A server's condition, derived from the status responses. */
export type Condition =
  | 'running'
  /** Running, but does not serve the admin API. */
  | 'raft-only'
  /** Its port is closed, or it reports that it has shut down. */
  | 'down'
  /** A timeout, or a DNS or routing failure. The server may be running. */
  | 'unreachable'
  /** Its port is open, but the TLS handshake or the status request failed. */
  | 'rejected'
  /** Running, but the leader cannot reach it. */
  | 'partitioned'
  | 'empty'
  /** A voter that has lost its data, and does not count until a leader has readmitted it. */
  | 'emptied'
  /** A replica with data whose node has not started. */
  | 'starting'
  /** A server with a different ID responds at its address. */
  | 'id-mismatch'
  /** It has the expected server ID and cluster name, but a different cluster ID. */
  | 'cluster-mismatch'
  /** A server from an unrelated cluster responds at its address. */
  | 'address-taken';

/** One server, as it and the leader see it. */
export interface ServerView extends Pick<QueriedServer, 'id' | 'address' | 'response'> {
  readonly isMember: boolean;
  readonly isVoter: boolean;
  readonly condition: Condition;
  /** True if it is running with its data and, as a voter, would count toward the quorum. */
  readonly isWorking: boolean;
  /** It holds committed entries that the leader lacks, and therefore rejects the leader's log. */
  readonly hasDiverged: boolean;
  /** Its own status; `null` if it returned none or is not the expected server. */
  readonly status: AdminStatus | null;
  /** The leader's replication status for it. */
  readonly follower: FollowerStatus | null;
}

/** A roll call that has not led to a leader yet. */
export interface RollCallView extends RollCallStatus {
  /** The server that reports it. */
  readonly reporter: AdminStatus;
}

/** The cluster state, reconciled from all status responses. */
export interface ClusterView {
  readonly timeMs: number;
  readonly clusterID: string;
  /** The authoritative status: the leader's, or else the one with the newest log. */
  readonly reference: AdminStatus | null;
  /** `null` unless a majority can follow it. */
  readonly leader: ServerView | null;
  readonly servers: readonly ServerView[];
  readonly counts: Counts;
  /** The most complete one; `null` if a server claims to lead. */
  readonly rollCall: RollCallView | null;
  /** The servers that may have a newer log, and that were not reached. Empty if there is a leader. */
  readonly unlisted: readonly LeaderInfo[];
}

const statusIn = (response: StatusResponse): AdminStatus | null =>
  response.kind === 'status' ? response.status : null;

/** Returns the server ID in a response; empty if there is none. */
export const idIn = (response: StatusResponse): ServerID =>
  response.kind === 'raft' ? response.id : (statusIn(response)?.id ?? '');

/** Returns the servers' IDs. */
export const idsOf = (servers: readonly LeaderInfo[]): ServerID[] => servers.map(({ id }) => id);

/** Lists the servers' IDs for a message. */
export const namesOf = (servers: readonly LeaderInfo[]): string => idsOf(servers).join(', ');

/** Returns the members running in another cluster with the same name, as after a recovery. */
export const splitBrainMembers = ({ servers }: ClusterView): ServerView[] =>
  servers.filter(({ condition }) => condition === 'cluster-mismatch');

/** True if nothing is known about the server's own state: it may be running normally. */
export const isUnobserved = ({ condition }: ServerView): boolean =>
  ['unreachable', 'rejected', 'id-mismatch', 'address-taken'].includes(condition);

/** False if there is evidence that the server neither leads nor follows a leader of this cluster. */
function mayHaveLeader({ condition, status }: ServerView): boolean {
  if (['down', 'cluster-mismatch', 'emptied'].includes(condition)) return false;
  return status === null ? condition !== 'empty' : status.leader !== '';
}

/**
 * True if a voter that seems to be down may lead from a new address: another server has moved, and
 * a voter cannot say whom it follows.
 */
function mayHideMovedLeader({ servers, reference }: ClusterView): boolean {
  const hasMoved = ({ id, status }: ServerView): boolean =>
    status !== null &&
    reference?.members.some((one) => one.id === id && one.address !== status.address) === true;
  return (
    servers.some(hasMoved) &&
    servers.some(({ isVoter, condition }) => isVoter && condition === 'raft-only')
  );
}

/** True if so many voters are stopped, empty or leaderless that the rest are not a quorum. */
export function isQuorumRuledOut(cluster: ClusterView): boolean {
  const { servers, counts, reference, unlisted } = cluster;
  // The voters may have changed.
  if (unlisted.length > 0) return false;
  // An empty server that knows no other voter cannot speak for the cluster it is meant to join.
  if (!reference?.hasData && counts.voters <= 1) return false;
  const mayHaveMoved = mayHideMovedLeader(cluster);
  const possible = servers.filter(
    (one) => one.isVoter && (mayHaveLeader(one) || (mayHaveMoved && one.condition === 'down')),
  );
  return toleranceOf({ voters: counts.voters, working: possible.length }) < 0;
}

/** Sorts the newest log first. */
export const byNewestLog = (one: AdminStatus, other: AdminStatus): number =>
  other.lastTerm - one.lastTerm || other.lastIndex - one.lastIndex;

/**
 * Returns the highest-term leadership claim. A follower may vouch for a leader that returns no
 * status.
 */
function leaderClaim(
  survey: StatusResponses,
  statuses: readonly AdminStatus[],
): AdminStatus | undefined {
  const runsWithoutStatus = (leader: ServerID): boolean =>
    leader !== '' &&
    survey.servers.some(
      ({ id, response }) =>
        (idIn(response) || id) === leader &&
        (response.kind === 'raft' || response.kind === 'rejected'),
    );
  return statuses
    .filter(({ role, leader }) => role === 'Leader' || runsWithoutStatus(leader))
    .toSorted((one, other) => other.term - one.term)[0];
}

/** Returns the empty servers whose ID is in use by a server with data at another address. */
export function emptyDuplicates(survey: StatusResponses): QueriedServer[] {
  const withData = statusesOf(survey).filter(({ hasData }) => hasData);
  return survey.servers.filter(({ id, response }) => {
    const status = statusIn(response);
    if (status === null || status.hasData || status.id !== id) return false;
    return withData.some((one) => one.id === id && one.address !== status.address);
  });
}

/** A server may be queried twice: at the operator's address for it, and at its configured one. */
function findQueryResult(survey: StatusResponses, member: Server): QueriedServer | undefined {
  const duplicates = emptyDuplicates(survey);
  const servers = survey.servers.filter((one) => !duplicates.includes(one));
  return (
    servers.find(
      ({ id, response }) => [member.id, ''].includes(id) && idIn(response) === member.id,
    ) ??
    // An outdated server may also list it at a former address, whose closed port says nothing.
    servers.find(({ id, address }) => id === member.id && address === member.address) ??
    servers.find(({ id }) => id === member.id) ??
    servers.find(({ address }) => address === member.address)
  );
}

/** Returns the response of a member that runs at another's address, and so is not down. */
function responseElsewhere(
  { identity, servers }: StatusResponses,
  id: ServerID,
): StatusResponse | null {
  const found = servers.find(
    ({ response }) =>
      idIn(response) === id &&
      (response.kind !== 'status' ||
        (response.status.hasData && !isForeign(identity, response.status))),
  );
  if (found === undefined) return null;
  if (ownStatusIn(identity, found) !== null) return found.response;
  // Without a cluster ID, it may be a namesake from another cluster.
  const error = `a server with its ID responds at ${found.address} instead`;
  return { kind: 'unreachable', error, isPortClosed: false };
}

/** Returns the roll call that has found the most voters, since each server has its own seeds. */
function rollCallOf(
  statuses: readonly AdminStatus[],
  emptied: readonly ServerID[],
): RollCallView | null {
  const all = statuses.flatMap((reporter) =>
    reporter.rollCall ? { ...reporter.rollCall, reporter } : [],
  );
  const [best] = all.toSorted((one, other) => one.missing.length - other.missing.length);
  if (best === undefined) return null;
  // The reporter may not know that it, or a voter that it has found, has lost its data.
  const voters = best.reporter.members.filter(({ suffrage }) => suffrage === ServerSuffrage.Voter);
  const intact = voters.filter(({ id }) => !best.missing.includes(id) && !emptied.includes(id));
  const isEnough = toleranceOf({ voters: voters.length, working: intact.length }) >= 0;
  return { ...best, hasMajority: best.hasMajority && isEnough };
}

/** Returns a member's current address and response. A roll call overrides the listed address. */
function locate(survey: StatusResponses, member: Server, rollCall: RollCallView | null) {
  const { id } = member;
  const { address } = rollCall?.found.find((one) => one.id === id) ?? member;
  if (address !== member.address) {
    const isThere = ({ response }: QueriedServer) =>
      idIn(response) === id && statusIn(response)?.address === address;
    const queried =
      survey.servers.find(isThere) ?? survey.servers.find((one) => one.address === address);
    const response = queried?.response ?? NOT_QUERIED;
    // It may have moved again since the roll call.
    const isClosed = response.kind === 'unreachable' && response.isPortClosed;
    if (!isClosed || responseElsewhere(survey, id) === null) return { id, address, response };
  }
  const listed = findQueryResult(survey, member)?.response ?? NOT_QUERIED;
  const response = (listed.kind === 'unreachable' && responseElsewhere(survey, id)) || listed;
  const successor = rollCall?.found.find((one) => one.id !== id && one.id === idIn(response));
  if (successor?.address !== member.address) return { id, address: member.address, response };
  // That is not this member under a wrong ID, and says no more about it than a closed port.
  const error = `${successor.id} has moved to its address`;
  const closed = { kind: 'unreachable', error, isPortClosed: true } as const;
  return { id, address: member.address, response: closed };
}

function conditionOf(
  id: ServerID,
  response: StatusResponse,
  identity: ClusterIdentity,
  isPartitioned: boolean,
): Condition {
  if (response.kind === 'unreachable') return response.isPortClosed ? 'down' : 'unreachable';
  if (response.kind === 'rejected') return 'rejected';
  if (response.kind === 'status' && isForeign(identity, response.status)) {
    const isSplitBrain =
      response.status.id === id && response.status.clusterName === identity.clusterName;
    return isSplitBrain ? 'cluster-mismatch' : 'address-taken';
  }
  if (![id, ''].includes(idIn(response))) return 'id-mismatch';
  if (response.kind === 'raft') {
    if (response.lastIndex === 0) return 'empty';
    return isPartitioned ? 'partitioned' : 'raft-only';
  }
  const { status } = response;
  if (status.role === 'Shutdown') return 'down';
  if (!status.hasData) return 'empty';
  if (status.role === WAITING) return 'starting';
  // A server cannot respond to a new leader until it has stored that leader's term.
  const isBlocked = status.diskStall !== null || status.isLoadingSnapshot;
  return isPartitioned && !isBlocked ? 'partitioned' : 'running';
}

/** Returns the voters that do not count. Without a leader, each candidate reports those it asked. */
function emptiedVoters(
  statuses: readonly AdminStatus[],
  claim: AdminStatus | undefined,
): ServerID[] {
  if (claim === undefined) return stillEmptied(statuses);
  return statuses.flatMap((status) =>
    status.emptiedVoters.filter((id) => status === claim || id === status.id),
  );
}

function hasDiverged(
  status: AdminStatus,
  leader: ServerID,
  follower: FollowerStatus | null,
): boolean {
  // A rejection is still reported for a while after replication has resumed.
  if (follower?.failure === null && follower.matchIndex >= status.commitIndex) return false;
  return status.rejectedPeers.some(
    ({ id, reason }) => reason === 'committed-conflict' && id === leader,
  );
}

function serverView(
  { id, address, response }: Pick<QueriedServer, 'id' | 'address' | 'response'>,
  identity: ClusterIdentity,
  reference: AdminStatus | null,
  emptied: readonly ServerID[],
): ServerView {
  const member = reference?.members.find((one) => one.id === id);
  const follower = reference?.followers.find((one) => one.id === id) ?? null;
  const isPartitioned =
    follower !== null &&
    follower.sinceLastContactMs >= CONTACT_TIMEOUT_MS &&
    (follower.failure !== null || statusIn(response)?.leader === '');
  const found = conditionOf(id, response, identity, isPartitioned);
  const isRunning = ['running', 'raft-only', 'empty', 'rejected'].includes(found);
  const condition = isRunning && emptied.includes(id) ? 'emptied' : found;
  // A server that rejects the CLI's connection may still be connected to its peers. One that is
  // starting holds the leader's requests too, which fail only when they time out.
  const hasLeaderContact =
    reference?.leader === id || (follower?.failure === null && !mayBeStarting(response));
  const isWrongServer = ['id-mismatch', 'address-taken', 'cluster-mismatch'].includes(condition);
  const status = isWrongServer ? null : statusIn(response);
  return {
    id,
    address,
    response,
    isMember: member !== undefined,
    isVoter: member?.suffrage === ServerSuffrage.Voter,
    condition,
    isWorking:
      condition === 'rejected' ? hasLeaderContact : ['running', 'raft-only'].includes(condition),
    hasDiverged: status !== null && hasDiverged(status, reference?.leader ?? '', follower),
    status,
    follower,
  };
}

/** Lists the members, followed by any non-members that responded. */
function serversOf(
  survey: StatusResponses,
  identity: ClusterIdentity,
  reference: AdminStatus | null,
  emptied: readonly ServerID[],
  rollCall: RollCallView | null,
): ServerView[] {
  const members = reference?.members ?? [];
  const listed = members.map((member) => locate(survey, member, rollCall));
  for (const { id: expected, address, response } of survey.servers) {
    const isUnrelated = response.kind === 'status' && isForeign(identity, response.status);
    const id = (!isUnrelated && idIn(response)) || expected;
    const isListed = listed.some(
      (one) => one.response === response || (id !== '' && one.id === id),
    );
    if (!isListed && (members.length === 0 || response.kind === 'status')) {
      listed.push({ id, address, response });
    }
  }
  return listed
    .filter((one) => !isDisklessWorker(one))
    .map((one) => serverView(one, identity, reference, emptied))
    .filter(({ isMember, condition }) => isMember || condition !== 'address-taken');
}

/** Returns the leaders and other senders that the servers report, unless the survey has covered them. */
function unlistedBeside(servers: readonly ServerView[], survey: StatusResponses): LeaderInfo[] {
  // This includes a member at another's address, which the view lacks.
  const statuses = survey.servers.flatMap(({ response }) => statusIn(response) ?? []);
  const isCovered = ({ id, address }: LeaderInfo): boolean =>
    statuses.some((one) => one.id === id && one.address === address) ||
    servers.some((one) => one.id === id && (one.address === address || idIn(one.response) === id));
  const isClosed = (at: ServerAddress): boolean =>
    survey.servers.some(
      ({ address, response }) =>
        address === at && response.kind === 'unreachable' && response.isPortClosed,
    );
  const senders = statusesOf(survey).flatMap(({ leader, leaderAddress: address, unlisted }) => {
    if (leader === '') return unlisted;
    return address === '' || isClosed(address) ? [] : { id: leader, address };
  });
  const latest = new Map(senders.map((sender) => [sender.id, sender]));
  return [...latest.values()].filter((sender) => !isCovered(sender));
}

/**
 * Returns the non-members that respond at a member's address, and know a member from a newer log.
 * Without a cluster ID, nothing shows whether they have joined this cluster or belong to another.
 */
function newerNonMembers(survey: StatusResponses, reference: AdminStatus | null): LeaderInfo[] {
  if (reference === null) return [];
  const own = statusesOf(survey);
  const isMember = ({ id, address }: Server): boolean =>
    reference.members.some((one) => one.id === id && one.address === address);
  return survey.servers.flatMap(({ response }) => {
    const status = statusIn(response);
    if (status === null || own.includes(status) || isForeign(survey.identity, status)) return [];
    const { id, address, members } = status;
    const isListed = reference.members.some((one) => one.id === id);
    return !isListed && byNewestLog(status, reference) < 0 && members.some(isMember)
      ? { id, address }
      : [];
  });
}

/** True if enough voters are running for a quorum, but only with some whose disks are stalled. */
export function isQuorumStalled({ servers, counts }: ClusterView): boolean {
  const stalled = servers.filter((one) => one.isVoter && one.isWorking && one.status?.diskStall);
  const unobserved = servers.filter((one) => one.isVoter && !one.isWorking && isUnobserved(one));
  const working = counts.working + unobserved.length - stalled.length;
  return toleranceOf(counts) >= 0 && toleranceOf({ voters: counts.voters, working }) < 0;
}

/** Determines the leader and each server's condition in the queried server's cluster. */
export function buildClusterView(survey: StatusResponses): ClusterView {
  const clusterID = surveyedClusterID(survey.identity.clusterID, statusesOf(survey));
  const identity = { ...survey.identity, clusterID };
  const own = statusesOf({ ...survey, identity });
  const claim = leaderClaim(survey, own);
  const newest = own.toSorted(byNewestLog);
  const reference = claim ?? newest.find(({ members }) => members.length > 0) ?? newest[0] ?? null;
  const emptied = emptiedVoters(own, claim);
  const rollCall = claim === undefined ? rollCallOf(own, emptied) : null;
  const servers = serversOf(survey, identity, reference, emptied, rollCall);
  const voters = servers.filter(({ isVoter }) => isVoter);
  const working = voters.filter(({ isWorking }) => isWorking);
  // A server in a later term rejects this leader, which has not noticed yet.
  const following = working.filter(({ status }) => (status?.term ?? 0) <= (claim?.term ?? 0));
  const canCommit = toleranceOf({ voters: voters.length, working: following.length }) >= 0;
  const leaderID = claim?.role === 'Leader' ? claim.id : claim?.leader;
  const leader = (canCommit && servers.find(({ id }) => id === leaderID)) || null;
  const counts = { voters: voters.length, working: working.length, hasLeader: leader !== null };
  const unlisted =
    leader === null
      ? [...unlistedBeside(servers, survey), ...newerNonMembers({ ...survey, identity }, reference)]
      : [];
  const { timeMs } = survey;
  return { timeMs, clusterID, reference, leader, servers, counts, rollCall, unlisted };
}
