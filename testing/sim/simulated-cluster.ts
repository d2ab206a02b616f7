import { copyBytes } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { assertBytes } from '../../internal/validators.ts';
import { DEFAULT_MAX_COMMAND_BYTES } from '../../raft/config.ts';
import type { ServerID } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import type { ApplyFuture } from '../../raft/future.ts';
import type { RaftNode } from '../../raft/node.ts';
import type { FSM } from '../../raft/ports/fsm.ts';
import { NODE_LIMITS } from '../../raft/runtime/shared/node-limits.ts';
import {
  checkClusterOptions,
  checkCondition,
  checkCrashKind,
  checkDuration,
} from './check-options.ts';
import type { InvariantChecker, Violation } from './checker/invariant-checker.ts';
import { FaultInjector } from './faults/fault-injector.ts';
import { type FaultKind, faultKinds } from './faults/fault-kinds.ts';
import { isolate } from './faults/inject-fault.ts';
import { invariants } from './invariants/index.ts';
import { formatBytes } from './user-fsm/first-difference.ts';
import type { MachineState } from './user-fsm/state-comparison.ts';
import { UserMachines } from './user-fsm/user-machines.ts';
import { leavePlatform } from './world/platform.ts';
import { drawProfile } from './world/profile.ts';
import { newRaftCluster } from './world/raft-program.ts';
import { Scheduler, SimProcess } from './world/scheduler.ts';
import type { SimNode } from './world/sim-node.ts';
import type { SupervisedCluster } from './world/supervised-cluster.ts';
import type { Trace } from './world/trace.ts';
import type { WriteLine } from './world/trace-recorder.ts';
import { newWorld, randomStreams } from './world/world.ts';

function formatDuration(ms: number): string {
  if (ms < 1000) return `${ms} ms`;
  if (ms < 60_000) return `${(ms / 1000).toFixed(1)} s`;
  return ms < 3_600_000 ? `${(ms / 60_000).toFixed(1)} min` : `${(ms / 3_600_000).toFixed(1)} h`;
}

/**
 * Options for {@link newSimulatedCluster}.
 *
 * @experimental
 */
export interface SimulatedClusterOptions<F extends FSM> {
  /** The random seed, any integer. The same seed, code and calls produce the same run. */
  readonly seed: number;
  /** The number of servers, from 1 to 7. Default: 3. */
  readonly nodes?: number;
  /** Creates an empty in-memory state machine. Called each time a node starts. */
  readonly fsm: (id: ServerID) => F;
  /** The kinds of fault to inject until {@link SimulatedCluster.settle}. Default: none. */
  readonly faults?: readonly FaultKind[] | 'all';
  /** The maximum interval between faults, in virtual milliseconds. Default: 250. */
  readonly faultIntervalMs?: number;
  /** @internal The sequence numbers of the faults to inject, starting at 1. Default: all. */
  readonly onlyFaults?: readonly number[];
  /** Whether `apply` results must match on all servers, compared as JSON. Default: true. */
  readonly compareResults?: boolean;
  /** The number of trace lines to retain. 0 disables tracing, which is faster. Default: 200. */
  readonly traceLines?: number;
}

const DEFAULT_FAULT_INTERVAL_MS = 250;
const TRACE_LINES = 200;
/** A fault-free cluster elects a leader and converges within this many election timeouts. */
const LIMIT_ELECTION_TIMEOUTS = 200;

/**
 * A cluster of real Raft nodes that run your state machine in one thread, with a virtual clock and
 * a simulated network and disks. Time advances only while an asynchronous method is pending. Create
 * one with {@link newSimulatedCluster}.
 *
 * @experimental
 */
export class SimulatedCluster<F extends FSM> {
  readonly #seed: number;
  readonly #scheduler = new Scheduler(leavePlatform);
  readonly #trace: Trace;
  readonly #write: WriteLine | null;
  readonly #checker: InvariantChecker;
  readonly #cluster: SupervisedCluster;
  readonly #injector: FaultInjector;
  readonly #machines: UserMachines<F>;
  /** The process handling each pending proposal, by command number. */
  readonly #pending = new Map<number, SimProcess>();
  #commands = 0;
  #isClosed = false;

