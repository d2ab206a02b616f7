import type { LogFields, Logger } from '../../../internal/log/logger.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { type Random, randomInteger, seededRandom } from '../../../internal/random.ts';
import { bootstrapCluster } from '../../../raft/bootstrap.ts';
import type { Configuration, ServerAddress, ServerID } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import type { RaftNode } from '../../../raft/node.ts';
import type { FSM } from '../../../raft/ports/fsm.ts';
import { Raft } from '../../../raft/raft.ts';
import { RaftState } from '../../../raft/state.ts';
import { FileSnapshotStore } from '../../../snapshot/file/file-snapshot-store.ts';
import { newLogCache } from '../../../store/log-cache.ts';
import type { InvariantChecker } from '../checker/invariant-checker.ts';
import type { NodeView } from '../checker/node-view.ts';
import { judgedLogger } from '../checker/snapshot-errors.ts';
import { type CrashKind, SimDisk } from '../disk/disk.ts';
import { AtomicDiskStore, DiskStore } from '../disk/disk-log-store.ts';
import { SimFileSystem } from '../disk/sim-file-system.ts';
import { SimWALStore } from '../disk/sim-wal-store.ts';
import type { SimNetwork } from '../network/network.ts';
import { SimTransport } from '../network/sim-transport.ts';
import { WatchedTransport } from '../network/watched-transport.ts';
import { OldStable, oldSnapshots } from './old-node.ts';
import { configOf, mixedProfile, type Profile, type SnapshotSettings } from './profile.ts';
import { type Scheduler, SimProcess } from './scheduler.ts';
import { BatchingSimFSM, SimFSM } from './sim-fsm.ts';
import type { WriteLine } from './trace-recorder.ts';

/** No state is larger. A store makes two buffers of this size for each snapshot. */
const MAX_CHUNK_BYTES = 8_192;

/** What nodes share. */
export interface World {
  /** The scheduler of virtual time. */
  readonly scheduler: Scheduler;
  /** How nodes talk. */
  readonly network: SimNetwork;
  /** What their addresses begin with. Default: `sim`. */
  readonly site?: string;
  /** Who judges them. */
  readonly checker: InvariantChecker;
  /** What the run is like. */
  readonly profile: Profile;
  /** The servers of another cluster, which are met when addresses are mixed up. */
  readonly neighbours?: readonly SimNode[];
  /** Writes a line into the trace; `null` if there is none. */
  readonly write: WriteLine | null;
  /** Makes the state machines, in place of those that the simulator brings. */
  readonly newFSM?: (id: ServerID, process: SimProcess) => FSM;
}

function describeFields(fields: LogFields): string {
  return Object.entries(fields)
    .map(([key, value]) => `${key}=${value instanceof Error ? value.message : String(value)}`)
    .join(' ');
}

/** One server: a disk that lasts, and one process after the other that uses it. */
export class SimNode implements NodeView {
  /** Its name. */
  readonly id: ServerID;
  /** Where it is reached. */
  readonly address: ServerAddress;
  readonly disk: SimDisk;
  readonly stableDisk: SimDisk;
  /** How this node is tuned. */
  readonly profile: Profile;
  readonly #world: World;
  readonly #random: Random;
  #process: SimProcess | null = null;
  #raft: RaftNode | null = null;
  #fsm: SimFSM | null = null;
  #userFSM: FSM | null = null;
  #startFailure: Error | null = null;
  #snapshotSettings: SnapshotSettings;
  #isLost = false;
  #isOld: boolean;

  constructor(world: World, random: Random, id: ServerID) {
    this.#world = world;
    this.#random = random;
    this.id = id;
    const { scheduler, profile, checker, site = 'sim' } = world;
    this.address = `${site}:${id}`;
    this.profile = profile.mixedConfigs ? mixedProfile(profile, random) : profile;
    this.#snapshotSettings = this.profile;
    this.#isOld = profile.oldNodes && random.next() < 0.5;
    const tears = !profile.atomicStores;
    const newDisk = (): SimDisk =>
      new SimDisk(scheduler, random, id, profile.diskSpeed, checker, tears);
    this.disk = newDisk();
    this.stableDisk = profile.separateStores ? newDisk() : this.disk;
  }

