import { RaftError } from '../../internal/raft-error.ts';
import { asError } from '../errors.ts';

/**
 * The snapshot store failed during a build. The node does not fall back to the live FSM, which
 * would pause commands only to fail in the same store.
 */
export class SnapshotStoreError extends RaftError {
  constructor(thrown: unknown, failure = 'failed to persist snapshot') {
    const cause = asError(thrown);
    super('ERR_SNAPSHOT', `${failure}: ${cause.message}`, { cause });
  }
}
