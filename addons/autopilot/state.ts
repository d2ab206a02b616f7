import type { Configuration, Server, ServerID } from '../../index.ts';
import { ServerSuffrage } from '../../raft/internal.ts';
import type { AutopilotConfig } from './config.ts';
import { failureTolerance } from './failure-tolerance.ts';
import { isHealthy, type LeaderLogEnd, nextHealth } from './health.ts';
import {
  type AutopilotServer,
  type AutopilotState,
  hasVotingRights,
  type ServerState,
  type ServerStats,
} from './servers.ts';

/** Everything that a state is computed from. Go: `nextStateInputs`. */
export interface StateInputs {
  readonly config: AutopilotConfig;
  readonly configuration: Configuration;
  readonly leader: LeaderLogEnd & { readonly id: ServerID };
  /** The servers known to the application. */
  readonly known: ReadonlyMap<ServerID, AutopilotServer>;
  /** The stats fetched in this round. */
  readonly stats: ReadonlyMap<ServerID, ServerStats>;
  /** How long each server's heartbeats have been failing. An absent entry means 0. */
  readonly outagesMs: ReadonlyMap<ServerID, number>;
  /** The voters that count toward no quorum until the leader has readmitted them. */
  readonly emptiedVoters: readonly ServerID[];
  readonly previous: AutopilotState | null;
  /** Milliseconds since `previous`. */
  readonly elapsedMs: number;
}

/** Computes the state of the cluster. Go: `nextStateWithInputs`. */
export function nextState(inputs: StateInputs): AutopilotState {
  const { configuration, leader } = inputs;
  const all = configuration.servers.map((server) => nextServer(inputs, server));
  const voters = all.filter(hasVotingRights).sort(bestFirst);
  const healthyVoters = voters.filter(({ health }) => health.healthy);
  return {
    healthy: all.every(({ health }) => health.healthy),
    failureTolerance: Math.max(failureTolerance(voters.length, healthyVoters.length), 0),
    servers: new Map(all.map((state) => [state.server.id, state])),
    leader: leader.id,
    voters: voters.map(({ server }) => server.id),
  };
}

function nextServer(inputs: StateInputs, { id, address, suffrage }: Server): ServerState {
  const { config, known, leader, previous, outagesMs, elapsedMs } = inputs;
  const isLeader = id === leader.id;
  const server = known.get(id) ?? { id, nodeStatus: 'unknown' };
  const before = previous?.servers.get(id);
  const role = suffrage === ServerSuffrage.Voter ? 'voter' : 'non-voter';
  const next = {
    // The application need not know the server on which it runs.
    server: { ...server, address, ...(isLeader && ({ nodeStatus: 'alive' } as const)) },
    state: isLeader ? 'leader' : role,
    stats: isLeader ? { lastContact: 0, ...endOf(leader) } : nextStats(inputs, id, before),
    sinceLastContact: outagesMs.get(id) ?? 0,
  } as const;
  const healthy = isHealthy(next, leader, config) && !inputs.emptiedVoters.includes(id);
  return { ...next, health: nextHealth(healthy, before?.health, elapsedMs) };
}

function endOf({ lastTerm, lastIndex }: LeaderLogEnd): LeaderLogEnd {
  return { lastTerm, lastIndex };
}

/** Tolerates a lost response by reusing the previous stats, with `lastContact` advanced. */
function nextStats(
  { stats, elapsedMs }: StateInputs,
  id: ServerID,
  before: ServerState | undefined,
): ServerStats | null {
  const reported = stats.get(id);
  if (reported !== undefined) return reported;
  const old = before?.stats ?? null;
  if (old === null || old.lastContact < 0) return old;
  return { ...old, lastContact: old.lastContact + elapsedMs };
}

/** The order of `AutopilotState.voters`. Go: `ServerLessThan`. */
function bestFirst(a: ServerState, b: ServerState): number {
  if (a.state !== b.state) return a.state === 'leader' ? -1 : 1;
  if (a.health.healthy !== b.health.healthy) return a.health.healthy ? -1 : 1;
  const longer = b.health.stableFor - a.health.stableFor;
  return (a.health.healthy ? longer : -longer) || (a.server.id < b.server.id ? -1 : 1);
}
