import { requireSync } from '../internal/callbacks.ts';
import { RaftError } from '../internal/raft-error.ts';
import { DEFAULT_MAX_COMMAND_BYTES } from './config.ts';
import { wrapError } from './errors.ts';
import { type FSM, isCheckingFSM } from './ports/fsm.ts';
import { copyCommand, type Log } from './ports/log.ts';

/** Returns an error if a command exceeds the size limit, otherwise `null`. */
export function commandSizeError(
  sizeBytes: number,
  limitBytes = DEFAULT_MAX_COMMAND_BYTES,
): RaftError | null {
  if (sizeBytes <= limitBytes) return null;
  const text = `expected a command of at most ${limitBytes} bytes (maxCommandSize)`;
  return new RaftError('ERR_COMMAND_TOO_LARGE', `${text}, got ${sizeBytes} bytes`);
}

/**
 * Returns an error if a command must not be appended, otherwise `null`. A bad entry stays in the
 * log: one that followers cannot receive stalls replication, and one that the FSM cannot apply
 * stops every node that applies it, even after a restart.
 */
export function commandError(
  fsm: FSM,
  { data, extensions }: Pick<Log, 'data' | 'extensions'>,
  limitBytes = DEFAULT_MAX_COMMAND_BYTES,
  sharesEntries = false,
): RaftError | null {
  const sizeBytes = (data?.length ?? 0) + (extensions?.length ?? 0);
  const tooLarge = commandSizeError(sizeBytes, limitBytes);
  if (tooLarge !== null) return tooLarge;
  if (!isCheckingFSM(fsm)) return null;
  try {
    const command = sharesEntries && data !== null ? data : copyCommand(data);
    requireSync('checkCommand', fsm.checkCommand(command));
    return null;
  } catch (thrown) {
    return wrapError('ERR_INVALID_COMMAND', 'the state machine rejected the command', thrown);
  }
}
