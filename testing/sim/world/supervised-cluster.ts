import { type Random, randomInteger } from '../../../internal/random.ts';
import type { ServerID } from '../../../raft/configuration.ts';
import type { CrashKind } from '../disk/disk.ts';
import { oneOf } from './one-of.ts';
import type { SimProcess } from './scheduler.ts';
import { type Program, type RunningProgram, SimNode } from './sim-node.ts';
import type { World } from './world.ts';

/** How long a node that shut itself down has to settle its calls before it is restarted. */
export const RESTART_GRACE_MS = 400;

/** Updates and returns a server's high-water mark. */
function updateHighWaterMark(reached: Map<ServerID, number>, id: ServerID, index: number): number {
  const most = Math.max(reached.get(id) ?? 0, index);
  reached.set(id, most);
  return most;
}

/** A run's nodes, with a supervisor that restarts any that stop. */
export class SupervisedCluster<R extends RunningProgram = RunningProgram> {
  /** The environment shared by the nodes. */
  readonly world: World;
  /** The servers of a second cluster, reached through misrouted addresses. */
  neighbors: readonly SimNode[] = [];
  /** Set once the final checks start to transfer leadership, which causes elections. */
  expectsElections = false;
  readonly #program: Program<R>;
  readonly #random: Random;
  #nodes: readonly SimNode<R>[] = [];
  readonly #byName = new Map<string, SimNode<R>>();
  readonly #awaitingRestart = new Set<ServerID>();
  readonly #applied = new Map<ServerID, number>();
  readonly #stored = new Map<ServerID, number>();
  /** Set during teardown, when stopped nodes are no longer restarted. */
  #closing = false;
  #faultsHaveEnded = false;

  /** @param program the program that each node runs */
  constructor(world: World, program: Program<R>) {
    this.world = world;
    this.#program = program;
    this.#random = world.randomFor('cluster');
  }

  /** All servers, including those that are down. */
  get nodes(): readonly SimNode<R>[] {
    return this.#nodes;
  }

  /** True once the fault phase is over. From then on, the cluster is expected to recover. */
  get faultsHaveEnded(): boolean {
    return this.#faultsHaveEnded;
  }

  /** Schedules a callback, which is skipped if the fault phase is over by then. */
  later(delayMs: number, act: () => void): void {
    this.world.scheduler.schedule(delayMs, () => {
      if (!this.#faultsHaveEnded) act();
    });
  }

  /** Ends the fault phase, which cancels every callback that was scheduled with `later`. */
  endFaults(): void {
    this.#faultsHaveEnded = true;
  }

  /** Adds a server with an empty disk, without starting it. */
  add(id: ServerID): SimNode<R> {
    const { randomFor, checker } = this.world;
    // A machine that reuses an ID needs its own random stream.
    const purpose = this.#byName.has(id) ? `machine ${checker.facts.nodes.length}` : `node ${id}`;
    const node = new SimNode(this.world, randomFor(purpose), id, this.#program);
    this.#nodes = [...this.#nodes, node];
    this.#byName.set(id, node);
    checker.addNode(node);
    return node;
  }

  /** Permanently removes a machine and its disk. */
  lose(node: SimNode<R>, kind: CrashKind = 'power-loss'): void {
    node.crash(kind);
    this.#nodes = this.#nodes.filter((other) => other !== node);
  }

  /** Brings back a machine that was presumed lost, with its disk. Its ID must not be in use. */
  regain(node: SimNode<R>): void {
    this.#nodes = [...this.#nodes, node];
    this.#byName.set(node.id, node);
  }

  /**
   * Returns a counter that increases when a node applies a new entry or stores one of the leader's
   * entries up to `backlogEnd`. Storing counts because a new leader commits a backlog only once a
   * quorum has all of it, which can take a round trip and a sync per entry. Entries from later
   * elections are excluded, or endless elections would look like progress.
   */
  progress(backlogEnd: number): number {
    const leaderLog = this.newestLeader()?.disk.issued;
    let sum = 0;
    for (const { id, fsm, disk } of this.nodes) {
      const { lastIndex } = disk.durable;
      const isShared = disk.durable.termAt(lastIndex) === leaderLog?.termAt(lastIndex);
      sum += updateHighWaterMark(this.#applied, id, fsm?.state.index ?? 0);
      sum += updateHighWaterMark(this.#stored, id, isShared ? Math.min(lastIndex, backlogEnd) : 0);
    }
    return sum;
  }

  /** Starts every node that is down. */
  start(): void {
    for (const node of this.nodes) node.start();
  }

  /** Crashes a node and starts it again after `downMs`, unless its machine is lost. */
  crash(node: SimNode, kind: CrashKind, downMs: number): void {
    const exists = (): boolean => this.nodes.some((one) => one === node);
    if (exists()) node.crash(kind);
    this.world.scheduler.schedule(downMs, () => {
      if (exists()) node.start();
    });
  }

  /** Returns a random node among those in the leader state. */
  someLeader(random: Random): SimNode<R> | undefined {
    const leaders = this.nodes.filter((node) => node.isLeader);
    return oneOf(random, leaders);
  }

  /** The leader of the newest term that has one. */
  newestLeader(): SimNode<R> | undefined {
    let newest: SimNode<R> | undefined;
    let newestTerm = 0;
    for (const node of this.nodes) {
      const term = node.isLeader ? (node.raft?.currentTerm() ?? 0) : 0;
      if (term > newestTerm) {
        newest = node;
        newestTerm = term;
      }
    }
    return newest;
  }

  /**
   * Advances virtual time by up to `ms` until `isDone` holds, and returns whether it does. Stops
   * immediately on an invariant violation.
   *
   * @param stepped called after each process event, including for processes outside this cluster
   */
  async until(
    isDone: () => boolean,
    ms: number,
    stepped?: (process: SimProcess) => void,
  ): Promise<boolean> {
    const { scheduler, checker } = this.world;
    const isOver = (): boolean => checker.violation !== null || isDone();
    await scheduler.run(isOver, scheduler.nowMs + ms, (process) => {
      this.stepped(process);
      stepped?.(process);
    });
    return isDone();
  }

  /** Checks invariants for the node that just ran, and schedules a restart if it has stopped. */
  stepped(process: SimProcess): void {
    const node = this.#byName.get(process.name);
    if (node === undefined || node.process !== process) return;
    this.world.checker.stepped(node, this.world.scheduler.nowMs);
    if (!node.hasStopped) return;
    node.markLostIfCorrupt();
    if (!this.#closing && !this.#awaitingRestart.has(node.id)) this.#scheduleRestart(node);
  }

  /** Disables automatic restarts. */
  close(): void {
    this.#closing = true;
  }

  /** Shuts down every node permanently. The returned function reports whether all have stopped. */
  shutDown(): () => boolean {
    this.close();
    const open = new Set(this.nodes.filter(({ running }) => running !== null));
    for (const node of open) {
      node.process?.deliver(0, () => void node.running?.close().then(() => open.delete(node)));
    }
    return () => open.size === 0;
  }

  #scheduleRestart(node: SimNode): void {
    const { process } = node;
    this.#awaitingRestart.add(node.id);
    this.world.scheduler.schedule(RESTART_GRACE_MS, () => {
      this.#awaitingRestart.delete(node.id);
      if (this.#closing) return;
      if (node.process !== process) {
        // It was restarted meanwhile, and may have stopped again.
        if (node.hasStopped) this.#scheduleRestart(node);
        return;
      }
      if (process?.isPaused === false) {
        this.world.checker.retired(node, node.stopCause);
      }
      this.crash(node, 'kill', randomInteger(this.#random, 1, 300));
    });
  }
}
