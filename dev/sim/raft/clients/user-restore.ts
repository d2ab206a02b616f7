import { utf8 } from '../../../../internal/bytes.ts';
import { votersOf } from '../../../../raft/configuration.ts';
import { hasCode } from '../../../../raft/errors.ts';
import type { Future } from '../../../../raft/future.ts';
import type { RaftNode } from '../../../../raft/node.ts';
import type { SnapshotMeta } from '../../../../raft/ports/snapshot.ts';
import type { InvariantChecker } from '../../../../testing/sim/checker/invariant-checker.ts';
import { endOf, endOfSnapshot } from '../../../../testing/sim/checker/reference-rules.ts';
import { SimFSM } from '../../../../testing/sim/world/sim-fsm.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import type { ClientHistory } from '../../client-history.ts';
import { type CallLimit, UNLIMITED } from './calls.ts';

/** A restore's index is this far ahead, so that the log cannot reach it during the copy. */
const RESTORE_AHEAD = 200;
/** Errors after which `restore` guarantees that the state is unchanged. */
const UNCHANGED = [
  'ERR_NOT_LEADER',
  'ERR_ENQUEUE_TIMEOUT',
  'ERR_LEADERSHIP_TRANSFER_IN_PROGRESS',
  'ERR_RESTORE_IN_PROGRESS',
  'ERR_RESTORE_TOO_EARLY',
  'ERR_SNAPSHOT',
] as const;
/** Distinguishes the operator's snapshots from those of clients and scripts. */
const OPERATOR_NUMBER = -100;

async function* asStream(bytes: Uint8Array): AsyncGenerator<Uint8Array, void> {
  yield bytes;
}

function leftStateUnchanged(error: Error): boolean {
  return UNCHANGED.some((code) => hasCode(error, code));
}

/** Adds every restore to `history`, whether a client, a script or the operator calls it. */
export function recordRestores(checker: InvariantChecker, history: ClientHistory): void {
  checker.watch({
    restoreCalled(contents, result) {
      const operation = history.begin({ op: 'restore', contents });
      void result.then((error) => {
        if (error === null) operation.completed(undefined);
        else if (leftStateUnchanged(error)) operation.denied();
      });
    },
  });
}

/** A user-supplied snapshot to restore. */
export interface UserState {
  /** The index it will be restored at, which is also embedded in its data. */
  readonly index: number;
  /** Asks the node to replace the state of the cluster. */
  restore(limit: CallLimit): Future;
}

/**
 * Creates a user snapshot for the leader's cluster and registers it with the checker.
 *
 * @param number a unique ID for the snapshot
 * @param aheadBy the distance from the last log index to the snapshot's index
 */
export async function newUserState(
  raft: RaftNode,
  checker: InvariantChecker,
  number: number,
  aheadBy = RESTORE_AHEAD,
): Promise<UserState> {
  const ahead = raft.lastIndex() + aheadBy;
  const index = ahead + 1;
  const key = 'k1';
  const value = `restored${number}`;
  const bytes = utf8(`${index} 0 ${number}\n${key} ${value} ${index}\n`);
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
  const observer = { applied() {}, restored: checker.offered.bind(checker) };
  await new SimFSM(observer, null).restore(asStream(bytes));
  const restore = (limit: CallLimit): Future => {
    const { restoresInDoubt } = checker.facts;
    const earlier = [...restoresInDoubt];
    // Stays in the set if the node crashes and the future never settles.
    restoresInDoubt.add(bytes);
    const future = raft.restore(meta, asStream(bytes), limit);
    checker.restoreCalled(new Map([[key, value]]), future.error());
    void future.error().then((error) => {
      if (error === null) for (const one of [...earlier, bytes]) restoresInDoubt.delete(one);
      else if (leftStateUnchanged(error)) restoresInDoubt.delete(bytes);
    });
    return future;
  };
  return { index, restore };
}

/**
 * True if every server waits until a restore has finished. That requires pre-vote, and a grace
 * period that is longer than the restore, in which a durable FSM blocks twice.
 */
export function toleratesBlockingRestores(
  { nodes, world }: SupervisedCluster,
  durableShare = 0,
): boolean {
  const { oldNodes, restoreMs, restoreBlockMs, restoreGraceMs } = world.profile;
  const blocks = durableShare > 0 ? 2 : 1;
  if (oldNodes || restoreMs + blocks * restoreBlockMs >= restoreGraceMs) return false;
  return nodes.every(({ profile }) => !profile.preVoteDisabled);
}

/** Retries a restore on the leader, as an operator would, until none has an unknown outcome. */
export function restoreAgain(cluster: SupervisedCluster, everyMs: number): void {
  const { checker, scheduler } = cluster.world;
  let waitingFor: unknown = null;
  const attempt = (): void => {
    if (checker.facts.restoresInDoubt.size === 0) return;
    scheduler.schedule(everyMs, attempt);
    const leader = cluster.newestLeader();
    const { process, raft } = leader ?? {};
    if (!process || !raft || process === waitingFor) return;
    waitingFor = process;
    process.deliver(0, async () => {
      const { index, restore } = await newUserState(raft, checker, OPERATOR_NUMBER);
      if ((await restore(UNLIMITED).error()) === null) checker.facts.acknowledge(index);
      if (waitingFor === process) waitingFor = null;
    });
  };
  attempt();
}

/**
 * True if the leader rejects every restore with `ERR_RESTORE_TOO_EARLY`, as Go does: it does not
 * know that its configuration is committed, and at least half the voters have interrupted restores.
 * This does not excuse a leader that appended the configuration itself, after checking its quorum.
 */
export function cannotRestoreAgain(cluster: SupervisedCluster): boolean {
  const leader = cluster.newestLeader();
  const [newest] = leader === undefined ? [] : cluster.world.checker.facts.configurationsOf(leader);
  if (!leader?.raft || newest === undefined) return false;
  if (leader.raft.commitIndex() >= newest.index) return false;
  const log = leader.disk.issued;
  if (log.termAt(newest.index) === leader.raft.currentTerm()) return false;
  const voters = votersOf(newest.configuration).map(({ id }) => id);
  const interrupted = cluster.nodes
    .filter(({ id }) => voters.includes(id))
    .map(({ disk }) => endOfSnapshot(disk.issued))
    .filter(({ index, term }) => (log.termAt(Math.min(index, endOf(log).index)) ?? term) !== term);
  return 2 * interrupted.length >= voters.length;
}
