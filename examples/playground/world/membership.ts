import type { Calls } from '../../../dev/sim/raft/clients/calls.ts';
import { codeOf } from '../../../raft/errors.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import type { Name } from './frame.ts';
import type { Recorder } from './recorder.ts';

/** Timeout for a membership change, including a new voter's catch-up. */
const MEMBERSHIP_TIMEOUT_MS = 2_000;
/** How often a pending change looks for a leader to ask. */
const RETRY_INTERVAL_MS = 100;
/** Time for a removed server to learn of its removal before it is shut down. */
const REMOVAL_GRACE_MS = 100;

/** Why a membership change failed, by error code. */
const REASONS: Readonly<Record<string, string>> = {
  ERR_INVALID_CONFIGURATION: 'A cluster needs at least one voter.',
  ERR_NO_QUORUM: 'The remaining voters would not have a quorum.',
  ERR_SERVER_NOT_READY: 'The leader could not bring its log up to date.',
  ERR_ENQUEUE_TIMEOUT: 'An earlier membership change is still in progress.',
  ERR_NOT_LEADER: 'The leader stepped down.',
  ERR_LEADERSHIP_LOST: 'The leader stepped down. The next leader may still commit the change.',
};

const reasonFor = (error: Error): string => REASONS[codeOf(error)] ?? error.message;

/** The errors after which a removal is not retried. */
const REFUSALS: ReadonlySet<string> = new Set(['ERR_INVALID_CONFIGURATION', 'ERR_NO_QUORUM']);

/** The latest request to add or remove a server. It replaces any earlier one. */
interface Change {
  readonly node: SimNode;
  readonly isRemoval: boolean;
  /** The leader's process that has yet to respond, or `null`. */
  asked: SimProcess | null;
  isCommitted: boolean;
}

/** Adds and removes servers, retrying through elections and failures. */
export class Membership {
  readonly #cluster: SupervisedCluster;
  readonly #recorder: Recorder;
  readonly #calls: Calls;
  readonly #onRemoved: (node: SimNode) => void;
  readonly #changes = new Map<Name, Change>();

  /** @param onRemoved called when a removed server is to be shut down */
  constructor(
    cluster: SupervisedCluster,
    recorder: Recorder,
    calls: Calls,
    onRemoved: (node: SimNode) => void,
  ) {
    this.#cluster = cluster;
    this.#recorder = recorder;
    this.#calls = calls;
    this.#onRemoved = onRemoved;
  }

  /** Adds a server as a voter once it has caught up. */
  add(node: SimNode): void {
    this.#begin(node, false);
  }

  /** Removes a server, unless there is no leader or the leader refuses. */
  remove(node: SimNode): void {
    const { id } = node;
    if (this.#changes.get(id)?.isRemoval) return;
    if (this.#cluster.newestLeader() === undefined) {
      return this.#recordEvent(id, 'cannot be removed', 'The cluster has no leader.');
    }
    const why = 'The membership change is a log entry that must be committed.';
    this.#recordEvent(id, 'is being removed', why);
    this.#begin(node, true);
  }

  #begin(node: SimNode, isRemoval: boolean): void {
    const change = { node, isRemoval, asked: null, isCommitted: false };
    this.#changes.set(node.id, change);
    this.#keepAsking(change);
  }

  #isLatest(change: Change): boolean {
    return this.#changes.get(change.node.id) === change;
  }

  /** A leader that is killed or paused never responds, so this polls for a new one. */
  #keepAsking(change: Change): void {
    if (!this.#isLatest(change) || change.isCommitted) return;
    const leader = this.#cluster.newestLeader();
    const isPossible = change.isRemoval || change.node.isUp;
    if (leader !== undefined && leader.process !== change.asked && isPossible) {
      this.#ask(leader, change);
    }
    this.#cluster.world.scheduler.schedule(RETRY_INTERVAL_MS, () => this.#keepAsking(change));
  }

  #ask(leader: SimNode, change: Change): void {
    const { process } = leader;
    const { id, address } = change.node;
    change.asked = process;
    const ended = (error: Error | null): void => {
      if (!this.#isLatest(change) || change.asked !== process) return;
      change.asked = null;
      if (error === null) this.#committed(change);
      else this.#failed(change, error);
    };
    process?.deliver(0, () => {
      const { raft } = leader;
      // A paused leader may resume long after the request was replaced.
      if (raft === null || !this.#isLatest(change)) return;
      const future = change.isRemoval
        ? raft.removeServer(id, 0, MEMBERSHIP_TIMEOUT_MS)
        : raft.addVoter(id, address, 0, MEMBERSHIP_TIMEOUT_MS);
      this.#calls.track(leader, change.isRemoval ? 'remove' : 'add-voter', future, { ended });
    });
  }

  #committed(change: Change): void {
    change.isCommitted = true;
    if (!change.isRemoval) return;
    this.#cluster.world.scheduler.schedule(REMOVAL_GRACE_MS, () => {
      if (this.#isLatest(change)) this.#onRemoved(change.node);
    });
  }

  #failed({ node: { id }, isRemoval }: Change, error: Error): void {
    if (isRemoval && REFUSALS.has(codeOf(error))) {
      this.#changes.delete(id);
      return this.#recordEvent(id, 'cannot be removed', reasonFor(error));
    }
    const what = isRemoval ? 'has not left yet' : 'has not joined yet';
    this.#recordEvent(id, `${what}, and will try again`, reasonFor(error));
  }

  #recordEvent(server: Name, what: string, why: string): void {
    this.#recorder.recordEvent({ server, text: `${server} ${what}.`, why, isDetail: false });
  }
}
