import { bytesEqual } from '../../internal/bytes.ts';
import { requireSync } from '../../internal/callbacks.ts';
import { throwInvalid } from '../../internal/checks.ts';
import { remove } from '../../internal/files/node-file-system.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { resolvesWithin, sleep } from '../../internal/time/wait.ts';
import { assertIndex, assertString, listOf, oneOf } from '../../internal/validators.ts';
import { newMeterSink } from '../../observer/meter-sink.ts';
import { type Config, clockOf, copyConfig } from '../../raft/config.ts';
import type { Configuration, ServerAddress, ServerID } from '../../raft/configuration.ts';
import type { FilterFn, Observation, ObservationSink } from '../../raft/node.ts';
import type { DurableFSM } from '../../raft/ports/durable-fsm.ts';
import { checkSnapshot, type FSM } from '../../raft/ports/fsm.ts';
import type { LogStore } from '../../raft/ports/log.ts';
import { type Raft, startNode } from '../../raft/raft.ts';
import { RaftState, raftStateToString } from '../../raft/state.ts';
import type { FileSnapshotStore } from '../../snapshot/file/file-snapshot-store.ts';
import type { InmemStore } from '../../store/inmem-store.ts';
import type { InmemTransport } from '../../transport/inmem-transport.ts';
import { persistToBytes } from '../fake/fake-snapshot.ts';
import { firstDifference } from '../sim/user-fsm/first-difference.ts';
import { isSameState } from '../sim/user-fsm/state-comparison.ts';
import { getMockFSM, type MockFSM } from './mock-fsm.ts';

/** The components of one node in a {@link Cluster}. */
export interface ClusterParts {
  readonly id: ServerID;
  readonly conf: Config;
  readonly store: InmemStore;
  /** The node's log store: `store`, a monotonic wrapper, or a commit-tracking store. */
  readonly logs: LogStore;
  readonly snap: FileSnapshotStore;
  /** Directories that are removed with the cluster. */
  readonly dirs: readonly string[];
  readonly fsm: FSM | DurableFSM;
  readonly trans: InmemTransport;
}

/** A node of a test cluster and its components; see {@link Cluster.node}. */
export interface ClusterNode {
  /** The node. */
  readonly raft: Raft;
  /** The server ID. Go: `r.localID`. */
  readonly id: ServerID;
  /** The transport address. Go: `r.localAddr`. */
  readonly address: ServerAddress;
  /** The config that the node started with, including its `localID`. Go: `r.config()`. */
  readonly conf: Config;
  /** The state machine. Go: `r.fsm`. */
  readonly fsm: FSM | DurableFSM;
  /** The log store. Go: `r.logs`. */
  readonly logs: LogStore;
  /** The stable store. Go: `r.stable`. */
  readonly stable: InmemStore;
  /** The snapshot store. Go: `r.snapshots`. */
  readonly snaps: FileSnapshotStore;
  /** The transport. Go: `r.trans`. */
  readonly trans: InmemTransport;
}

/** A running node and its components. */
interface StartedNode extends ClusterParts {
  readonly raft: Raft;
}

/** Constructor arguments for {@link Cluster}. */
export interface ClusterInit {
  readonly conf: Config;
  readonly longstopTimeout: number;
  /** Returns components for a restart: the same stores, with a new state machine and transport. */
  readonly renew: (parts: ClusterParts) => ClusterParts;
}

/** Maximum number of unread observations. Further ones are dropped, as in Go. */
const CAPACITY = 1024;

/** Buffers a cluster's observations until a test reads them. */
class Observations implements ObservationSink {
  readonly #clock: Clock;
  readonly #unread: Observation[] = [];
  readonly #wakers = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  observe(observation: Observation): undefined {
    if (this.#unread.length < CAPACITY) this.#unread.push(observation);
    for (const wake of this.#wakers) wake();
  }

  /**
   * Reads observations until one passes `filter`.
   *
   * @param timeoutMs timeout in milliseconds, or 0 for none
   * @returns true if an observation matched, false on timeout
   */
  async next(filter: FilterFn | null, timeoutMs: number): Promise<boolean> {
    let timedOut = false;
    let wake = (): void => {};
    const timer =
      timeoutMs > 0
        ? this.#clock.setTimer(timeoutMs, () => {
            timedOut = true;
            wake();
          })
        : undefined;
    try {
      for (;;) {
        for (let o = this.#unread.shift(); o !== undefined; o = this.#unread.shift()) {
          if (filter === null || requireSync('filter', filter(o))) return true;
        }
        if (timedOut) return false;
        await new Promise<void>((resolve) => {
          wake = resolve;
          this.#wakers.add(wake);
        });
        this.#wakers.delete(wake);
      }
    } finally {
      timer?.cancel();
    }
  }
}

