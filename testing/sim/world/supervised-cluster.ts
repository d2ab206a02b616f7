import { type Random, randomInteger } from '../../../internal/random.ts';
import { Configuration, type ServerID, ServerSuffrage } from '../../../raft/configuration.ts';
import { RaftState, raftStateToString } from '../../../raft/state.ts';
import type { CrashKind } from '../disk/disk.ts';
import { oneOf } from './one-of.ts';
import type { SimProcess } from './scheduler.ts';
import type { World } from './sim-node.ts';
import { SimNode } from './sim-node.ts';

/** How long a node that stopped by itself may still answer requests before it is restarted. */
const RETIREMENT_MS = 400;

/** Notes how far a server has come, and says how far it ever was. */
function highest(reached: Map<ServerID, number>, id: ServerID, index: number): number {
  const most = Math.max(reached.get(id) ?? 0, index);
  reached.set(id, most);
  return most;
}

/** The nodes of a run, and the supervisor that restarts what has stopped. */
export class SupervisedCluster {
  /** Its servers, also those that are down. */
  readonly nodes: readonly SimNode[];
  /** What they share. */
  readonly world: World;
  readonly #random: Random;
  readonly #byName: ReadonlyMap<string, SimNode>;
  readonly #roles = new Map<ServerID, RaftState>();
  readonly #roleChanges = new Map<string, number>();
  readonly #retiring = new Set<ServerID>();
  readonly #applied = new Map<ServerID, number>();
  readonly #stored = new Map<ServerID, number>();
  readonly #first: Configuration;
  /** The last act: what stops stays stopped. */
  #closing = false;

  constructor(world: World, random: Random, diskRandom: (id: ServerID) => Random) {
    this.world = world;
    this.#random = random;
    const { nodes, spares } = world.profile;
    this.nodes = Array.from({ length: nodes + spares }, (_, i) => {
      const id = `n${i + 1}`;
      return new SimNode(world, diskRandom(id), id);
    });
    this.#byName = new Map(this.nodes.map((node) => [node.id, node]));
    for (const node of this.nodes) world.checker.addNode(node);
    this.#first = new Configuration(
      this.nodes
        .slice(0, nodes)
        .map(({ id, address }) => ({ suffrage: ServerSuffrage.Voter, id, address })),
    );
  }

  /** How often a node changed its role, such as `Candidate to Leader`. */
  get roleChanges(): ReadonlyMap<string, number> {
    return this.#roleChanges;
  }

  /**
   * Grows when a node has applied what it never had before, or stored an entry of the leader up to
   * `backlogEnd`. A new leader can commit a backlog only when a quorum has stored all of it, which
   * takes a round trip and a sync for each entry if one request may have no more. Entries of later
   * elections do not count, or a cluster that elects for ever would make progress.
   */
  progress(backlogEnd: number): number {
    const leaderLog = this.newestLeader()?.disk.issued;
    let sum = 0;
    for (const { id, fsm, disk } of this.nodes) {
      const { lastIndex } = disk.durable;
      const isShared = disk.durable.termAt(lastIndex) === leaderLog?.termAt(lastIndex);
      sum += highest(this.#applied, id, fsm?.state.index ?? 0);
      sum += highest(this.#stored, id, isShared ? Math.min(lastIndex, backlogEnd) : 0);
    }
    return sum;
  }

  /** Starts every node; the members of the first configuration write it down. */
  start(): void {
    this.nodes.forEach((node) => {
      this.startNode(node);
    });
  }

  /**
   * Starts a node. A first member that has nothing on its disk is bootstrapped; so is one that died
   * inside its bootstrap, with a term and no configuration.
   */
  startNode(node: SimNode): void {
    const { visible } = node.disk;
    const keys = node.stableDisk.visible;
    const hasLog = visible.lastIndex > 0 || visible.snapshotIndex > 0;
    const hasTerm = keys.number('CurrentTerm') > 1 || keys.has('LastVoteTerm');
    const isFirst = this.#first.servers.some(({ id }) => id === node.id);
    node.start(isFirst && !hasLog && !hasTerm ? this.#first : null);
  }

  /** Crashes a node and starts it again after `downMs`. */
  crash(node: SimNode, kind: CrashKind, downMs: number): void {
    node.crash(kind);
    this.world.scheduler.schedule(downMs, () => this.startNode(node));
  }

  /** A node in the role of leader; one of several at random. */
  someLeader(random: Random): SimNode | undefined {
    const leaders = this.nodes.filter((node) => node.isLeader);
    return oneOf(random, leaders);
  }

  /** The leader of the newest term that has one. */
  newestLeader(): SimNode | undefined {
    let newest: SimNode | undefined;
    let newestTerm = 0;
    for (const node of this.nodes) {
      const term = node.isLeader ? (node.raft?.currentTerm() ?? 0) : 0;
      if (term > newestTerm) [newest, newestTerm] = [node, term];
    }
    return newest;
  }

  /** Judges the node whose process has just run, and looks after it. */
  stepped(process: SimProcess): void {
    const node = this.#byName.get(process.name);
    if (node === undefined || node.process !== process) return;
    this.world.checker.stepped(node, this.world.scheduler.nowMs);
    this.#noteRole(node);
    if (!node.hasStopped) return;
    node.lookForDamage();
    if (!this.#closing && !this.#retiring.has(node.id)) this.#retire(node);
  }

  /** From here on nothing is restarted. */
  close(): void {
    this.#closing = true;
  }

  /** Shuts every node down, for good. The function that is returned tells when all have ended. */
  shutDown(): () => boolean {
    this.close();
    const open = new Set(this.nodes.filter(({ raft }) => raft !== null));
    for (const node of open) {
      node.process?.deliver(0, () => {
        void node.raft
          ?.shutdown()
          .error()
          .then(() => open.delete(node));
      });
    }
    return () => open.size === 0;
  }

  #noteRole({ id, raft }: SimNode): void {
    const role = raft?.state() ?? RaftState.Follower;
    const before = this.#roles.get(id) ?? RaftState.Follower;
    if (role === before) return;
    this.#roles.set(id, role);
    const change = `${raftStateToString(before)} to ${raftStateToString(role)}`;
    this.#roleChanges.set(change, (this.#roleChanges.get(change) ?? 0) + 1);
  }

  #retire(node: SimNode): void {
    const { process } = node;
    this.#retiring.add(node.id);
    this.world.scheduler.schedule(RETIREMENT_MS, () => {
      this.#retiring.delete(node.id);
      if (this.#closing) return;
      if (node.process !== process) {
        // It was restarted meanwhile, and may have stopped again.
        if (node.hasStopped) this.#retire(node);
        return;
      }
      if (process?.isPaused === false) {
        this.world.checker.retired(node, node.stopCause);
      }
      this.crash(node, 'kill', randomInteger(this.#random, 1, 300));
    });
  }
}
