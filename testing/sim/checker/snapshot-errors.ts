import { type Logger, silentLogger } from '../../../internal/log/logger.ts';
import type { SimDisk } from '../disk/disk.ts';
import type { SimProcess } from '../world/scheduler.ts';
import type { InvariantChecker } from './invariant-checker.ts';

/** A snapshot may be removed between its listing and its opening. */
const OF_OPENING = /to open (snapshot|state file)$/;

/** A logger for a snapshot store, which must report no error while its disk has no fault. */
export function judgedLogger(
  disk: SimDisk,
  process: SimProcess,
  checker: InvariantChecker,
): Logger {
  return {
    ...silentLogger,
    error({ error }, message) {
      if (!process.isAlive || disk.hasFailed || disk.isDamaged || OF_OPENING.test(message)) return;
      checker.violated('snapshots-fail-only-for-cause', `${disk.name} ${message}: ${error}`);
    },
  };
}