  /** @internal Use {@link newSimulatedCluster}. */
  constructor(options: SimulatedClusterOptions<F>) {
    checkClusterOptions(options);
    const { seed, nodes = 3, fsm, faults = [], onlyFaults = null } = options;
    const { faultIntervalMs = DEFAULT_FAULT_INTERVAL_MS, traceLines = TRACE_LINES } = options;
    this.#seed = seed;
    const randomFor = randomStreams(seed);
    const singleCluster = { spares: 0, neighbors: 0, oldNodes: false };
    const defaultLimits = { limits: NODE_LIMITS, maxCommandBytes: DEFAULT_MAX_COMMAND_BYTES };
    const fixed = {
      nodes,
      ...singleCluster,
      ...defaultLimits,
      memberChanges: false,
      userRestores: false,
    };
    // Snapshot frequently, so that most short runs exercise restore().
    const snapshots = { snapshotIntervalMs: 100, snapshotThreshold: 8 };
    const profile = drawProfile(randomFor('profile'), { ...fixed, ...snapshots });
    // This invariant identifies commands by their bytes, but user commands may repeat.
    const rules = invariants.filter(({ name }) => name !== 'accurate-outcomes');
    const world = newWorld({ seed, profile, rules, traceLines, scheduler: this.#scheduler });
    this.#trace = world.trace;
    this.#write = world.write;
    this.#checker = world.checker;
    const violated = (message: string) => this.#checker.violated('state machine', message);
    this.#machines = new UserMachines(fsm, randomFor, violated, options.compareResults ?? true);
    this.#cluster = newRaftCluster(world, (id, process) => this.#machines.start(id, process));
    const kinds = faults === 'all' ? faultKinds : faults;
    const random = randomFor('faults');
    this.#injector = new FaultInjector(this.#cluster, random, kinds, faultIntervalMs, onlyFaults);
    this.#cluster.start();
    this.#injector.start();
  }

  /** The IDs of all servers, including those that are down. */
  get ids(): readonly ServerID[] {
    return this.#cluster.nodes.map(({ id }) => id);
  }

  /** The virtual time since the simulation started, in milliseconds. */
  get nowMs(): number {
    return this.#scheduler.nowMs;
  }

  /** The most recent trace lines, oldest first. */
  get trace(): readonly string[] {
    return this.#trace.tail();
  }

  /** The first Raft or state machine invariant violation, or `null` if there is none. */
  get violation(): Violation | null {
    return this.#checker.violation;
  }

  /** @internal The sequence numbers of the faults injected so far, for `onlyFaults`. */
  get faultNumbers(): readonly number[] {
    return this.#injector.faultNumbers;
  }

  /** Returns a server's Raft node, or `null` while it is down or starting. */
  raft(id: ServerID): RaftNode | null {
    return this.#node(id).raft;
  }

  /** Returns a server's state machine, or `null` while it is down. */
  fsm(id: ServerID): F | null {
    if (this.#node(id).fsm === null) return null;
    return this.#machines.get(id)?.fsm ?? null;
  }

  /** Advances virtual time by `ms`. Rejects with `ERR_SIMULATION` if an invariant is violated. */
  async run(ms: number): Promise<void> {
    checkDuration('ms', ms);
    this.#checkOpen();
    await this.#until(() => false, ms);
  }

  /**
   * Advances virtual time until `isDone` returns true. Rejects with `ERR_SIMULATION` if an
   * invariant is violated or `limitMs` elapses first (default: 200 election timeouts).
   */
  async until(isDone: () => boolean, limitMs = this.#defaultLimitMs()): Promise<void> {
    checkCondition(isDone);
    checkDuration('limitMs', limitMs);
    this.#checkOpen();
    if (await this.#until(isDone, limitMs)) return;
    const running = this.#machines.running(this.ids);
    if (running === null) {
      throw this.#simulationError(`condition not met within ${limitMs} ms of virtual time`);
    }
    throw this.#simulationError(
      `${running} has not finished within ${limitMs} ms of virtual time\n` +
        '  A simulated state machine can await timers and its own promises, but not real I/O.',
    );
  }

  /** Waits for a leader and returns its ID. */
  async leader(): Promise<ServerID> {
    let found: SimNode | undefined;
    await this.until(() => {
      found = this.#cluster.nodes.find(({ isLeader }) => isLeader);
      return found !== undefined;
    });
    return found?.id ?? '';
  }

  /**
   * Applies a command and returns the state machine's result. Retries if the command was not
   * applied or its node crashed, so it may be applied more than once. Rejects if the node reports
   * an unknown outcome.
   */
  async apply(command: Uint8Array): Promise<unknown> {
    assertBytes('command', command);
    for (;;) {
      const { future } = await this.#propose(await this.leader(), copyBytes(command));
      if (future === null) continue;
      if (future.outcome() === 'applied') return future.response();
      if (future.outcome() === 'unknown')
        throw (await future.error()) ?? this.#simulationError('command outcome is unknown');
      await this.run(50);
    }
  }

  /** Proposes a command to the current leader, if any, without waiting for the result. */
  propose(command: Uint8Array): void {
    assertBytes('command', command);
    this.#write?.('--', `command ${formatBytes(command)}`);
    const data = copyBytes(command);
    const node = this.#cluster.newestLeader();
    const process = node?.process ?? null;
    if (process === null) return;
    this.#commands += 1;
    const number = this.#commands;
    this.#pending.set(number, process);
    process.deliver(0, () => {
      const future = node?.raft?.apply(data);
      void future?.error().then(() => this.#pending.delete(number));
    });
  }

  /** Moves all clocks forward by `ms`, for testing TTLs. Timers do not fire any earlier. */
  skipTime(ms: number): void {
    checkDuration('ms', ms);
    this.#write?.('--', `all clocks go forward by ${formatDuration(ms)}`);
    this.#machines.skipTime(
      ms,
      this.#cluster.nodes.map(({ process }) => process),
    );
  }

  /**
   * Crashes a node with a kill (the default) or power loss, and restarts it after `downMs` virtual
   * milliseconds (default: 100).
   */
  crash(id: ServerID, kind: 'kill' | 'power-loss' = 'kill', downMs = 100): void {
    checkCrashKind(kind);
    checkDuration('downMs', downMs);
    this.#cluster.crash(this.#node(id), kind, downMs);
  }

  /** Partitions a node from all others until {@link SimulatedCluster.heal} is called. */
  isolate(id: ServerID): void {
    isolate(this.#cluster, this.#node(id));
  }

  /** Heals all network partitions. */
  heal(): void {
    this.#cluster.world.network.heal();
  }

  /**
   * Stops all faults, waits until every node has applied the same entries, and compares their
   * snapshots byte by byte. Rejects with `ERR_SIMULATION` if the snapshots differ or the cluster
   * does not converge in time.
   */
  async settle(): Promise<void> {
    this.#injector.stop();
    await this.until(() => this.#isSettled());
    const states: MachineState[] = [];
    for (const node of this.#cluster.nodes) {
      const { id, fsm, process } = node;
      if (process === null || fsm === null || node.isLost) continue;
      const count = states.length;
      const captureState = async (): Promise<void> => {
        const state = await this.#machines.get(id)?.watched.currentState();
        if (state !== undefined) states.push(state);
      };
      // An FSM exception is recorded as a violation, which ends the wait.
      process.deliver(0, () => void captureState().catch(() => {}));
      await this.until(() => states.length > count);
    }
    this.#machines.compare(states);
    await this.run(0);
  }

  /**
   * @internal Checks that `restore` discards the old state, which the faults rarely test. Call it
   * after `settle`. It shuts the nodes down, and starts one server's state machine again.
   */
  async checkRestoreReplaces(): Promise<void> {
    const id = await this.leader();
    const raft = this.raft(id);
    const meta = { index: raft?.lastIndex() ?? 0, term: raft?.currentTerm() ?? 0 };
    await this.until(this.#cluster.shutDown());
    const process = new SimProcess(this.#scheduler, id);
    let isDone = false;
    const restore = async (): Promise<void> => {
      await this.#machines.restoreLastThenInitial(id, process, meta);
      isDone = true;
    };
    // An FSM exception is recorded as a violation, which ends the wait.
    process.deliver(0, () => void restore().catch(() => {}));
    try {
      await this.until(() => isDone);
    } finally {
      process.kill();
    }
  }

  /** Shuts down every node. Afterward, methods that advance time reject with `ERR_SIMULATION`. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#injector.stop();
    const isDone = this.#cluster.shutDown();
    try {
      if (this.#checker.violation === null) await this.until(isDone);
    } finally {
      this.#isClosed = true;
      // A node that is still starting cannot be shut down.
      const isBroken = this.#checker.violation !== null;
      for (const node of this.#cluster.nodes)
        if (isBroken || node.raft === null) node.crash('kill');
    }
  }

  /** Closes the cluster at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Proposes inside the node's process. The future is `null` if the node crashed first. */
  async #propose(
    id: ServerID,
    command: Uint8Array,
  ): Promise<{ readonly future: ApplyFuture | null }> {
    const node = this.#node(id);
    const { process } = node;
    const settled: ApplyFuture[] = [];
    process?.deliver(0, () => {
      const future = node.raft?.apply(command);
      void future?.error().then(() => settled.push(future));
    });
    await this.until(() => settled.length > 0 || process === null || !process.isAlive);
    return { future: settled[0] ?? null };
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new RaftError('ERR_SIMULATION', 'this simulated cluster is closed');
  }

  #defaultLimitMs(): number {
    const timeouts = this.#cluster.nodes.map(({ profile }) => profile.electionTimeoutMs);
    return Math.ceil(LIMIT_ELECTION_TIMEOUTS * Math.max(...timeouts));
  }

  #isSettled(): boolean {
    const up = this.#cluster.nodes.filter((node) => !node.isLost);
    if (up.some(({ raft, hasStopped }) => raft === null || hasStopped)) return false;
    if ([...this.#pending.values()].some(({ isAlive }) => isAlive)) return false;
    const indexes = new Set(up.map(({ raft }) => raft?.appliedIndex() ?? -1));
    const leader = up.find(({ isLeader }) => isLeader);
    const isDone = leader?.raft?.commitIndex() === leader?.raft?.lastIndex();
    if (leader === undefined || !isDone || indexes.size !== 1 || indexes.has(-1)) return false;
    // The applied index counts entries dispatched to the FSM, which may still be processing them.
    return up.map(({ raft }) => raft?.stats() ?? {}).every(({ fsm_pending: left }) => left === '0');
  }

  #node(id: ServerID): SimNode {
    const node = this.#cluster.nodes.find((one) => one.id === id);
    if (node !== undefined) return node;
    throw new RaftError('ERR_INVALID_ARGUMENT', `id must be one of ${this.ids}, got ${id}`);
  }

  async #until(isDone: () => boolean, ms: number): Promise<boolean> {
    await this.#cluster.until(isDone, ms);
    const { violation } = this.#checker;
    if (violation !== null)
      throw this.#simulationError(`${violation.invariant}: ${violation.message}`);
    return isDone();
  }

  #simulationError(what: string): RaftError {
    const text = `seed ${this.#seed}, at ${this.nowMs.toFixed(1)} ms: ${what}`;
    return new RaftError('ERR_SIMULATION', text, { cause: asError(this.trace.join('\n')) });
  }
}

/**
 * Starts a deterministic simulated cluster that runs your state machine. No Go equivalent.
 *
 * @experimental
 * @throws RaftError `ERR_INVALID_ARGUMENT` if an option is invalid
 *
 * @example
 * ```ts
 * import { MockFSM } from 'quorate/testing';
 * import { newSimulatedCluster } from 'quorate/testing/sim';
 *
 * const cluster = newSimulatedCluster({ seed: 7, fsm: () => new MockFSM(), faults: ['kill'] });
 * for (let i = 0; i < 20; i += 1) {
 *   await cluster.apply(new TextEncoder().encode(`command ${i}`)).catch(() => {});
 * }
 * await cluster.settle();
 * await cluster.close();
 * ```
 */
export function newSimulatedCluster<F extends FSM>(
  options: SimulatedClusterOptions<F>,
): SimulatedCluster<F> {
  return new SimulatedCluster(options);
}