/**
 * An in-process test cluster, created by {@link makeCluster}. Methods that wait for a condition
 * time out after `longstopTimeout`, rejecting with an `ERR_TEST_CLUSTER` error that lists each
 * node's state. Go: the `cluster` returned by `MakeCluster`.
 */
export class Cluster {
  /** The base config shared by all nodes. For a node's own config, see {@link Cluster.node}. */
  readonly conf: Config;
  /**
   * Time allowed for a commit to reach all nodes, in milliseconds: twice the heartbeat timeout plus
   * the commit timeout.
   */
  readonly propagateTimeout: number;
  /** The timeout for methods that wait, in milliseconds. */
  readonly longstopTimeout: number;
  /** Receives the nodes' observations. Register it with nodes that you add yourself. */
  readonly observer: ObservationSink;
  readonly #observations: Observations;
  readonly #clock: Clock;
  readonly #renew: ClusterInit['renew'];
  readonly #nodes: StartedNode[] = [];
  readonly #removed: StartedNode[] = [];

  /** @internal Use {@link makeCluster}. */
  constructor({ conf, longstopTimeout, renew }: ClusterInit) {
    this.conf = conf;
    this.#clock = clockOf(conf);
    this.propagateTimeout = 2 * conf.heartbeatTimeout + conf.commitTimeout;
    this.longstopTimeout = longstopTimeout;
    this.#observations = new Observations(this.#clock);
    this.observer = this.#observations;
    this.#renew = renew;
  }

  /** The nodes, in creation order. */
  get rafts(): readonly Raft[] {
    return this.#nodes.map(({ raft }) => raft);
  }

  /** The state machines, in the same order as `rafts`. */
  get fsms(): readonly (FSM | DurableFSM)[] {
    return this.#nodes.map(({ fsm }) => fsm);
  }

  /** The log and stable stores, in the same order as `rafts`. */
  get stores(): readonly InmemStore[] {
    return this.#nodes.map(({ store }) => store);
  }

  /** The snapshot stores, in the same order as `rafts`. */
  get snaps(): readonly FileSnapshotStore[] {
    return this.#nodes.map(({ snap }) => snap);
  }

  /** The transports, in the same order as `rafts`. */
  get trans(): readonly InmemTransport[] {
    return this.#nodes.map(({ trans }) => trans);
  }

  /** The snapshot directories, which `close()` removes. Empty with a virtual clock. */
  get dirs(): readonly string[] {
    return this.#allNodes().flatMap(({ dirs }) => dirs);
  }

  /** @internal Starts one more node. */
  async add(parts: ClusterParts): Promise<void> {
    this.#nodes.push(await this.#start(parts));
  }

  /** Adds another cluster's nodes, without connecting them. Go: `Merge`. */
  merge(other: Cluster): void {
    if (!(other instanceof Cluster)) throwInvalid('other', 'a Cluster', other);
    for (const node of other.#nodes) {
      node.raft.registerObserver(this.observer);
      this.#nodes.push(node);
    }
    this.#removed.push(...other.#removed);
  }

  /**
   * Excludes this node from all checks; it keeps running until `close()`. Go: `RemoveServer`, which
   * still checks its state machine.
   */
  removeServer(id: ServerID): void {
    const at = this.#nodes.findIndex((node) => node.id === id);
    if (at >= 0) this.#removed.push(...this.#nodes.splice(at, 1));
  }

  /** Returns a node's index in `rafts`, or -1 if it is not found. Go: `IndexOf`. */
  indexOf(raft: Raft): number {
    return this.#nodes.findIndex((node) => node.raft === raft);
  }

