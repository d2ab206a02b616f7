import { access, constants, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { humanizeDuration } from '../../../internal/text.ts';
import { asError, codeOf } from '../../../raft/internal.ts';
import {
  countRestarts,
  FAILURE_FILE,
  OWNER_FILE,
  readFailureFile,
} from '../../../store/internal.ts';
import { cliInvocation } from '../../admin/diagnosis/advice.ts';
import type { Finding, Problem } from '../../admin/diagnosis/diagnosis-types.ts';
import { chownAdvice, failureFinding } from '../../admin/diagnosis/failure-finding.ts';
import { crashLoop } from '../../admin/diagnosis/resource-findings.ts';
import { interruptedResets } from '../../admin/reset/reset-directory.ts';
import { assertNotGoDirectory, findDataPaths } from '../../admin/stored/data-paths.ts';
import { readFailure } from '../read-failure.ts';
import { readPending, UNFINISHED_RESTORE } from '../read-pending.ts';

/** The finding code for a directory with no recorded failure. */
export const NO_FAILURE = 'no-failure';

/** A server without write access cannot record its failure, so the CLI checks access itself. */
async function unwritable(file: string): Promise<Problem | null> {
  const code = await access(file, constants.W_OK).then(() => '', codeOf);
  if (code !== 'EROFS' && code !== 'EACCES') return null;
  const { uid } = await stat(file);
  return {
    code: 'not-writable',
    cause: `This user cannot write to ${file} (${code}), so the server cannot start as this user.`,
    advice: [
      code === 'EROFS'
        ? 'remount the disk read-write'
        : `run the server as the file's owner (UID ${uid}), or change the owner with chown`,
    ],
  };
}

async function noFailure(path: string): Promise<Problem> {
  const { uid } = await stat(path);
  return {
    code: NO_FAILURE,
    cause:
      'No failure is recorded: this server is running, was shut down, was killed, or failed early in its startup.',
    advice: [
      `start it as the owner of its files (UID ${uid}); if it exits again, check its log output, ` +
        'and `dmesg` for an out-of-memory kill',
      `if it is running, query it: ${cliInvocation('status', 'ADDRESS')}`,
    ],
  };
}

async function failureIn(directory: string, stores: readonly string[]): Promise<Problem | null> {
  const failure = await readFailure(directory);
  if (failure !== null) {
    const when = `${humanizeDuration(Math.max(Date.now() - failure.timeMs, 0))} ago`;
    return failureFinding({ id: '', directory, failure, when });
  }
  for (const file of stores) {
    const restarts = countRestarts(await readFailureFile(dirname(file)));
    const problem =
      (await unwritable(file)) ??
      (await unwritable(join(dirname(file), OWNER_FILE))) ??
      (await unwritable(join(dirname(file), FAILURE_FILE))) ??
      crashLoop({ id: '', restarts, failure });
    if (problem !== null) return problem;
  }
  return null;
}

async function problemOf(directory: string): Promise<Problem> {
  await assertNotGoDirectory(directory);
  if ((await interruptedResets(directory)).length > 0) {
    const advice = [`run it again: ${cliInvocation('reset', directory)}`];
    return { code: 'unfinished-reset', cause: 'A reset of this directory did not finish.', advice };
  }
  const places = await findDataPaths(directory);
  const denied = places.unreadable.find((error) => codeOf(error) === 'EACCES');
  if (places.stores.length === 0 && denied !== undefined) {
    const cause = `This user cannot look for the server's store: ${asError(denied).message}.`;
    const advice = ['if the server runs as another user, run this command as that user'];
    return {
      code: 'permission-denied',
      cause,
      advice: [...advice, `otherwise, ${chownAdvice(directory)}`],
    };
  }
  const pending = await readPending(places);
  if (pending === UNFINISHED_RESTORE) {
    return { code: 'unfinished-restore', cause: pending.what, advice: pending.advice };
  }
  const problem = await failureIn(directory, places.stores);
  if (pending === null) {
    return problem ?? noFailure(dirname(places.stores[0] ?? places.snapshots ?? directory));
  }
  if (problem === null) return { code: NO_FAILURE, cause: pending.what, advice: pending.advice };
  // Once the problem is fixed, the next start also performs the recovery.
  const advice = [...pending.advice, ...problem.advice];
  return { ...problem, cause: `${problem.cause} ${pending.what}`, advice };
}

/** Diagnoses why a data directory's server stopped or cannot start. */
export async function directoryFinding(directory: string): Promise<Finding> {
  return { ...(await problemOf(directory)), id: '' };
}
