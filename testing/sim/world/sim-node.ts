import { type LogFields, type Logger, silentLogger } from '../../../internal/log/logger.ts';
import { type Random, randomInteger, seededRandom } from '../../../internal/random.ts';
import { isError } from '../../../internal/type-guards.ts';
import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import type { RaftNode } from '../../../raft/node.ts';
import { IDENTITY, parseRecord } from '../../../raft/ports/stable.ts';
import { RaftState } from '../../../raft/state.ts';
import { FileSnapshotStore } from '../../../snapshot/file/file-snapshot-store.ts';
import type { NodeView } from '../checker/node-view.ts';
import { checkingLogger } from '../checker/snapshot-errors.ts';
import { type CrashKind, SimDisk } from '../disk/disk.ts';
import { DiskImage } from '../disk/disk-image.ts';
import { AtomicDiskStore, DiskStore } from '../disk/disk-log-store.ts';
import { SimFileSystem } from '../disk/sim-file-system.ts';
import { SimWALStore } from '../disk/sim-wal-store.ts';
import { mixedProfile, type Profile, type SnapshotSettings } from './profile.ts';
import { SimProcess } from './scheduler.ts';
import type { SimFSM } from './sim-fsm.ts';
import type { World } from './world.ts';

/** Enough for any simulated state. A store allocates two such buffers per snapshot. */
const MAX_CHUNK_BYTES = 8_192;

/** A program that has started. */
export interface RunningProgram {
  /** The Raft node that the invariants inspect; `null` while there is none. */
  readonly raft: RaftNode | null;
  /** Whether the program has stopped, although its process is still alive. */
  readonly hasStopped: boolean;
  /** The fatal error that stopped the program, if it reported one. */
  readonly stopCause: Error | null;
  /** Shuts the program down gracefully. */
  close(): Promise<unknown>;
}

/** A process's entry point, such as starting a Raft node. Called once per incarnation. */
export type Program<R extends RunningProgram = RunningProgram> = (
  node: SimNode,
  process: SimProcess,
) => Promise<R>;

function describeFields(fields: LogFields): string {
  return Object.entries(fields)
    .map(([key, value]) => `${key}=${isError(value) ? value.message : String(value)}`)
    .join(' ');
}

/** A simulated server: a persistent disk and the successive processes that run on it. */
export class SimNode<R extends RunningProgram = RunningProgram> implements NodeView {
  /** The server ID. */
  readonly id: ServerID;
  /** The network address, which may change while the node is down. */
  address: ServerAddress;
  disk: SimDisk;
  stableDisk: SimDisk;
  /** How this node is tuned. */
  readonly profile: Profile;
  readonly world: World;
  /** This node's own random stream. */
  readonly random: Random;
  /** The FSM that the invariants inspect, if the program set one; `null` while down. */
  fsm: SimFSM | null = null;
  /** Whether the node keeps restarting on a corrupt disk until an operator resets it. */
  restartsIfCorrupt = false;
  /** Whether restores block the event loop for the profile's `restoreBlockMs`. */
  blocksInRestores = true;
  readonly #program: Program<R>;
  /** The node's last contact with a leader, by its wall clock and in virtual time. */
  #contact: { readonly wallMs: number; readonly atMs: number } | null = null;
  #process: SimProcess | null = null;
  #running: R | null = null;
  #startFailure: Error | null = null;
  #isLost = false;
  #wasEmptied = false;
  /** The file systems of the snapshot stores that the current process has opened. */
  #snapshotFiles: SimFileSystem[] = [];

  constructor(world: World, random: Random, id: ServerID, program: Program<R>) {
    const { profile, site = 'sim' } = world;
    this.world = world;
    this.random = random;
    this.id = id;
    this.#program = program;
    this.address = `${site}:${id}`;
    this.profile = profile.mixedConfigs ? mixedProfile(profile, this.random) : profile;
    [this.disk, this.stableDisk] = this.#newDisks();
  }

