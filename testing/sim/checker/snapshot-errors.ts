import { type Logger, silentLogger } from '../../../internal/log/logger.ts';
import { hasCause } from '../../../raft/errors.ts';
import type { SimDisk } from '../disk/disk.ts';
import type { SimProcess } from '../world/scheduler.ts';
import type { InvariantChecker } from './invariant-checker.ts';

/** Open errors are expected: a snapshot may be removed between being listed and opened. */
const OPEN_ERROR = /to open (snapshot|state file)$/;

/** Creates a snapshot store logger that treats any error on a healthy disk as a violation. */
export function checkingLogger(
  disk: SimDisk,
  process: SimProcess,
  checker: InvariantChecker,
): Logger {
  return {
    ...silentLogger,
    error({ error, err }, message) {
      if (!process.isAlive || disk.hasFailed || disk.isCorrupt || OPEN_ERROR.test(message)) return;
      // A snapshot that does not fit must fail.
      if (hasCause(err, ['ERR_NO_SPACE'])) return;
      checker.violated('no-spurious-snapshot-errors', `${disk.name} ${message}: ${error}`);
    },
  };
}