  get raft(): RaftNode | null {
    return this.#raft;
  }

  get heardAtMs(): number | null {
    const heard = this.#raft?.lastContact() ?? null;
    if (heard === null || this.#process === null) return null;
    const agoMs = this.#process.wallTime().getTime() - heard.getTime();
    return this.#world.scheduler.nowMs - agoMs;
  }

  get resumedMs(): number {
    return this.#process?.resumedMs ?? 0;
  }

  get isRestoring(): boolean {
    return this.#fsm?.isRestoring ?? false;
  }

  get snapshotSettings(): SnapshotSettings {
    return this.#snapshotSettings;
  }

  /** Changes when it takes snapshots, until it starts again. */
  reload(raft: RaftNode, settings: SnapshotSettings, trailingLogs: number): void {
    const { snapshotThreshold, snapshotIntervalMs: snapshotInterval } = settings;
    const changes = { trailingLogs, snapshotThreshold, snapshotInterval };
    raft.reloadConfig({ ...raft.reloadableConfig(), ...changes });
    this.#snapshotSettings = settings;
  }

  /** Its state machine, `null` while it is down. */
  get fsm(): SimFSM | null {
    return this.#fsm;
  }

  /** The state machine that the user brought, `null` while it is down or when there is none. */
  get userFSM(): FSM | null {
    return this.#userFSM;
  }

  /** Its process, `null` while it is down. */
  get process(): SimProcess | null {
    return this.#process;
  }

  /** True while its process lives. */
  get isUp(): boolean {
    return this.#process !== null;
  }

  /** Its one or two disks. */
  get disks(): readonly SimDisk[] {
    return this.disk === this.stableDisk ? [this.disk] : [this.disk, this.stableDisk];
  }

  /** True while its role is leader. */
  get isLeader(): boolean {
    return this.#raft?.state() === RaftState.Leader;
  }

  /** True while it knows nothing of cluster IDs, as Go's nodes. */
  get isOld(): boolean {
    return this.#isOld;
  }

  /** True when a restart finds the ID of its cluster again. */
  get knowsCluster(): boolean {
    return this.stableDisk.durable.has('ClusterID');
  }

  /** True if the node has stopped by itself and was not restarted yet. */
  get hasStopped(): boolean {
    return this.#startFailure !== null || this.#raft?.state() === RaftState.Shutdown;
  }

  /** Why it stopped, as far as it says so. */
  get stopCause(): Error | null {
    return this.#startFailure ?? this.#raft?.fatal ?? null;
  }

  /** True if data on its disk is damaged, also before the node has noticed. */
  get isDamaged(): boolean {
    return this.disk.isDamaged;
  }

  /** True if an operator would have to replace its data. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** Checks whether the damage has stopped the node. */
  lookForDamage(): void {
    if (this.hasStopped && this.isDamaged) this.#isLost = true;
  }

  /** Starts a new process; the first one of a first member writes the first configuration. */
  start(bootstrap: Configuration | null): void {
    if (this.#process !== null || this.#isLost) return;
    const { scheduler, checker, network, write } = this.#world;
    const offsetMs = randomInteger(this.#random, 1, 1_000_000);
    const process = new SimProcess(scheduler, this.id, offsetMs);
    // What runs again may be a newer version.
    if (this.#isOld && bootstrap === null) this.#isOld = this.#random.next() < 0.6;
    if (this.#isOld) network.old.add(this.address);
    else network.old.delete(this.address);
    this.#process = process;
    this.#startFailure = null;
    this.#snapshotSettings = this.profile;
    checker.started(this);
    write?.(this.id, 'starts');
    process.deliver(0, () => {
      this.#boot(process, bootstrap).then(
        (raft) => {
          this.#raft = raft;
          write?.(this.id, 'is up');
        },
        (error: unknown) => {
          this.#startFailure = asError(error);
          write?.(this.id, `does not come up: ${this.#startFailure.message}`);
        },
      );
    });
  }

  /** Crashes the process. The power can also fail while there is none. */
  crash(kind: CrashKind): void {
    if (this.#process === null && kind === 'kill') return;
    this.#world.write?.(this.id, `crashes: ${kind}`);
    this.#process?.kill();
    this.#world.network.crashed(this.address, kind === 'kill');
    for (const disk of this.disks) disk.crash(kind);
    this.#process = null;
    this.#raft = null;
    this.#fsm = null;
    this.#userFSM = null;
  }

  async #boot(process: SimProcess, bootstrap: Configuration | null): Promise<RaftNode> {
    const { checker } = this.#world;
    const { profile } = this;
    const Store = profile.atomicStores ? AtomicDiskStore : DiskStore;
    const Fsm = profile.batchingFSM ? BatchingSimFSM : SimFSM;
    const store =
      profile.segmentBytes === 0
        ? new Store(this.disk, process, profile.readDelayMs)
        : await SimWALStore.open(this.disk, process, profile);
    const { separateStores } = profile;
    const kept = separateStores ? new Store(this.stableDisk, process, 0) : store;
    const stable = this.#isOld ? new OldStable(kept) : kept;
    const logs = profile.cachedEntries === 0 ? store : newLogCache(profile.cachedEntries, store);
    const files = await FileSnapshotStore.open('data', profile.retainedSnapshots, {
      fileSystem: new SimFileSystem(this.disk, process),
      logger: judgedLogger(this.disk, process, checker),
      clock: process,
      chunkBytes: Math.min(profile.chunkBytes, MAX_CHUNK_BYTES),
      buffersPerSync: profile.buffersPerSync,
    });
    const snapshots = this.#isOld ? oldSnapshots(files) : files;
    const transport = this.#newTransport(process);
    // Go's nodes do not notice that their leader has closed its connections.
    if (this.#isOld || !profile.noticesDeadLeaders) transport.setDisconnectHandler = () => {};
    const watcher = {
      applied: checker.applied.bind(checker, this),
      restored: checker.restored.bind(checker, this),
      captured: checker.captured.bind(checker, this),
      overlapped: checker.overlapped.bind(checker, this),
    };
    const { applyMs, restoreMs } = profile;
    this.#fsm = new Fsm(watcher, applyMs === 0 ? null : () => process.sleep(applyMs));
    if (restoreMs > 0) this.#fsm.pauseInRestore = () => process.sleep(restoreMs);
    const config = {
      ...configOf(profile),
      localID: this.id,
      clock: process,
      random: seededRandom(randomInteger(this.#random, 0, 2 ** 31)),
      logger: this.#logger(process),
    };
    // A bootstrap that a crash interrupted may have been written.
    if (bootstrap !== null && this.disk.visible.lastIndex === 0) {
      await bootstrapCluster(config, logs, stable, snapshots, transport, bootstrap);
    }
    this.#userFSM = this.#world.newFSM?.(this.id, process) ?? null;
    const fsm = this.#userFSM ?? this.#fsm;
    const { limits } = profile;
    return Raft.start({ config, fsm, logs, stable, snaps: snapshots, trans: transport, limits });
  }

  #newTransport(process: SimProcess): SimTransport | WatchedTransport {
    const { network } = this.#world;
    const { rpcTimeoutMs: timeoutMs, realTransport, transportBytes } = this.profile;
    if (!realTransport) return new SimTransport(network, process, this.address, timeoutMs);
    const random = seededRandom(randomInteger(this.#random, 0, 2 ** 31));
    const logger = this.#logger(process);
    return new WatchedTransport({
      network,
      process,
      address: this.address,
      random,
      timeoutMs,
      maxBytes: transportBytes,
      logger,
    });
  }

  #logger(process: SimProcess): Logger {
    const { write } = this.#world;
    const line = (level: string) => (fields: LogFields, message: string) => {
      if (process.isAlive) write?.(this.id, `${level} ${message} ${describeFields(fields)}`);
    };
    if (write === null) return silentLogger;
    return {
      trace() {},
      debug() {},
      info: line('INFO'),
      warn: line('WARN'),
      error: line('ERROR'),
    };
  }
}
