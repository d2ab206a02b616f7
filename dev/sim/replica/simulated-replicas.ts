import { silentLogger } from '../../../internal/log/logger.ts';
import { type Random, randomInteger, seededRandom } from '../../../internal/random.ts';
import { type Config, defaultConfig } from '../../../raft/config.ts';
import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import { asError, codeOf } from '../../../raft/errors.ts';
import { newRaft } from '../../../raft/raft.ts';
import type { StateMachine } from '../../../replica/commands/replicated-fsm.ts';
import type { ReplicaListeners } from '../../../replica/events/listeners.ts';
import type { Discovery } from '../../../replica/membership/discovered-founding.ts';
import { PROTOCOL_HEADER, RAFT_HEADER, type RequestKind } from '../../../replica/peers/frames.ts';
import { PeerClient } from '../../../replica/peers/peer-client.ts';
import { REPLICA_LIMITS, type ReplicaLimits } from '../../../replica/replica-limits.ts';
import { ReplicaRunner } from '../../../replica/runner.ts';
import { FileSnapshotStore } from '../../../snapshot/file/file-snapshot-store.ts';
import { type CrashKind, SimDisk } from '../../../testing/sim/disk/disk.ts';
import { AtomicDiskStore } from '../../../testing/sim/disk/disk-log-store.ts';
import { SimFileSystem } from '../../../testing/sim/disk/sim-file-system.ts';
import { SimNetwork } from '../../../testing/sim/network/network.ts';
import { SimStreamLayer } from '../../../testing/sim/network/sim-stream-layer.ts';
import { Scheduler, SimProcess } from '../../../testing/sim/world/scheduler.ts';
import { newNetworkTransportWithConfig } from '../../../transport/network/new-network-transport.ts';
import { newMux } from '../../../transport/stream/mux.ts';
import type { RunningReplica } from './clients.ts';

const DISK_SPEED = { minSyncMs: 0.2, maxSyncMs: 3 };
const APPLY_TIMEOUT_MS = 5000;
/** A queue with a small limit has room after this time, when nothing goes wrong. */
const MAX_FULL_MS = 5000;
const ignored = (): void => {};
const diskWatcher = {
  writeIssued: ignored,
  snapshotAppeared: ignored,
  writeSynced: ignored,
  writeFailed: ignored,
};

/** Timeouts for a fast network, and snapshots so early that replicas need them. */
const config: Config = {
  ...defaultConfig(),
  heartbeatTimeout: 150,
  electionTimeout: 150,
  leaderLeaseTimeout: 100,
  // Followers learn of commits at once, so this is only one more heartbeat.
  commitTimeout: 200,
  eagerCommit: true,
  snapshotInterval: 100,
  snapshotThreshold: 16,
  trailingLogs: 4,
  logger: silentLogger,
};

/** How {@link SimulatedReplicas} are made. */
export interface SimulatedReplicasOptions<M extends StateMachine> {
  readonly seed: number;
  readonly ids: readonly ServerID[];
  /** Makes an empty state machine; called at every start of a replica. */
  readonly machine: () => M;
  /** More state machines; called at every start of a replica, too. Default: none. */
  readonly machines?: () => Record<string, StateMachine>;
  readonly config?: Partial<Config>;
  /** Default: those of every replica. */
  readonly limits?: ReplicaLimits;
  /** Called in the process of each replica that has opened. */
  readonly opened?: (replica: RunningReplica) => void;
}

/** Sends a request to a replica. */
export type Ask = (to: ServerID, kind: RequestKind, body: unknown) => Promise<unknown>;

/** One replica: its disk outlives its processes. */
export class SimulatedReplica<M extends StateMachine> {
  readonly id: ServerID;
  /** What it is started with. */
  peers: ReadonlyMap<ServerID, ServerAddress>;
  readonly join: readonly ServerAddress[] | null;
  /** Called at each start: what gossip tells it; `null` for a replica that does not gossip. */
  discover: (() => Discovery) | null = null;
  isVoter = true;
  listeners: ReplicaListeners = {};
  disk: SimDisk;
  process: SimProcess | null = null;
  node: ReplicaRunner | null = null;
  machine: M | null = null;
  /** The same with all its state machines, once it has opened. */
  running: RunningReplica | null = null;
  /** Why it did not start, or has stopped by itself. */
  failure: Error | null = null;

  constructor(
    id: ServerID,
    disk: SimDisk,
    peers: ReadonlyMap<ServerID, ServerAddress>,
    join: readonly ServerAddress[] | null = null,
  ) {
    this.id = id;
    this.disk = disk;
    this.peers = peers;
    this.join = join;
  }