  /**
   * Returns a node's ID, address, config and stores, which Go's tests read from its private fields.
   * Throws `ERR_TEST_CLUSTER` if the node belongs to another cluster or was replaced by `restart`.
   *
   * @example
   * ```ts
   * import { makeCluster } from 'quorate/testing';
   *
   * await using cluster = await makeCluster(1);
   * const { id, logs } = cluster.node(await cluster.leader());
   * console.log(id, await logs.lastIndex());
   * ```
   */
  node(raft: Raft): ClusterNode {
    const node = this.#allNodes().find((candidate) => candidate.raft === raft);
    if (node === undefined) throw this.#failure(`expected a node of this cluster, got ${raft}`);
    const { id, conf, fsm, logs, store: stable, snap: snaps, trans } = node;
    return { raft, id, address: trans.localAddr(), conf, fsm, logs, stable, snaps, trans };
  }

  /**
   * Restarts a node with its existing stores and address, and connects it to all other nodes. It
   * gets a new transport and state machine, except that a `DurableFSM` is reused. No Go equivalent.
   *
   * @returns the new node; rejects like `newRaft`
   */
  async restart(raft: Raft): Promise<Raft> {
    const at = this.indexOf(raft);
    const old = this.#nodes[at];
    if (old === undefined) throw this.#failure('cannot restart a node outside this cluster');
    await raft.shutdown({ transferLeadership: false });
    const node = await this.#start(this.#renew(old));
    this.#nodes[at] = node;
    const { trans } = node;
    for (const { trans: other } of this.#allNodes()) {
      if (other === trans) continue;
      other.connect(trans.localAddr(), trans);
      trans.connect(other.localAddr(), other);
    }
    return node.raft;
  }

  /** Connects all nodes with each other. Go: `FullyConnect`. */
  fullyConnect(): void {
    const all = this.#allNodes().map(({ trans }) => trans);
    for (const from of all) {
      for (const to of all) if (from !== to) from.connect(to.localAddr(), to);
    }
  }

  /** Disconnects one address from all others. Go: `Disconnect`. */
  disconnect(address: ServerAddress): void {
    assertString('address', address);
    for (const { trans } of this.#allNodes()) {
      if (trans.localAddr() === address) trans.disconnectAll();
      else trans.disconnect(address);
    }
  }

  /** Partitions the given addresses from all others. Go: `Partition`. */
  partition(far: readonly ServerAddress[]): void {
    listOf(assertString)('far', far);
    const all = this.#allNodes().map(({ trans }) => trans);
    for (const from of all) {
      for (const to of all) {
        if (far.includes(from.localAddr()) !== far.includes(to.localAddr())) {
          from.disconnect(to.localAddr());
        }
      }
    }
  }

  /**
   * Waits for an observation. Unread observations are kept, up to 1024. Go: `WaitEvent`.
   *
   * @param filter selects observations; `null` for all
   * @param timeout milliseconds, 0 for no limit
   * @returns true if an observation matched, false on timeout
   */
  waitEvent(filter: FilterFn | null, timeout: number): Promise<boolean> {
    return this.#observations.next(filter, timeout);
  }

