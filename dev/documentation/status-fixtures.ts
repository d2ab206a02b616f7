/** Status fixtures for a cluster of a, b and c, used by the diagnosis tests and the docs image. */

import type { AdminStatus } from '../../addons/admin/admin-status.ts';
import type { HealthCheck } from '../../addons/admin/diagnosis/health-check.ts';
import type {
  DiagnosisInput,
  StatusResponse,
} from '../../addons/admin/diagnosis/status-responses.ts';
import { EMPTY_STATUS } from '../../addons/admin/empty-status.ts';
import { type Server, ServerSuffrage } from '../../raft/configuration.ts';
import type { FollowerStatus } from '../../raft/node-status.ts';

export const NOW_MS = Date.UTC(2026, 11, 26, 3, 26);
export const DAY_MS = 86_400_000;
export const LAST = 18_204;
export const MEMBERS = ['a', 'b', 'c'].map((id, i) => ({
  id,
  address: `10.0.0.${i + 1}:7400`,
  suffrage: ServerSuffrage.Voter,
}));
export const CONNECTION_REFUSED: StatusResponse = {
  kind: 'unreachable',
  error: 'connection refused',
  isPortClosed: true,
};
export const TIMED_OUT: StatusResponse = {
  kind: 'unreachable',
  error: 'i/o timeout',
  isPortClosed: false,
};
export const LEADERLESS = { role: 'Follower', leader: '', leaderlessMs: 840_000, followers: [] };
export const NO_DATA = { ...EMPTY_STATUS, isReplica: true };

/** Returns leader a's view of its followers, with overrides for c. */
export function withFollowers(c: Partial<FollowerStatus> = {}): Pick<AdminStatus, 'followers'> {
  const good = {
    matchIndex: LAST,
    sinceLastContactMs: 100,
    installingSnapshot: false,
    isFull: false,
    failure: null,
  };
  return {
    followers: [
      { id: 'b', ...good },
      { id: 'c', ...good, ...c },
    ],
  };
}

/** Per-server overrides of a healthy status. `all` applies to every server that responds. */
export type StatusOverrides = Partial<Record<string, Partial<AdminStatus> | StatusResponse>> & {
  readonly all?: Partial<AdminStatus>;
};

/** A healthy replica's health check result, with `peers` left empty. */
export const REPLICA = {
  callError: null,
  expectedVoters: 0,
  peers: [],
  workers: 0,
  machines: [{ name: '', supported: 1, activeVersion: 1 }],
};
const IDLE = { commitWaitMs: 0, isCommitting: false, lagging: [], diskFullInMs: null };

/** Per-server health check overrides. `null` means that the server returns no result. */
export type HealthCheckOverrides = Partial<Record<string, Partial<HealthCheck> | null>>;

/** Builds the diagnosis input for a healthy cluster led by a and queried via a, plus overrides. */
export function clusterFixture(
  changes: StatusOverrides = {},
  members: readonly Server[] = MEMBERS,
  checked: HealthCheckOverrides = {},
): DiagnosisInput {
  const servers = members.map(({ id, address }) => {
    const change = changes[id] ?? {};
    const status: AdminStatus = {
      ...EMPTY_STATUS,
      isReplica: true,
      hasData: true,
      clusterID: '9cadc2d0-77',
      members,
      leader: 'a',
      term: 4,
      lastTerm: 4,
      lastIndex: LAST,
      commitIndex: LAST,
      fsmIndex: LAST,
      diskFreeBytes: 41e9,
      spareDiskBytes: 40e9,
      certificateExpiryMs: NOW_MS + 212 * DAY_MS,
      ...(id === 'a' ? { role: 'Leader', ...withFollowers() } : { role: 'Follower' }),
      ...changes.all,
      id,
      address,
    };
    const response: StatusResponse =
      'kind' in change
        ? change
        : { kind: 'status', status: { ...status, ...change, id: change.id || id } };
    return { id, address, response, via: '' };
  });
  const healthChecks = new Map<string, HealthCheck>();
  for (const { id, response } of servers) {
    if (response.kind !== 'status' || checked[id] === null) continue;
    const replica = response.status.isReplica ? REPLICA : null;
    healthChecks.set(id, { ...IDLE, unreachable: [], replica, ...checked[id] });
  }
  const [first] = servers.flatMap(({ response }) =>
    response.kind === 'status' ? response.status : [],
  );
  return { timeMs: NOW_MS, identity: first ?? EMPTY_STATUS, servers, healthChecks };
}