  get address(): ServerAddress {
    return this.peers.get(this.id) ?? '';
  }

  get isReady(): boolean {
    return this.node?.isReady ?? false;
  }
}

/** Real replicas in one thread, on a virtual clock and on simulated streams and disks. */
export class SimulatedReplicas<M extends StateMachine> {
  readonly scheduler = new Scheduler();
  readonly network: SimNetwork;
  readonly replicas: SimulatedReplica<M>[];
  readonly random: Random;
  readonly #options: SimulatedReplicasOptions<M>;

  constructor(options: SimulatedReplicasOptions<M>) {
    this.#options = options;
    this.random = seededRandom(options.seed);
    const watcher = { requestSent: ignored, replySent: ignored };
    this.network = new SimNetwork(this.scheduler, this.#newRandom(), watcher);
    const peers = new Map(options.ids.map((id) => [id, this.addressOf(id)]));
    this.replicas = options.ids.map((id) => new SimulatedReplica<M>(id, this.#newDisk(id), peers));
  }

  /** One more replica, which knows only these addresses; with `null` it founds a cluster. */
  add(
    id: ServerID,
    join: readonly ServerAddress[] | null,
    address = this.addressOf(id),
  ): SimulatedReplica<M> {
    const peers = new Map([[id, address]]);
    const replica = new SimulatedReplica<M>(id, this.#newDisk(id), peers, join);
    this.replicas.push(replica);
    return replica;
  }

  addressOf(id: ServerID): ServerAddress {
    return `sim:${id}`;
  }

  /** The replica of that name. */
  get(id: ServerID): SimulatedReplica<M> {
    const found = this.replicas.find((replica) => replica.id === id);
    if (found === undefined) throw new Error(`expected a replica ${id}`);
    return found;
  }

  /** A server that knows the protocol of hashicorp/raft, and no other. Returns its address. */
  listenAsGoServer(id: ServerID): ServerAddress {
    const process = new SimProcess(this.scheduler, id);
    const stream = this.#openPort(this.addressOf(id), process);
    const options = { maxPool: 3, timeout: 400, clock: process, logger: silentLogger };
    newNetworkTransportWithConfig({ ...options, stream });
    return this.addressOf(id);
  }

  /** Calls `act` inside a program that is no replica, but knows what they ask each other. */
  asStranger<T>(act: (ask: Ask) => Promise<T>): Promise<T> {
    const process = new SimProcess(this.scheduler, 'stranger');
    const layer = newMux(this.#openPort('sim:stranger', process)).layer(PROTOCOL_HEADER);
    const client = new PeerClient({ layer, clock: process, maxFrameBytes: 1_000_000 });
    const ask: Ask = (to, kind, body) => client.call(this.addressOf(to), kind, body, 20_000);
    return this.#inProcess(process, () => act(ask));
  }

  /** Starts replicas that are down; by default, all. */
  start(replicas: readonly SimulatedReplica<M>[] = this.replicas): void {
    for (const replica of replicas) {
      if (replica.process !== null) continue;
      const process = new SimProcess(
        this.scheduler,
        replica.id,
        randomInteger(this.random, 1, 1e6),
      );
      replica.process = process;
      replica.failure = null;
      process.deliver(0, () => void this.#boot(replica, process));
    }
  }

  /** Ends a process without a word; its disk stays. */
  crash(replica: SimulatedReplica<M>, kind: CrashKind = 'kill'): void {
    if (replica.process === null) return;
    replica.process.kill();
    this.network.crashed(replica.address, kind === 'kill');
    replica.disk.crash(kind);
    Object.assign(replica, { process: null, node: null, machine: null, running: null });
  }

  /** Ends a process and replaces its disk by an empty one. */
  wipe(replica: SimulatedReplica<M>): void {
    this.crash(replica, 'power-loss');
    replica.disk = this.#newDisk(replica.id);
  }

  /** A machine is lost for good, with its disk. */
  lose(replica: SimulatedReplica<M>): void {
    this.crash(replica, 'power-loss');
    this.replicas.splice(this.replicas.indexOf(replica), 1);
  }

  /** Cuts a replica off from all others, until the network is healed. */
  isolate({ address }: SimulatedReplica<M>): void {
    for (const other of this.replicas) {
      this.network.cut(address, other.address);
      this.network.cut(other.address, address);
    }
  }

  /** Lets virtual time pass. */
  async run(ms: number): Promise<void> {
    await this.#until(() => false, ms);
  }

  /** Lets time pass until `isDone`; throws when `limitMs` pass before. */
  async until(what: string, isDone: () => boolean, limitMs = 30_000): Promise<void> {
    if (await this.#until(isDone, limitMs)) return;
    const states = this.replicas.map(({ id, node, failure }) => {
      const why = failure?.message ?? node?.waitsFor ?? (node?.isReady ? 'ready' : 'not ready');
      return `${id}: ${why}`;
    });
    throw new Error(`seed ${this.#options.seed}: ${what} expected; ${states.join('; ')}`);
  }

  /** Waits until all replicas are ready. */
  allReady(): Promise<void> {
    return this.until('all ready', () => this.replicas.every(({ isReady }) => isReady));
  }

  /** Calls `act` inside the process of a replica, and gives the result once there is one. */
  call<T>(replica: SimulatedReplica<M>, act: (node: ReplicaRunner) => Promise<T>): Promise<T> {
    return this.#inProcess(replica.process, () => {
      const { node } = replica;
      return node === null ? Promise.reject(new Error('it is down')) : act(node);
    });
  }

  /** Applies a command of the main state machine, once there is room for it in the queue. */
  async applyLast(replica: SimulatedReplica<M>, command: string): Promise<void> {
    const endMs = this.scheduler.nowMs + MAX_FULL_MS;
    for (;;) {
      try {
        await this.call(replica, (node) => node.apply('', command, APPLY_TIMEOUT_MS));
        return;
      } catch (error) {
        const isFull = codeOf(asError(error).cause) === 'ERR_TOO_MANY_COMMANDS';
        if (!isFull || this.scheduler.nowMs > endMs) throw error;
        await this.run(10);
      }
    }
  }

  async #inProcess<T>(process: SimProcess | null, act: () => Promise<T>): Promise<T> {
    const results: { readonly value?: T; readonly error?: unknown }[] = [];
    process?.deliver(0, () => {
      act().then(
        (value) => results.push({ value }),
        (error: unknown) => results.push({ error }),
      );
    });
    await this.until('an answer', () => results.length > 0);
    const [result] = results;
    if (result === undefined || 'error' in result) throw result?.error;
    return result.value as T;
  }

  #until(isDone: () => boolean, ms: number): Promise<boolean> {
    return this.scheduler.run(isDone, this.scheduler.nowMs + ms, ignored);
  }

  #newRandom(): Random {
    return seededRandom(randomInteger(this.random, 0, 2 ** 31));
  }

  #newDisk(id: ServerID): SimDisk {
    return new SimDisk(this.scheduler, this.#newRandom(), id, DISK_SPEED, diskWatcher);
  }

  #openPort(address: ServerAddress, process: SimProcess): SimStreamLayer {
    // Most seeds are about replicas, and every fourth one about the bytes between them, too.
    const isSmooth = this.#options.seed % 4 !== 0;
    const random = this.#newRandom();
    const port = new SimStreamLayer(this.network, process, address, random, isSmooth);
    this.network.listen(address, {
      address,
      process,
      receive: ignored,
      connected: (connection) => port.take(connection),
    });
    return port;
  }

  async #boot(replica: SimulatedReplica<M>, process: SimProcess): Promise<void> {
    const { id, disk } = replica;
    const { address } = replica;
    const mux = newMux(this.#openPort(address, process));
    const own = { clock: process, random: this.#newRandom(), localID: id };
    const store = new AtomicDiskStore(disk, process, 0);
    const machine = this.#options.machine();
    const machines = { ...this.#options.machines?.(), '': machine };
    const discovery = replica.discover?.() ?? null;
    const transportOptions = { maxPool: 3, timeout: 400, clock: process, logger: silentLogger };
    try {
      const node = await ReplicaRunner.open({
        id,
        isVoter: replica.isVoter,
        peers: replica.peers,
        join: replica.join,
        discovery,
        logger: silentLogger,
        newRaft,
        machines,
        listeners: replica.listeners,
        limits: this.#options.limits ?? REPLICA_LIMITS,
        config: { ...config, ...this.#options.config, ...own },
        logs: store,
        stable: store,
        snapshots: await FileSnapshotStore.open('data', 2, {
          fileSystem: new SimFileSystem(disk, process),
          logger: silentLogger,
          clock: process,
        }),
        layer: mux.layer(PROTOCOL_HEADER),
        openTransport: (provider) =>
          newNetworkTransportWithConfig({
            ...transportOptions,
            stream: mux.layer(RAFT_HEADER),
            ...(discovery !== null && { serverAddressProvider: provider }),
          }),
        closeStores: async () => {},
      });
      const running = { id, process, node, machines };
      Object.assign(replica, { node, machine, running });
      this.#options.opened?.(running);
      void node.stopped.then((error) => {
        if (replica.node === node) replica.failure = error;
      });
    } catch (error) {
      replica.failure = asError(error);
    }
  }
}