  /** Waits until every {@link MockFSM} has `fsmLength` commands. Go: `WaitForReplication`. */
  async waitForReplication(fsmLength: number): Promise<void> {
    assertIndex('fsmLength', fsmLength);
    const lengths = () => this.fsms.map((fsm) => mockFSMOf(fsm).logs().length);
    await this.#poll(() =>
      lengths().every((length) => length === fsmLength)
        ? null
        : `expected ${fsmLength} commands in every FSM, got ${lengths().join(', ')}`,
    );
  }

  /** Returns the nodes currently in `state`, and the highest term. Go: `pollState`. */
  pollState(state: RaftState): {
    /** The nodes in that state. */
    readonly rafts: Raft[];
    /** The highest term of all nodes. */
    readonly highestTerm: number;
  } {
    const rafts = this.rafts.filter((raft) => raft.state() === state);
    const highestTerm = Math.max(0, ...this.rafts.map((raft) => raft.currentTerm()));
    return { rafts, highestTerm };
  }

  /**
   * Waits until no node has changed its state or requested a vote for two election timeouts, and
   * returns the nodes in `state`. Go: `GetInState`.
   */
  async getInState(state: RaftState): Promise<Raft[]> {
    oneOf(...Object.values(RaftState))('state', state);
    const rafts = await this.#waitUntilStable(
      state,
      this.#clock.monotonicMs() + this.longstopTimeout,
    );
    if (rafts !== null) return rafts;
    throw this.#failure(`timeout waiting for stable ${raftStateToString(state)} state`);
  }

  /** Like {@link Cluster.getInState}, but returns null if not stable by the deadline. */
  async #waitUntilStable(state: RaftState, deadlineMs: number): Promise<Raft[] | null> {
    const { heartbeatTimeout, electionTimeout, commitTimeout } = this.conf;
    const settledMs = 2 * Math.max(heartbeatTimeout, electionTimeout) + commitTimeout;
    const isElectionActivity: FilterFn = ({ data }) =>
      data.kind === 'RaftState' || data.kind === 'RequestVoteRequest';
    for (;;) {
      // The cluster does not count as stable before its first election.
      const { highestTerm } = this.pollState(state);
      const leftMs = deadlineMs - this.#clock.monotonicMs();
      const quietMs = highestTerm === 0 ? this.longstopTimeout : settledMs;
      if (leftMs <= 0) return null;
      const sawActivity = await this.#observations.next(
        isElectionActivity,
        Math.min(quietMs, leftMs),
      );
      if (!sawActivity && quietMs <= leftMs) return this.pollState(state).rafts;
    }
  }

  /** Waits for a stable state with exactly one leader, and returns it. Go: `Leader`. */
  async leader(): Promise<Raft> {
    const deadlineMs = this.#clock.monotonicMs() + this.longstopTimeout;
    for (;;) {
      // On a slow host, the cluster may appear stable before the election starts.
      const leaders = await this.#waitUntilStable(RaftState.Leader, deadlineMs);
      if (leaders?.length === 0) continue;
      const [leader] = leaders ?? [];
      if (leader !== undefined && leaders?.length === 1) return leader;
      throw this.#failure(`expected one leader, got ${leaders?.length ?? 0}`);
    }
  }

  /** Waits for a stable state in which all but one node are followers. Go: `Followers`. */
  followers(): Promise<Raft[]> {
    return this.waitForFollowers(this.#nodes.length - 1);
  }

  /** Waits for a stable state with `count` followers, and returns them. Go: `WaitForFollowers`. */
  async waitForFollowers(count: number): Promise<Raft[]> {
    const followers = await this.getInState(RaftState.Follower);
    if (followers.length === count) return followers;
    throw this.#failure(`timeout waiting for ${count} followers, got ${followers.length}`);
  }

  /**
   * Waits until every node reports `expect` as the leader's address ('' for no leader). Go:
   * `EnsureLeader`, which checks only once.
   */
  async ensureLeader(expect: ServerAddress): Promise<void> {
    const name = (address: ServerAddress) => (address === '' ? '[none]' : address);
    await this.#poll(() => {
      const mismatch = this.rafts.find((raft) => raft.leaderWithID().address !== expect);
      if (mismatch === undefined) return null;
      const seen = mismatch.leaderWithID().address;
      return `${mismatch} sees the leader ${name(seen)}, expected ${name(expect)}`;
    });
  }

  /**
   * Waits until all {@link MockFSM}s have the same content. Other state machines are compared by
   * their snapshots once they have applied the whole log, so await pending writes first. Go:
   * `EnsureSame`.
   */
  async ensureSame(): Promise<void> {
    if (this.fsms.some((fsm) => getMockFSM(fsm) === null)) return this.#ensureSameSnapshots();
    await this.#poll(() => {
      const [first, ...others] = this.fsms.map(mockFSMOf);
      if (first === undefined) return null;
      return others.map((other) => difference(first, other)).find((text) => text !== null) ?? null;
    });
  }

  async #ensureSameSnapshots(): Promise<void> {
    const lastIndex = () => Math.max(...this.rafts.map((raft) => raft.lastIndex()));
    await this.#poll(() => {
      const behind = this.rafts.find((raft) => raft.appliedIndex() < lastIndex());
      return behind === undefined ? null : `${behind} has not applied entry ${lastIndex()}`;
    });
    const index = lastIndex();
    await Promise.all(this.rafts.map((raft) => raft.waitForApplied(index, this.longstopTimeout)));
    const mismatch = await snapshotDifference(this.#nodes);
    if (mismatch !== null) throw this.#failure(mismatch);
  }

  /** Returns a node's latest configuration. Go: `getConfiguration`. */
  getConfiguration(raft: Raft): Configuration {
    return raft.getConfiguration().configuration();
  }

  /** Waits until all nodes have the same configuration. Go: `EnsureSamePeers`. */
  async ensureSamePeers(): Promise<void> {
    await this.#poll(() => {
      const [first, ...others] = this.rafts.map((raft) =>
        JSON.stringify(this.getConfiguration(raft).servers),
      );
      const other = others.find((servers) => servers !== first);
      return other === undefined ? null : `peer mismatch: ${first} ${other}`;
    });
  }

  /**
   * Shuts down all nodes, including removed ones, and deletes their directories. Idempotent.
   * Rejects if a node does not shut down within `longstopTimeout`. Go: `Close`.
   */
  async close(): Promise<void> {
    const shutdowns = this.#allNodes().map(async ({ raft, trans }) => {
      await raft.shutdown({ transferLeadership: false }).error();
      await trans.close();
    });
    try {
      const isDone = await resolvesWithin(
        this.#clock,
        this.longstopTimeout,
        Promise.all(shutdowns),
      );
      if (!isDone) throw this.#failure('timed out waiting for shutdown');
    } finally {
      for (const dir of this.dirs) await remove(dir);
    }
  }

  /** Closes the cluster at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #start(parts: ClusterParts): Promise<StartedNode> {
    const { conf, fsm, logs, store, snap, trans } = parts;
    const raft = await startNode(copyConfig(conf), fsm, logs, store, snap, trans, newMeterSink);
    raft.registerObserver(this.observer);
    return { ...parts, raft };
  }

  #allNodes(): StartedNode[] {
    return [...this.#nodes, ...this.#removed];
  }

  /** Polls until `check` returns null. On timeout, throws its last message. */
  async #poll(check: () => string | null): Promise<void> {
    const deadlineMs = this.#clock.monotonicMs() + this.longstopTimeout;
    for (let mismatch = check(); mismatch !== null; mismatch = check()) {
      if (this.#clock.monotonicMs() >= deadlineMs) throw this.#failure(mismatch);
      await sleep(this.#clock, this.conf.commitTimeout);
    }
  }

  #failure(text: string): RaftError {
    const lines = this.rafts.map((raft) => {
      const { id } = raft.leaderWithID();
      const fatal = raft.fatal === null ? '' : `, stopped by: ${raft.fatal.message}`;
      return `\n  ${raft}: term ${raft.currentTerm()}, leader ${id === '' ? '[none]' : id}, last \
index ${raft.lastIndex()}, committed ${raft.commitIndex()}, applied ${raft.appliedIndex()}${fatal}`;
    });
    return new RaftError('ERR_TEST_CLUSTER', text + lines.join(''));
  }
}

