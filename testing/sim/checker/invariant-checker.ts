import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import type { ApplyOutcome } from '../../../raft/future.ts';
import type { Log } from '../../../raft/ports/log.ts';
import { isHeartbeat, type RPCReply, type RPCRequest } from '../../../raft/ports/messages.ts';
import type { RestoreReader } from '../../../raft/ports/snapshot.ts';
import { RaftState } from '../../../raft/state.ts';
import type { DiskWatcher, DiskWrite } from '../disk/disk-image.ts';
import type { NetworkWatcher } from '../network/network.ts';
import type { FSMState } from '../world/sim-fsm.ts';
import { Facts } from './facts.ts';
import type { ConfigurationFact, EntryFact } from './log-facts.ts';
import type { CompletedChange } from './member-changes.ts';
import type { NodeView } from './node-view.ts';
import { endOfSnapshot } from './reference-rules.ts';

/** A client's call to a node, pending or completed. */
export interface ClientCall {
  /** The call's sequence number within the run, starting at 1. */
  readonly number: number;
  /** The operation, such as "apply". */
  readonly kind: string;
  /** The node that received the call. */
  readonly node: NodeView;
  /** The timeout in milliseconds; 0 or `undefined` means no timeout. */
  readonly timeoutMs?: number;
}

/** Simulation event hooks. Each invariant implements the ones it needs. */
export interface Watcher {
  /** A node has started a new process. */
  started?(node: NodeView): void;
  /** A node has finished a step. Called after every event of its process. */
  stepped?(node: NodeView, nowMs: number): void;
  /** A node was first observed to be the leader of `term`. */
  elected?(node: NodeView, term: number): void;
  /** A node acted as leader in a term that already has a different leader. */
  rivaled?(node: NodeView, term: number, leader: ServerID): void;
  /** `node` reported an index as committed. Called once per index, in order. */
  committed?(node: NodeView, index: number, entry: EntryFact): void;
  /** A node sent a request. `to` is the owner of the target address, if any. */
  requestSent?(node: NodeView, request: RPCRequest, to: NodeView | undefined): void;
  /** A request has arrived at a node. */
  requestArrived?(node: NodeView, request: RPCRequest): void;
  /** A node replied to a request. */
  replySent?(node: NodeView, request: RPCRequest, reply: RPCReply, to: NodeView | undefined): void;
  /** A node responded to a request with an error. Pipelined requests may not be reported. */
  errorSent?(node: NodeView, request: RPCRequest): void;
  /** A node read a reply. */
  replyReceived?(node: NodeView, reply: RPCReply): void;
  /** A node's connection attempt to `to` was refused. */
  dialRefused?(node: NodeView, to: NodeView | undefined): void;
  /** A node issued a disk write. */
  writeIssued?(node: NodeView, write: DiskWrite): void;
  /** A node renamed a snapshot into place. The rename is not yet durable. */
  snapshotAppeared?(node: NodeView): void;
  /** A write is durable. */
  writeSynced?(node: NodeView, write: DiskWrite): void;
  /** A disk failed a write. */
  writeFailed?(node: NodeView): void;
  /** An FSM applied an entry and is in `state` now. */
  applied?(node: NodeView, log: Log, state: FSMState): void;
  /** An FSM restored a snapshot, resulting in `state`. */
  restored?(node: NodeView, state: FSMState): void;
  /** A node told its FSM that the snapshot with `state` ends at `meta`. */
  positioned?(node: NodeView, state: FSMState, meta: RestoreReader['meta']): void;
  /** An FSM was called while another of its calls, `running`, had not returned. */
  overlapped?(node: NodeView, call: string, running: string): void;
  /** A user submitted a snapshot to restore. */
  offered?(state: FSMState): void;
  /** A user called `restore`. The result never settles if the node crashes first. */
  restoreCalled?(contents: ReadonlyMap<string, string>, result: Promise<Error | null>): void;
  /** An operator is recovering the cluster from one server. All others have been emptied. */
  recovering?(survivor: NodeView): void;
  /** A voter has lost its disk and keeps its ID. Every other server can recognize the loss. */
  emptied?(node: NodeView): void;
  /** `waitForApplied` succeeded with a read index that the leader returned. */
  waited?(node: NodeView): void;
  /** A recovery applied an entry, which may not have been committed, resulting in `state`. */
  replayed?(state: FSMState): void;
  /** A client started a call. */
  asked?(call: ClientCall): void;
  /** A client aborted its call. */
  gaveUp?(call: ClientCall): void;
  /** A call settled. The result is formatted as a string for comparison. */
  completed?(call: ClientCall, result: string): void;
  /** A client learned the outcome of a command. */
  outcome?(node: NodeView, command: Uint8Array, outcome: ApplyOutcome, index: number): void;
  /** A client saw a membership change succeed. */
  changed?(node: NodeView, change: CompletedChange): void;
  /** A linearizable read returned `state`. Index `floor` was acknowledged before it started. */
  read?(node: NodeView, floor: number, state: FSMState): void;
  /** A barrier completed at `state`. Index `floor` was acknowledged before it started. */
  passed?(node: NodeView, floor: number, state: FSMState): void;
  /** A leader was verified in `term`. `rival` is the latest term with a leader at call time. */
  verified?(node: NodeView, term: number, rival: number): void;
  /** A node shut itself down, with `cause` if any, and has had time to settle all calls. */
  retired?(node: NodeView, cause: Error | null): void;
  /** The run is over. */
  ended?(): void;
}

