import { RaftError } from '../../../internal/raft-error.ts';
import { checkConfiguration } from '../../configuration.ts';
import { asError } from '../../errors.ts';
import { isLogType } from '../../ports/log.ts';
import type { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import { SnapshotVersionMax } from '../../ports/snapshot.ts';
import { configurationOf } from '../shared/configuration-of.ts';
import type { NodeState } from '../shared/node-state.ts';

/** Returns an error for entries that no correct leader would send, or null. */
export function malformedEntriesError(
  node: NodeState,
  request: AppendEntriesRequest,
): Error | null {
  let index = request.prevLogEntry;
  let term = request.prevLogTerm;
  if (term > request.term || (index === 0 && term > 0)) {
    const text = `invalid prevLogTerm ${term} for prevLogEntry ${index} in term ${request.term}`;
    return new RaftError('ERR_MALFORMED_REQUEST', text);
  }
  for (const entry of request.entries ?? []) {
    index += 1;
    if (entry.index !== index || entry.term < term || entry.term > request.term) {
      return new RaftError(
        'ERR_MALFORMED_REQUEST',
        `expected entry ${index} with a term from ${term} to ${request.term}, ` +
          `got entry ${entry.index} of term ${entry.term}`,
      );
    }
    term = entry.term;
    try {
      const configuration = configurationOf(node, entry);
      if (configuration !== null) checkConfiguration(configuration);
      if (!isLogType(entry.type))
        throw new RaftError('ERR_UNKNOWN_LOG_TYPE', `unknown type ${entry.type}`);
    } catch (thrown) {
      const error = asError(thrown);
      node.logger.warn({ index, error }, 'failed to append entry');
      return error;
    }
  }
  return null;
}

/** Returns an error for an unsupported snapshot version or invalid metadata, or null. */
export function malformedSnapshotError(request: InstallSnapshotRequest): RaftError | null {
  const { snapshotVersion: version } = request;
  if (version < 0 || version > SnapshotVersionMax) {
    return new RaftError('ERR_UNSUPPORTED_SNAPSHOT', `unsupported snapshot version ${version}`);
  }
  const { term, lastLogTerm, lastLogIndex, configurationIndex, size } = request;
  const isValid =
    lastLogTerm <= term &&
    configurationIndex <= lastLogIndex &&
    lastLogIndex > 0 &&
    // Half of the safe integer range must remain available for later entries.
    lastLogIndex <= 2 ** 52 &&
    size >= 0;
  if (isValid) return null;
  return new RaftError(
    'ERR_MALFORMED_REQUEST',
    `invalid snapshot metadata from the leader of term ${term}: last entry ${lastLogIndex} ` +
      `of term ${lastLogTerm}, configuration at ${configurationIndex}, ${size} bytes`,
  );
}
