import type { Timeout, TimeoutOptions } from '../../index.ts';
import { isAbortSignal } from '../../internal/abort.ts';
import { assertOptions } from '../../internal/checks.ts';
import { parseTimeout } from '../../raft/internal.ts';

/** The default timeout of a call that needs the leader, in milliseconds. */
export const DEFAULT_TIMEOUT_MS = 10_000;

/**
 * Validates and copies a call's timeout. A signal without `timeout` keeps the default, because
 * passing a signal is not a request to wait forever. Throws `ERR_INVALID_ARGUMENT`.
 *
 * @param otherKeys additional keys to allow in the options object
 */
export function readTimeout(given: Timeout = DEFAULT_TIMEOUT_MS, ...otherKeys: string[]): Timeout {
  if (typeof given !== 'object') return parseTimeout(given).timeoutMs;
  if (isAbortSignal(given)) return { timeout: DEFAULT_TIMEOUT_MS, signal: given };
  const keys = ['timeout', 'signal', ...otherKeys];
  const { timeout = DEFAULT_TIMEOUT_MS, signal } = assertOptions('options', given, keys);
  const copy = { timeout, signal } as TimeoutOptions;
  parseTimeout(copy);
  return copy;
}
