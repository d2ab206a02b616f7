import { systemClock } from '../internal/time/clock.ts';
import type { Server } from '../raft/configuration.ts';
import { asError } from '../raft/errors.ts';
import type { NodeStatus } from '../raft/status/node-status.ts';
import { STATUS } from '../transport/admin/status.ts';
import { Connection, type ConnectionFlags } from './connection.ts';
import { NotUnderstood } from './recovery-checks.ts';

/** The limit for connecting and answering together. */
const ANSWER_LIMIT_MS = 2000;

/** The system's errors for an address at which nothing runs. */
const NOBODY_THERE =
  /ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|connection refused|i\/o timeout/;

/** Asks all members at once. The status is an error if a member is silent, or another answers. */
export function askStatus(
  members: readonly Server[],
  flags: ConnectionFlags,
): Promise<{ member: Server; status: NodeStatus | Error }[]> {
  return Connection.use(flags, async (connection) => {
    let isLate = false;
    const limit = systemClock.setTimer(ANSWER_LIMIT_MS, () => {
      isLate = true;
      void connection.close();
    });
    const ask = async (asked: Server): Promise<NodeStatus | Error> => {
      try {
        const status = await connection.call(asked, STATUS, null, ANSWER_LIMIT_MS);
        const isMember = members.some((member) => member.id === status.id);
        return isMember
          ? status
          : new Error(`expected ${asked.id}, but ${status.id} answers there`);
      } catch (error) {
        if (isLate) return new Error(`no answer within ${ANSWER_LIMIT_MS} ms`);
        const { message } = asError(error);
        return NOBODY_THERE.test(message) ? new Error(message) : new NotUnderstood(message);
      }
    };
    const answers = members.map(async (member) => ({ member, status: await ask(member) }));
    return await Promise.all(answers).finally(() => limit.cancel());
  });
}