/** Returns a node's {@link MockFSM}, or throws if it has none. */
function mockFSMOf(fsm: FSM | DurableFSM): MockFSM {
  const mock = getMockFSM(fsm);
  if (mock !== null) return mock;
  const text = `expected a MockFSM, or one inside a WrappingFSM, got a ${fsm.constructor.name}`;
  throw new RaftError('ERR_TEST_CLUSTER', text);
}

/** Describes the first difference between two state machines, or returns `null`. */
function difference(first: MockFSM, other: MockFSM): string | null {
  const a = first.logs();
  const b = other.logs();
  if (a.length !== b.length) return `FSM log length mismatch: ${a.length} ${b.length}`;
  const at = a.findIndex((command, i) => !bytesEqual(command, b[i] ?? null));
  if (at >= 0) return `FSM log mismatch at index ${at}`;
  const c = first.configurations;
  const d = other.configurations;
  if (c.length !== d.length) return `FSM configuration length mismatch: ${c.length} ${d.length}`;
  const [left, right] = [c, d].map((all) => all.map(({ servers }) => JSON.stringify(servers)));
  const differing = left?.findIndex((servers, i) => servers !== right?.[i]) ?? -1;
  return differing < 0 ? null : `FSM configuration mismatch at index ${differing}`;
}

/** Describes the first difference between the servers' snapshots, or returns `null`. */
async function snapshotDifference(
  servers: readonly { readonly id: string; readonly fsm: FSM | DurableFSM }[],
): Promise<string | null> {
  let first: { id: string; bytes: Uint8Array } | undefined;
  for (const { id, fsm } of servers) {
    const bytes = await persistToBytes(checkSnapshot(await fsm.snapshot()));
    first ??= { id, bytes };
    if (isSameState(first.bytes, bytes)) continue;
    const where = firstDifference(first.bytes, bytes, `on ${first.id}`, `on ${id}`);
    return `the same entries led to different states: ${where}`;
  }
  return null;
}
