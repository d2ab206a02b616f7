import { utf8 } from '../../../../internal/bytes.ts';
import type { Future } from '../../../../raft/future.ts';
import type { RaftNode } from '../../../../raft/node.ts';
import type { SnapshotMeta } from '../../../../raft/ports/snapshot.ts';
import type { InvariantChecker } from '../../../../testing/sim/checker/invariant-checker.ts';
import { SimFSM } from '../../../../testing/sim/world/sim-fsm.ts';
import type { CallLimit } from './calls.ts';

/** A restore is given an index so far ahead that the log does not get there while it is copied. */
const RESTORE_AHEAD = 200;

async function* asStream(bytes: Uint8Array): AsyncGenerator<Uint8Array, void> {
  yield bytes;
}

/** A state that a user wants a cluster to have. */
export interface UserState {
  /** At which index it will stand, as it says itself. */
  readonly index: number;
  /** Asks the node to replace the state of the cluster. */
  restore(limit: CallLimit): Future;
}

/**
 * Makes a state for the cluster of a leader, and shows it to the checker.
 *
 * @param number tells it from others
 * @param aheadBy how far its index is after the end of the log
 */
export async function newUserState(
  raft: RaftNode,
  checker: InvariantChecker,
  number: number,
  aheadBy = RESTORE_AHEAD,
): Promise<UserState> {
  const ahead = raft.lastIndex() + aheadBy;
  const index = ahead + 1;
  const bytes = utf8(`${index} 0 ${number}\nk1 restored${number} ${index}\n`);
  const meta: SnapshotMeta = {
    version: 1,
    id: 'from a user',
    index: ahead,
    term: raft.currentTerm(),
    peers: null,
    configuration: raft.getConfiguration().configuration(),
    configurationIndex: 1,
    size: bytes.length,
  };
  const told = { applied() {}, restored: checker.offered.bind(checker) };
  await new SimFSM(told, null).restore(asStream(bytes));
  return { index, restore: (limit) => raft.restore(meta, asStream(bytes), limit) };
}
