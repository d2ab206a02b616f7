import type { ServerAddress, ServerID } from '../../../index.ts';
import type { AdminStatus } from '../../admin/admin-status.ts';
import { buildClusterView, type ClusterView, idIn } from '../../admin/diagnosis/cluster-view.ts';
import type { HealthCheck } from '../../admin/diagnosis/health-check.ts';
import {
  type DiagnosisInput,
  ownStatusIn,
  type QueriedServer,
  type StatusResponses,
  statusesOf,
} from '../../admin/diagnosis/status-responses.ts';
import type { Recipient } from '../connection.ts';
import type { Routes } from './routes.ts';
import { findStuckFollowers, type ProbeClient } from './stuck-followers.ts';

/** Bounds a survey, because responses could keep listing new servers. */
const MAX_SERVERS = 1024;

/** Sends a survey's requests. The simulator has its own implementation. */
export interface SurveyClient extends ProbeClient {
  /** Milliseconds since 1970. */
  nowMs(): number;
  /** Tests the links to `others`, and to `raftOnly`, which lack the admin API. */
  healthCheck(
    to: Recipient,
    others: readonly ServerID[],
    raftOnly: readonly Recipient[],
  ): Promise<HealthCheck>;
  /** Results from the previous survey. */
  readonly known: Pick<Routes, 'identity' | 'members' | 'voters'>;
}

/** Determines the ID of a server that was known only by address. */
function idOf({ address, response }: QueriedServer, members: readonly Recipient[]): string {
  if (response.kind === 'status') return response.status.id;
  const named = members.find((member) => member.address === address)?.id;
  return named ?? (response.kind === 'raft' ? response.id : '');
}

/**
 * Returns the members to query. An unfound non-voter is left out: if this cluster is a clone, it
 * leads to the original, which has the same cluster ID.
 */
export function membersToQuery({ members, unfound }: AdminStatus): Recipient[] {
  return members.filter(({ id }) => !unfound.includes(id));
}

/** Returns the leaders that were not found where they are listed. Without `serveCluster`, one may have moved. */
function movedLeaders(survey: StatusResponses): Recipient[] {
  const wasQueried = (leader: Recipient) =>
    survey.servers.some(({ id, address, response }) =>
      idIn(response) === leader.id
        ? [leader.id, ''].includes(id)
        : id === leader.id && address === leader.address,
    );
  const named = statusesOf(survey).map(({ leader: id, leaderAddress: address }) => ({
    id,
    address,
  }));
  const missing = named.filter((one) => one.id !== '' && one.address !== '' && !wasQueried(one));
  return [...new Map(missing.map((one) => [one.id, one])).values()];
}

/**
 * Queries the server at `address`, then every member reported by a server in its cluster, in
 * parallel. If it reports none, uses the previous survey's members, so `--watch` survives its loss.
 * A member that a roll call has found elsewhere is queried at both addresses.
 */
