import type { DiagnosisInput, StatusResponses } from '../admin/diagnosis/status-responses.ts';
import { HEALTH_CHECK, HEALTH_PROBE_TIMEOUT_MS } from '../admin/requests/health-check.ts';
import type { Connection } from './connection.ts';
import { queryMember } from './survey/query-server.ts';
import { collectHealthInput, type SurveyClient, takeSurvey } from './survey/take-survey.ts';

function newSurveyClient(connection: Connection): SurveyClient {
  return {
    nowMs: () => connection.clock.wallTime().getTime(),
    query: (to) => queryMember(connection, to),
    healthCheck: (to, others) =>
      connection.call(to, HEALTH_CHECK, others, 2 * HEALTH_PROBE_TIMEOUT_MS),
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
