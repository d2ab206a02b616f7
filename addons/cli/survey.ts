import { printable } from '../../internal/text.ts';
import { sleep } from '../../internal/time/wait.ts';
import { asError } from '../../raft/internal.ts';
import type { DiagnosisInput, StatusResponses } from '../admin/diagnosis/status-responses.ts';
import { DialError } from '../admin/requests/admin-client.ts';
import {
  HEALTH_CHECK,
  HEALTH_PROBE_TIMEOUT_MS,
  PROBE_LINK,
} from '../admin/requests/health-check.ts';
import type { Connection, Recipient } from './connection.ts';
import { queryMember } from './survey/query-server.ts';
import { collectHealthInput, type SurveyClient, takeSurvey } from './survey/take-survey.ts';

/** Tests the link to a server without the admin API, and returns the error. */
async function linkError(
  connection: Connection,
  from: Recipient,
  to: Recipient,
): Promise<string | null> {
  if (connection.routes.needsRelay(from)) {
    // A request is never relayed twice. The previous release lacks this one, and stays untested.
    return connection.call(from, PROBE_LINK, to.id, 2 * HEALTH_PROBE_TIMEOUT_MS).catch(() => null);
  }
  try {
    const { id } = await connection.probe({ to, via: from }, HEALTH_PROBE_TIMEOUT_MS);
    return [to.id, ''].includes(id) ? null : `${id} responds at its address`;
  } catch (error) {
    return error instanceof DialError ? null : printable(asError(error).message);
  }
}

function newSurveyClient(connection: Connection): SurveyClient {
  return {
    nowMs: () => connection.clock.wallTime().getTime(),
    sleep: (delayMs) => sleep(connection.clock, delayMs),
    query: (to) => queryMember(connection, to),
    async healthCheck(from, others, raftOnly) {
      const [check, ...links] = await Promise.all([
        connection.call(from, HEALTH_CHECK, others, 2 * HEALTH_PROBE_TIMEOUT_MS),
        ...raftOnly.map(async (to) => {
          const error = await linkError(connection, from, to);
          return error === null ? [] : [{ id: to.id, error }];
        }),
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