/** A property that must hold after every event of every run. */
export interface Invariant {
  /** The name shown in reports. */
  readonly name: string;
  /** The paper or source code that specifies the property. */
  readonly source: string;
  /** Creates a watcher for one run. Only the first call to `violated` is recorded. */
  watch(facts: Facts, violated: (message: string) => void): Watcher;
}

/**
 * The first invariant violation in a simulation run.
 *
 * @experimental
 */
export interface Violation {
  /** The name of the violated invariant. */
  readonly invariant: string;
  /** A description of the violation. */
  readonly message: string;
}

/**
 * Records simulation events in {@link Facts} and dispatches them to the invariants. Violations are
 * recorded rather than thrown, because an exception would propagate into the node under test.
 */
export class InvariantChecker implements DiskWatcher, NetworkWatcher {
  /** The global view of the run so far. */
  readonly facts: Facts;
  /** Handlers indexed by event kind; scanning every watcher per event would be too slow. */
  #handlers: { [K in keyof Watcher]?: NonNullable<Watcher[K]>[] } = {};
  readonly #byName = new Map<string, NodeView>();
  #violation: Violation | null = null;
  /** The index that each node's FSM last restored. */
  readonly #restored = new Map<NodeView, number>();
  /** The highest commit index that each node's current process may have taken from a snapshot. */
  readonly #claimed = new Map<NodeView, number>();

  /** @param recorder a passive watcher that sees each event before the invariants do */
  constructor(invariants: readonly Invariant[], recorder: Watcher, nowMs: () => number) {
    this.facts = new Facts(nowMs);
    this.watch(recorder);
    for (const { name, watch } of invariants) {
      this.watch(watch(this.facts, (message) => this.violated(name, message)));
    }
  }

  /** Adds a watcher. Watchers are called in registration order. */
  watch(watcher: Watcher): void {
    const isKind = (key: string): key is keyof Watcher => key in watcher;
    for (const kind of Object.keys(watcher).filter(isKind)) this.#add(kind, watcher[kind]);
  }

  /** Removes all watchers, for example after a manual recovery voids Raft's guarantees. */
  stopWatching(): void {
    this.#handlers = {};
  }

  /** The first violation, `null` while there is none. */
  get violation(): Violation | null {
    return this.#violation;
  }

  /** Records a violation, unless one has already been recorded. */
  violated(invariant: string, message: string): void {
    this.#violation ??= { invariant, message };
  }

  /** Registers a node under its ID and address. */
  addNode(node: NodeView): void {
    this.facts.nodes.push(node);
    this.#byName.set(node.id, node);
    this.#byName.set(node.address, node);
  }

