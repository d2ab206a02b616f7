import { shownDuration } from '../../../internal/log/units.ts';
import { findPlaces } from '../../stored/places.ts';
import { command } from '../../verdict/advice.ts';
import { failureFinding } from '../../verdict/failure-finding.ts';
import type { Finding } from '../../verdict/verdict-types.ts';
import { readFailure } from '../read-failure.ts';
import { readPending, UNFINISHED_RESTORE } from '../read-pending.ts';

/** The code of the finding for a directory in which no failure is recorded. */
export const NO_FAILURE = 'no-failure';

/** Why the server of a data directory has stopped, and what to do. */
export async function directoryFinding(directory: string): Promise<Finding> {
  const pending = await readPending(await findPlaces(directory));
  if (pending === UNFINISHED_RESTORE) {
    return { code: 'unfinished-restore', id: '', cause: pending.what, advice: pending.advice };
  }
  const failure = await readFailure(directory);
  if (failure !== null) {
    const when = `${shownDuration(Math.max(Date.now() - failure.timeMs, 0))} ago`;
    return failureFinding({ id: '', directory, failure, when });
  }
  if (pending !== null) {
    return { code: NO_FAILURE, id: '', cause: pending.what, advice: pending.advice };
  }
  return {
    code: NO_FAILURE,
    id: '',
    cause: 'No failure is recorded: this server runs, was shut down, or its process was ended.',
    advice: [
      'start it; if it ends again, read the end of its log, and `dmesg` for a lack of memory',
      `if it runs, ask it: ${command('status', 'ADDRESS')}`,
    ],
  };
}
