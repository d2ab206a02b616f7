import { type ServerAddress, ServerSuffrage } from '../../../index.ts';
import type { AdminStatus } from '../admin-status.ts';
import { cliInvocation } from './advice.ts';
import type { Problem } from './diagnosis-types.ts';

/** A job that has failed fewer times in a row may only have met a brief outage. */
const FAILED_RUNS = 3;

/** Reports a `whileLeader` job that does no work, because it is stuck or keeps failing. */
export function jobProblem(status: AdminStatus, address: ServerAddress): Problem | null {
  const { id, jobFailure, members } = status;
  if (jobFailure === null) return null;
  const { count, detail, isStuck } = jobFailure;
  const hasOtherVoter = members.some(
    (member) => member.id !== id && member.suffrage === ServerSuffrage.Voter,
  );
  const transfer = hasOtherVoter ? [cliInvocation('transfer', address)] : [];
  if (isStuck) {
    return {
      code: 'job-stuck',
      cause: `A whileLeader() job cannot start on ${id}, because its previous run ignores its aborted signal.`,
      advice: [
        `restart ${id}, and pass the signal or a timeout to everything that the job waits for`,
        ...transfer.map((command) => `until then, let another server try the job: ${command}`),
      ],
    };
  }
  if (count < FAILED_RUNS) return null;
  return {
    code: 'job-failing',
    cause: `A whileLeader() job on ${id} has failed ${count} times in a row${detail && `: ${detail}`}.`,
    advice: [
      `read the job's error in the log of ${id}, and fix its cause. The job restarts automatically`,
      ...transfer.map((command) => `if the cause may be only on ${id}, move the job: ${command}`),
    ],
  };
}
