import type { RaftErrorCode } from '../internal/raft-error.ts';
import { codeOf, isCorruptionError } from '../raft/errors.ts';

/** The errors of decoders that {@link isCorruptionError} does not cover. */
const DECODER_CODES: readonly RaftErrorCode[] = [
  'ERR_MALFORMED_CONFIGURATION',
  'ERR_STATE_CORRUPT',
  'ERR_UNSUPPORTED_SNAPSHOT',
];
/** A file is missing, or the disk cannot read it. */
const SYSTEM_CODES = ['ENOENT', 'ENOTDIR', 'EISDIR', 'EIO'];

/**
 * Returns if an error from reading a data directory shows that the data is corrupt or from a newer
 * release. Rethrows any other error, such as `EACCES`, a failed allocation or a bug, because the
 * data may be intact.
 */
export function throwUnlessCorruption(error: unknown): undefined {
  if (isCorruptionError(error)) return;
  if (![...DECODER_CODES, ...SYSTEM_CODES].includes(codeOf(error))) throw error;
}
