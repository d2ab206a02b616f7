import { RaftError } from '../internal/raft-error.ts';
import type { ServerID } from '../raft/configuration.ts';

/** Ends the calls of a replica that is closed. */
export function closed(): RaftError {
  return new RaftError('ERR_RAFT_SHUTDOWN', 'this replica is closed');
}

/** Stops a replica that is no member any more. */
export function removed(id: ServerID): RaftError {
  const text = `${id} was removed from the cluster; started again, it would join as a new member`;
  return new RaftError('ERR_REMOVED', text);
}
