import { printable } from '../../../internal/log/printable.ts';
import { asError, hasCode } from '../../../raft/errors.ts';
import { Exit, Failure } from '../terminal/exit.ts';

/** Waits for work that reads a backup. If that is damaged, the verb ends with exit code 1. */
export async function failOnDamage<T>(file: string, advice: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!hasCode(error, 'ERR_BAD_BACKUP') && !hasCode(error, 'ERR_MALFORMED_SNAPSHOT')) throw error;
    throw new Failure(Exit.Problem, `${file}: ${printable(asError(error).message)}\n${advice}`);
  }
}