export async function takeSurvey(
  client: SurveyClient,
  address: ServerAddress,
): Promise<StatusResponses> {
  const timeMs = client.nowMs();
  const { known } = client;
  const first = await client.query({ id: '', address });
  const own = first.response.kind === 'status' ? first.response.status : null;
  const { clusterID, clusterName } = own ?? known.identity;
  const identity = { clusterID, clusterName };
  const membersOf = (server: QueriedServer): Recipient[] => {
    const status = ownStatusIn(identity, server);
    return status === null ? [] : [...(status.rollCall?.found ?? []), ...membersToQuery(status)];
  };
  const queried = new Map<ServerAddress, QueriedServer | null>();
  const isFirst = (member: Recipient): boolean =>
    member.id === own?.id
      ? [address, own.address].includes(member.address)
      : own === null && member.address === address;
  const query = async (member: Recipient): Promise<void> => {
    if (isFirst(member) || queried.has(member.address) || queried.size >= MAX_SERVERS) return;
    queried.set(member.address, null);
    const server = await client.query(member);
    // The first server may have taken this member's address, and is already part of the survey.
    if (member.address === address && idIn(server.response) !== member.id) return;
    queried.set(member.address, server);
    await Promise.all(membersOf(server).map(query));
  };
  const named = membersOf(first);
  await Promise.all((named.length > 0 ? named : known.members).map(query));
  const answered = () => [...queried.values()].filter((server) => server !== null);
  const moved = movedLeaders({ timeMs, identity, servers: [first, ...answered()] });
  // Without the ID, no member relays the query: it would dial the listed address again.
  const queryDirectly = ({ id, address }: Recipient) =>
    client.query({ id: '', address }).then(
      (server) => [{ ...server, id }],
      () => [], // the address is not one that the CLI can dial
    );
  const leaders = (await Promise.all(moved.map(queryDirectly))).flat();
  await Promise.all(leaders.flatMap(membersOf).map(query));
  const others = [...answered(), ...leaders];
  const members = [first, ...others].flatMap(membersOf);
  if (members.length > 0) known.members = members;
  known.identity = identity;
  return { timeMs, identity, servers: [{ ...first, id: idOf(first, known.members) }, ...others] };
}

/** Runs health checks: voters test their links to other voters, and nonvoters to the leader. */
async function runHealthChecks(
  client: SurveyClient,
  survey: StatusResponses,
  { servers, leader, rollCall, reference }: ClusterView,
): Promise<Map<ServerID, HealthCheck>> {
  const running = servers.filter((one) => one.isMember && one.condition === 'running');
  const healthChecks = new Map<ServerID, HealthCheck>();
  await Promise.all(
    running.map(async (from) => {
      // A link is tested at the listed address, which says nothing if `from` has missed a move.
      const isOutdated = rollCall !== null || reference?.unfound.includes(from.id);
      const others = servers.filter(
        (to) => !isOutdated && to !== from && (to === leader || (from.isVoter && to.isVoter)),
      );
      // A server can probe only its own members, and may have missed an addition.
      const isKnown = (id: ServerID) => from.status?.members.some((one) => one.id === id);
      const ids = others.filter((to) => running.includes(to) && isKnown(to.id)).map(({ id }) => id);
      const raftOnly = others.filter(({ condition }) => condition === 'raft-only');
      // A server that has moved is not at its listed address, and another one may be.
      const { address } = survey.servers.find(({ response }) => response === from.response) ?? from;
      const healthCheck = await client
        .healthCheck({ id: from.id, address }, ids, raftOnly)
        .catch(() => null);
      if (healthCheck !== null) healthChecks.set(from.id, healthCheck);
    }),
  );
  return healthChecks;
}

/** Runs a survey and health checks, then queries any configured `peers` that are not members. */
export async function collectHealthInput(
  client: SurveyClient,
  address: ServerAddress,
): Promise<DiagnosisInput> {
  const survey = await takeSurvey(client, address);
  const cluster = buildClusterView(survey);
  const voters = cluster.servers.filter(({ isVoter }) => isVoter).map(({ id }) => id);
  if (voters.length > 0) client.known.voters = voters;
  const [healthChecks, stuck] = await Promise.all([
    runHealthChecks(client, survey, cluster),
    findStuckFollowers(client, cluster),
  ]);
  const peers = [...healthChecks.values()].flatMap(({ replica }) => replica?.peers ?? []);
  const wasQueried = (peer: Recipient): boolean =>
    survey.servers.some(({ id, address }) => id === peer.id || address === peer.address);
  const absent = new Map(peers.filter((peer) => !wasQueried(peer)).map((peer) => [peer.id, peer]));
  const more = await Promise.all([...absent.values()].slice(0, MAX_SERVERS).map(client.query));
  return {
    ...survey,
    servers: [...survey.servers, ...more],
    healthChecks,
    stuck,
    lastKnownVoters: client.known.voters,
  };
}