  /** A node started a new process. */
  started(node: NodeView): void {
    this.#byName.set(node.address, node);
    this.#restored.delete(node);
    this.#claimed.delete(node);
    this.facts.started(node);
    for (const handler of this.#handlersFor('started')) handler(node);
  }

  /** Checks the invariants after a node's step. */
  stepped(node: NodeView, nowMs = 0): void {
    const { raft } = node;
    if (raft !== null) {
      if (raft.state() === RaftState.Leader) this.#observeLeader(node, raft.currentTerm());
      this.#observeCommitIndex(node, raft.commitIndex(), raft.currentTerm());
    }
    for (const handler of this.#handlersFor('stepped')) handler(node, nowMs);
    this.facts.stepped(node);
  }

  #observeCommitIndex(node: NodeView, index: number, term: number): void {
    const upTo = index > this.#claimedBySnapshots(node, index) ? index : 0;
    while (this.facts.committedUpTo < upTo) this.#commit(node, term);
  }

  /** A node sent a request. */
  requestSent(from: ServerAddress, to: ServerAddress, request: RPCRequest): void {
    const node = this.#node(from);
    this.facts.replies.requestSent(request, this.facts.nowMs);
    const leads =
      request.kind === 'AppendEntriesRequest' || request.kind === 'InstallSnapshotRequest';
    // Term 0 marks an identity probe; no leader or candidate uses it.
    if ('term' in request && request.term === 0) return;
    if (leads) this.#observeLeader(node, request.term);
    // Followers get the commit index before the leader publishes it, which waits for its disk.
    if (request.kind === 'AppendEntriesRequest') {
      this.#observeCommitIndex(node, request.leaderCommitIndex, request.term);
      if (isHeartbeat(request)) this.facts.heartbeatSent(node, request.restoring === true);
    }
    for (const handler of this.#handlersFor('requestSent'))
      handler(node, request, this.#byName.get(to));
  }

  /** A request has arrived. */
  requestArrived(to: ServerAddress, request: RPCRequest): void {
    this.facts.replies.requestArrived(request, this.facts.nowMs);
    const node = this.#node(to);
    this.facts.requestArrived(node, request);
    for (const handler of this.#handlersFor('requestArrived')) handler(node, request);
  }

  /** A node sent a reply. */
  replySent(from: ServerAddress, to: ServerAddress, request: RPCRequest, reply: RPCReply): void {
    const node = this.#node(from);
    this.facts.replies.replySent(node.id, request, reply, this.facts.nowMs);
    this.facts.responded(node, request);
    const receiver = this.#byName.get(to);
    for (const handler of this.#handlersFor('replySent')) handler(node, request, reply, receiver);
  }

  /** A node responded with an error. */
  errorSent(from: ServerAddress, request: RPCRequest): void {
    const node = this.#node(from);
    this.facts.responded(node, request);
    for (const handler of this.#handlersFor('errorSent')) handler(node, request);
  }

  /** A node read a reply. */
  replyReceived(to: ServerAddress, reply: RPCReply): void {
    const node = this.#node(to);
    this.facts.replies.replyReceived(node.id, reply, this.facts.nowMs);
    for (const handler of this.#handlersFor('replyReceived')) handler(node, reply);
  }

  /** A connection that a node opened was refused. */
  dialRefused(from: ServerAddress, to: ServerAddress): void {
    const node = this.#byName.get(from);
    // The dialer may be a client rather than a node.
    if (node === undefined) return;
    for (const handler of this.#handlersFor('dialRefused')) handler(node, this.#byName.get(to));
  }

  writeIssued(name: string, write: DiskWrite): void {
    const node = this.#node(name);
    if (write.kind === 'store' || write.kind === 'replace') {
      this.facts.recordEntries(node, write.logs);
    }
    for (const handler of this.#handlersFor('writeIssued')) handler(node, write);
  }

  snapshotAppeared(name: string): void {
    const node = this.#node(name);
    // A restore's index is higher than the offered one if the log has passed that. A leader
    // finishes a restore in progress even after losing leadership.
    const { index, term } = endOfSnapshot(node.disk.issued);
    const hasLed = this.facts.leaderOf(term) === node.id && node.raft?.currentTerm() === term;
    if (hasLed && node.disk.issued.lastIndex < index) this.facts.restoreIndexes.add(index);
    for (const handler of this.#handlersFor('snapshotAppeared')) handler(node);
  }

  writeSynced(name: string, write: DiskWrite): void {
    const node = this.#node(name);
    for (const handler of this.#handlersFor('writeSynced')) handler(node, write);
  }

  writeFailed(name: string): void {
    const node = this.#node(name);
    for (const handler of this.#handlersFor('writeFailed')) handler(node);
  }

  /** An FSM applied an entry. */
  applied(node: NodeView, log: Log, state: FSMState): void {
    this.facts.stateIndexes.set(node.id, log.index);
    for (const handler of this.#handlersFor('applied')) handler(node, log, state);
  }

  /** An FSM restored a snapshot. */
  restored(node: NodeView, state: FSMState): void {
    this.#restored.set(node, state.index);
    this.facts.stateIndexes.set(node.id, state.index);
    for (const handler of this.#handlersFor('restored')) handler(node, state);
  }

  /** A node told its FSM the index and term of the snapshot that it restored. */
  positioned(node: NodeView, state: FSMState, meta: RestoreReader['meta']): void {
    for (const handler of this.#handlersFor('positioned')) handler(node, state, meta);
  }

  /** A node made overlapping calls to its FSM. */
  overlapped(node: NodeView, call: string, running: string): void {
    for (const handler of this.#handlersFor('overlapped')) handler(node, call, running);
  }

  /** A user submitted a snapshot to restore. */
  offered(state: FSMState): void {
    this.facts.hasUserRestores = true;
    this.facts.restoreIndexes.add(state.index);
    for (const handler of this.#handlersFor('offered')) handler(state);
  }

  /** Reports a `restore` call, with the keys and values in its snapshot. */
  restoreCalled(contents: ReadonlyMap<string, string>, result: Promise<Error | null>): void {
    for (const handler of this.#handlersFor('restoreCalled')) handler(contents, result);
  }

  /** An operator is recovering the cluster from `node`, whose log ends at `recovery.index`. */
  recovering(node: NodeView, recovery: ConfigurationFact): void {
    this.facts.recordRecovery(node, recovery);
    for (const handler of this.#handlersFor('recovering')) handler(node);
  }

  /** A voter has lost its disk, and the rule for emptied voters covers it. */
  emptied(node: NodeView): void {
    for (const handler of this.#handlersFor('emptied')) handler(node);
  }

  /** A node's `waitForApplied` succeeded with a read index from the leader. */
  waited(node: NodeView): void {
    for (const handler of this.#handlersFor('waited')) handler(node);
  }

  /** A recovery applied an entry. */
  replayed(state: FSMState): void {
    for (const handler of this.#handlersFor('replayed')) handler(state);
  }

  /** A client started a call. */
  asked(call: ClientCall): void {
    for (const handler of this.#handlersFor('asked')) handler(call);
  }

  /** A client aborted its call. */
  gaveUp(call: ClientCall): void {
    for (const handler of this.#handlersFor('gaveUp')) handler(call);
  }

  /** A client's call settled. */
  completed(call: ClientCall, result: string): void {
    for (const handler of this.#handlersFor('completed')) handler(call, result);
  }

  /** A client learned the outcome of its command. */
  outcome(node: NodeView, command: Uint8Array, outcome: ApplyOutcome, index: number): void {
    if (outcome === 'applied') this.facts.acknowledge(index);
    for (const handler of this.#handlersFor('outcome')) handler(node, command, outcome, index);
  }

  /** A client saw its membership change succeed. */
  changed(node: NodeView, change: CompletedChange): void {
    for (const handler of this.#handlersFor('changed')) handler(node, change);
  }

  /** A client read a state that must not be older than index `floor`. */
  read(node: NodeView, floor: number, state: FSMState): void {
    for (const handler of this.#handlersFor('read')) handler(node, floor, state);
    this.facts.acknowledge(state.index);
  }

  /** A barrier completed. The node's state must not be older than index `floor`. */
  passed(node: NodeView, floor: number, state: FSMState): void {
    for (const handler of this.#handlersFor('passed')) handler(node, floor, state);
  }

  /** A leader was verified in `term`. `rival` is the latest term with a leader at call time. */
  verified(node: NodeView, term: number, rival: number): void {
    for (const handler of this.#handlersFor('verified')) handler(node, term, rival);
  }

  /** A node stopped, either on a fatal error (`cause`) or by shutting down. */
  retired(node: NodeView, cause: Error | null): void {
    for (const handler of this.#handlersFor('retired')) handler(node, cause);
  }

  /** Runs the end-of-run checks. */
  ended(): void {
    for (const handler of this.#handlersFor('ended')) handler();
  }

  #observeLeader(node: NodeView, term: number): void {
    const leader = this.facts.leaderOf(term);
    if (leader === node.id) return;
    if (leader !== undefined) {
      for (const handler of this.#handlersFor('rivaled')) handler(node, term, leader);
      return;
    }
    this.facts.recordLeader(node, term);
    for (const handler of this.#handlersFor('elected')) handler(node, term);
  }

  /**
   * Returns the index up to which a node's commit index may come from snapshots alone. Snapshots do
   * not prove commitment, because a user restore is applied before it reaches a quorum. The
   * leader's snapshot replaces it on disk and in the FSM just before the node resets its commit
   * index.
   */
  #claimedBySnapshots(node: NodeView, known: number): number {
    const newest = Math.max(node.disk.issued.snapshotIndex, this.#restored.get(node) ?? 0);
    const before = this.#claimed.get(node) ?? 0;
    const claimed = known < before ? newest : Math.max(before, newest);
    if (claimed !== before) this.#claimed.set(node, claimed);
    return claimed;
  }

  #commit(node: NodeView, term: number): void {
    const index = this.facts.committedUpTo + 1;
    const entry = this.facts.recordCommit(node, index, term);
    for (const handler of this.#handlersFor('committed')) handler(node, index, entry);
  }

  #handlersFor<K extends keyof Watcher>(kind: K): readonly NonNullable<Watcher[K]>[] {
    return this.#handlers[kind] ?? [];
  }

  #add<K extends keyof Watcher>(kind: K, handler: Watcher[K]): void {
    if (handler === undefined) return;
    this.#handlers[kind] ??= [];
    this.#handlers[kind]?.push(handler);
  }

  #node(name: string): NodeView {
    const node = this.#byName.get(name);
    if (node === undefined) throw new Error(`unknown node ${name}`);
    return node;
  }
}
