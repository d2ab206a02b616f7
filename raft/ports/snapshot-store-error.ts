import { RaftError } from '../../internal/raft-error.ts';
import { asError } from '../errors.ts';

/**
 * The snapshot store failed during a build. The node does not fall back to a snapshot of the live
 * FSM, because that would pause commands and then fail in the same store.
 */
export class SnapshotStoreError extends RaftError {
  constructor(thrown: unknown, failure = 'failed to persist snapshot') {
    const cause = asError(thrown);
    super('ERR_SNAPSHOT', `${failure}: ${cause.message}`, { cause });
  }
}
