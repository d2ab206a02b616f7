import { sleep } from '../../internal/time/wait.ts';
import type { UnreachablePeer } from '../admin/diagnosis/health-check.ts';
import type { DiagnosisInput, StatusResponses } from '../admin/diagnosis/status-responses.ts';
import {
  HEALTH_CHECK,
  HEALTH_PROBE_TIMEOUT_MS,
  PROBE_LINK,
} from '../admin/requests/health-check.ts';
import type { Connection, Recipient } from './connection.ts';
import { queryMember } from './survey/query-server.ts';
import { collectHealthInput, type SurveyClient, takeSurvey } from './survey/take-survey.ts';

/** Tests the link to a server without the admin API. */
async function probeLink(
  connection: Connection,
  from: Recipient,
  { id }: Recipient,
): Promise<UnreachablePeer[]> {
  // If `from` does not respond, its health check fails too.
  const error = await connection
    .call(from, PROBE_LINK, id, 2 * HEALTH_PROBE_TIMEOUT_MS)
    .catch(() => null);
  return error === null ? [] : [{ id, error }];
}

function newSurveyClient(connection: Connection): SurveyClient {
  return {
    nowMs: () => connection.clock.wallTime().getTime(),
    sleep: (delayMs) => sleep(connection.clock, delayMs),
    query: (to) => queryMember(connection, to),
    async healthCheck(from, others, raftOnly) {
      const [check, ...links] = await Promise.all([
        connection.call(from, HEALTH_CHECK, others, 2 * HEALTH_PROBE_TIMEOUT_MS),
        ...raftOnly.map((to) => probeLink(connection, from, to)),
      ]);
      return { ...check, unreachable: [...check.unreachable, ...links.flat()] };
    },
    known: connection.routes,
  };
}

/** Asks the server at `address`, and all members of its cluster, for their status. */
export function survey(connection: Connection, address: string): Promise<StatusResponses> {
  return takeSurvey(newSurveyClient(connection), address);
}

/** Like {@link survey}, but also runs the health checks needed for a diagnosis. */
export function collectHealth(connection: Connection, address: string): Promise<DiagnosisInput> {
  return collectHealthInput(newSurveyClient(connection), address);
}
