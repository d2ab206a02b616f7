import { diagnoseCluster } from '../../../addons/admin/diagnosis/diagnose.ts';
import type { Diagnosis } from '../../../addons/admin/diagnosis/diagnosis-types.ts';
import type { StatusResponse } from '../../../addons/admin/diagnosis/status-responses.ts';
import { HEALTH_CHECK } from '../../../addons/admin/requests/health-check.ts';
import { STATUS } from '../../../addons/admin/requests/status.ts';
import { isPortClosed } from '../../../addons/cli/survey/query-server.ts';
import { Routes } from '../../../addons/cli/survey/routes.ts';
import { collectHealthInput, type SurveyClient } from '../../../addons/cli/survey/take-survey.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import type { World } from '../../../testing/sim/world/world.ts';
import { adminCall } from './admin-call.ts';

/** How long the operator waits for a server's response. */
export const STATUS_TIMEOUT_MS = 1000;

function query(world: World, address: ServerAddress): Promise<StatusResponse> {
  return adminCall(world, address, STATUS, null, STATUS_TIMEOUT_MS).then(
    (status) => ({ kind: 'status', status }),
    (error: unknown) => ({
      kind: 'unreachable',
      error: asError(error).message,
      isPortClosed: isPortClosed(error),
    }),
  );
}

/** `quorate status`, without relays and Raft probes. */
export async function diagnose(world: World, address: ServerAddress): Promise<Diagnosis> {
  const client: SurveyClient = {
    nowMs: () => world.scheduler.nowMs,
    query: async ({ id, address }) => ({
      id,
      address,
      via: '',
      response: await query(world, address),
    }),
    healthCheck: (to, others) =>
      adminCall(world, to.address, HEALTH_CHECK, others, STATUS_TIMEOUT_MS),
    known: new Routes(),
  };
  return diagnoseCluster(await collectHealthInput(client, address));
}