  /** Its program, `null` while it is down or starting. */
  get running(): R | null {
    return this.#running;
  }

  get raft(): RaftNode | null {
    return this.#running?.raft ?? null;
  }

  get lastContactMs(): number | null {
    const heard = this.raft?.lastContact() ?? null;
    if (heard === null || this.#process === null) return null;
    // `lastContact()` is a wall-clock time, and that clock can jump. Convert it to virtual time
    // once per contact.
    if (this.#contact?.wallMs !== heard.getTime()) {
      const agoMs = this.#process.wallTime().getTime() - heard.getTime();
      this.#contact = { wallMs: heard.getTime(), atMs: this.world.scheduler.nowMs - agoMs };
    }
    return this.#contact.atMs;
  }

  get resumedMs(): number {
    return this.#process?.resumedMs ?? 0;
  }

  get isRestoring(): boolean {
    return this.fsm?.isRestoring ?? false;
  }

  get storesBeforeRestoring(): boolean {
    return !this.profile.readableSinks || this.fsm?.isDurable === true;
  }

  /** Like Go's, a legacy node does not wait for a server that is restoring. */
  get restoreGraceMs(): number {
    return this.world.network.legacyNodes.has(this.address) ? 0 : this.profile.restoreGraceMs;
  }

  /** Overrides the snapshot settings until the next restart. */
  reload(raft: RaftNode, settings: SnapshotSettings, trailingLogs: number): void {
    const { snapshotThreshold, snapshotIntervalMs: snapshotInterval } = settings;
    const changes = { trailingLogs, snapshotThreshold, snapshotInterval };
    raft.reloadConfig({ ...raft.reloadableConfig(), ...changes });
  }

  /** Its process, `null` while it is down. */
  get process(): SimProcess | null {
    return this.#process;
  }

  /** Whether the process is alive. */
  get isUp(): boolean {
    return this.#process !== null;
  }

  /** Whether the process has a snapshot file open for reading. */
  get hasOpenSnapshot(): boolean {
    return this.#snapshotFiles.some((files) => files.hasOpenReaders);
  }

  /** Its one or two disks. */
  get disks(): readonly SimDisk[] {
    return this.disk === this.stableDisk ? [this.disk] : [this.disk, this.stableDisk];
  }

  /** True while its role is leader. */
  get isLeader(): boolean {
    return this.raft?.state() === RaftState.Leader;
  }

  /** The cluster ID that has been persisted; empty if there is none. */
  get clusterID(): string {
    const stored = this.stableDisk.durable.bytes(IDENTITY.name);
    return stored === null ? '' : parseRecord(IDENTITY, stored).clusterID;
  }

  /** Whether the cluster ID has been persisted. */
  get knowsCluster(): boolean {
    return this.clusterID !== '';
  }

  /** Whether the node has shut itself down and not yet been restarted. */
  get hasStopped(): boolean {
    return this.#startFailure !== null || this.#running?.hasStopped === true;
  }

  /** The error that stopped the node, if it reported one. */
  get stopCause(): Error | null {
    return this.#startFailure ?? this.#running?.stopCause ?? null;
  }

  /** Whether the disk is corrupt, even if the node has not detected it yet. */
  get isCorrupt(): boolean {
    return this.disk.isCorrupt;
  }

  /** True if an operator would have to replace its data. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** Whether its disks have ever been replaced with empty ones. */
  get wasEmptied(): boolean {
    return this.#wasEmptied;
  }

  /** Marks the node as lost if corruption has stopped it. */
  markLostIfCorrupt(): void {
    if (this.hasStopped && this.isCorrupt && !this.restartsIfCorrupt) this.#isLost = true;
  }

  /** Starts a process unless one is already alive. `program` overrides the node's default. */
  start(program: Program<R> = this.#program): void {
    if (this.#process !== null || this.#isLost) return;
    const { scheduler, checker, write } = this.world;
    const process = new SimProcess(scheduler, this.id, randomInteger(this.random, 1, 1_000_000));
    this.#process = process;
    this.#startFailure = null;
    checker.started(this);
    write?.(this.id, 'starts');
    process.deliver(0, () => {
      program(this, process).then(
        (running) => {
          this.#running = running;
          write?.(this.id, 'is up');
        },
        (error: unknown) => {
          this.#startFailure = asError(error);
          write?.(this.id, `does not come up: ${this.#startFailure.message}`);
        },
      );
    });
  }

  /** Crashes the process. Power loss affects the disks even if no process is running. */
  crash(kind: CrashKind): void {
    if (this.#process === null && kind === 'kill') return;
    this.world.write?.(this.id, `crashes: ${kind}`);
    this.#process?.kill();
    this.world.network.crashed(this.address, kind === 'kill');
    for (const disk of this.disks) disk.crash(kind);
    this.#process = null;
    this.#running = null;
    this.#snapshotFiles = [];
    this.fsm = null;
  }

  /** Crashes the process and replaces the disks with empty ones. */
  wipe(kind: CrashKind): void {
    this.crash(kind);
    this.emptyDisks();
  }

  /** Replaces the disks with empty ones. Any running process must have closed its stores. */
  emptyDisks(): void {
    this.world.write?.(this.id, 'gets an empty disk');
    [this.disk, this.stableDisk] = this.#newDisks();
    // Invariants discard a node's past acknowledgments only after a disk rollback.
    for (const disk of this.disks) disk.rollBack(new DiskImage());
    this.#isLost = false;
    this.#wasEmptied = true;
  }

  /** Derives a new random stream for a program component. */
  newRandom(): Random {
    return seededRandom(randomInteger(this.random, 0, 2 ** 31));
  }

  /** Opens the kind of log store that the profile specifies. */
  async openStore(process: SimProcess): Promise<DiskStore | SimWALStore> {
    const { disk, profile } = this;
    if (profile.segmentBytes > 0) return SimWALStore.open(disk, process, profile);
    const Store = profile.atomicStores ? AtomicDiskStore : DiskStore;
    return new Store(disk, process, profile.readDelayMs);
  }

  /** Opens the node's snapshot store. */
  openSnapshots(process: SimProcess): Promise<FileSnapshotStore> {
    const { disk, profile } = this;
    const fileSystem = new SimFileSystem(disk, process);
    if (process === this.#process) this.#snapshotFiles.push(fileSystem);
    return FileSnapshotStore.open('data', profile.retainedSnapshots, {
      fileSystem,
      logger: checkingLogger(disk, process, this.world.checker),
      clock: process,
      chunkBytes: Math.min(profile.chunkBytes, MAX_CHUNK_BYTES),
      syncStepBytes: profile.buffersPerSync * Math.min(profile.chunkBytes, MAX_CHUNK_BYTES),
    });
  }

  /** Creates a logger that writes to the trace while the process is alive. */
  newLogger(process: SimProcess): Logger {
    const { write } = this.world;
    if (write === null) return silentLogger;
    // `err` only repeats `error`.
    const line =
      (level: string) =>
      ({ err: _, ...fields }: LogFields, message: string) => {
        if (process.isAlive) write(this.id, `${level} ${message} ${describeFields(fields)}`);
      };
    return {
      trace() {},
      debug() {},
      info: line('INFO'),
      warn: line('WARN'),
      error: line('ERROR'),
    };
  }

  #newDisks(): [disk: SimDisk, stableDisk: SimDisk] {
    const { scheduler, checker, profile } = this.world;
    const { diskSpeed, diskBytes, atomicStores, separateStores } = profile;
    const newDisk = (): SimDisk =>
      new SimDisk(scheduler, this.random, this.id, diskSpeed, checker, !atomicStores);
    const disk = newDisk();
    if (diskBytes > 0) disk.limitTo(diskBytes);
    return [disk, separateStores ? newDisk() : disk];
  }
}
