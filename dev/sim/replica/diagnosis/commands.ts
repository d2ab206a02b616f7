/** CLI subcommands that call the admin API, on the simulated network. @module */

import { adviceText } from '../../../../addons/admin/diagnosis/advice.ts';
import { diagnoseCluster } from '../../../../addons/admin/diagnosis/diagnose.ts';
import type { Diagnosis } from '../../../../addons/admin/diagnosis/diagnosis-types.ts';
import type { StatusResponse } from '../../../../addons/admin/diagnosis/status-responses.ts';
import {
  HEALTH_CHECK,
  HEALTH_PROBE_TIMEOUT_MS,
} from '../../../../addons/admin/requests/health-check.ts';
import { CHANGE_MEMBERS } from '../../../../addons/admin/requests/members.ts';
import { STATUS } from '../../../../addons/admin/requests/status.ts';
import type { SendAdminRequest } from '../../../../addons/admin/reset/allow-reset.ts';
import type { Recipient } from '../../../../addons/cli/connection.ts';
import { isPortClosed } from '../../../../addons/cli/survey/query-server.ts';
import { Routes } from '../../../../addons/cli/survey/routes.ts';
import {
  collectHealthInput,
  type SurveyClient,
} from '../../../../addons/cli/survey/take-survey.ts';
import type { ServerAddress, ServerID } from '../../../../raft/configuration.ts';
import { asError } from '../../../../raft/errors.ts';
import { startAdminCommand } from '../admin-command.ts';
import type { ReplicaOperator } from '../platform/operator.ts';
import { CALL_TIMEOUT_MS } from '../platform/subcommands.ts';

/** Runs a subcommand in its own process on the operator's machine. */
function run<T>(
  operator: ReplicaOperator,
  command: (call: SendAdminRequest) => Promise<T>,
): Promise<T | Error> {
  const { network, service } = operator.site;
  const from = service.nameOf('operator');
  return operator.waitForExit(startAdminCommand(network, from, operator.random, command));
}

/** Queries servers directly: all are replicas with an admin API, and no request is relayed. */
function newStatusClient({ site }: ReplicaOperator, call: SendAdminRequest): SurveyClient {
  const fetchStatus = ({ address }: Recipient): Promise<StatusResponse> =>
    call(address, STATUS, null, HEALTH_PROBE_TIMEOUT_MS).then(
      (status) => ({ kind: 'status', status }),
      (error: unknown) => ({
        kind: 'unreachable',
        error: asError(error).message,
        isPortClosed: isPortClosed(error),
      }),
    );
  return {
    sleep: () => Promise.reject(new Error('every replica serves the admin API')),
    nowMs: () => site.network.scheduler.nowMs,
    query: async (to) => ({
      id: to.id,
      address: to.address,
      via: '',
      response: await fetchStatus(to),
    }),
    healthCheck: ({ address }, others) =>
      call(address, HEALTH_CHECK, others, 2 * HEALTH_PROBE_TIMEOUT_MS),
    known: new Routes(),
  };
}

/** Formats a diagnosis for traces and failure messages. */
export function describeDiagnosis({ health, summary, servers, findings }: Diagnosis): string {
  const rows = servers.map(
    ({ id, role, isServing }) => `${id} ${role}${isServing ? ' serves' : ''}`,
  );
  const lines = findings.flatMap(({ code, cause, advice }) => [
    `${code}: ${cause}`,
    ...advice.map((step) => `  do: ${adviceText(step)}`),
  ]);
  return [`${health}: ${summary} (${rows.join(', ')})`, ...lines].join('\n  ');
}

/** `quorate status`. */
export async function status(
  operator: ReplicaOperator,
  address: ServerAddress,
): Promise<Diagnosis> {
  const examination = await run(operator, (call) =>
    collectHealthInput(newStatusClient(operator, call), address),
  );
  if (examination instanceof Error) throw examination;
  const diagnosis = diagnoseCluster(examination);
  operator.site.service.cluster.world.write?.('--', `${address}: ${describeDiagnosis(diagnosis)}`);
  return diagnosis;
}

/** Runs `quorate members remove` against the diagnosed cluster. Returns true on success. */
export async function removeMember(
  operator: ReplicaOperator,
  { clusterID, term, configurationIndex }: Diagnosis,
  leader: ServerAddress,
  id: ServerID,
): Promise<boolean> {
  const address = operator.site.service.nameOf(id);
  const change = { clusterID, term, configurationIndex, action: 'remove', id, address } as const;
  const members = await run(operator, (call) =>
    call(leader, CHANGE_MEMBERS, change, CALL_TIMEOUT_MS),
  );
  return !(members instanceof Error);
}
