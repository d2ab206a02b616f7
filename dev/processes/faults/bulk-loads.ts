import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { reportedSpace } from '../../../internal/files/measure-disk.ts';
import { type Random, randomInteger } from '../../../internal/random.ts';
import { COPY_DIRECTORY, DATA_FILE } from '../../../store/data-files.ts';
import type { ProcessCluster } from '../cluster/process-cluster.ts';
import { waitFor } from '../cluster/wait.ts';
import type { SmallDisk } from './small-disk.ts';

/** Shares of a disk. Two large snapshots fit, but not beside such a file. */
const SMALL_STATE = 1 / 32;
const LARGE_STATE = 0.3;
const FILE = 0.45;
const STEP_BYTES = 2 ** 21;
const LOAD_LIMIT_MS = 600_000;
/** About the duration of a copy. */
const MAX_KILL_DELAY_MS = 100;

/** Grows the LMDB files of a cluster and then its state, so that every server must shrink its file. */
export class BulkLoads {
  readonly #cluster: ProcessCluster;
  readonly #capacityBytes: number;
  #loads = 0;
  #killedCopies = 0;

  private constructor(cluster: ProcessCluster, capacityBytes: number) {
    this.#cluster = cluster;
    this.#capacityBytes = capacityBytes;
  }

  /** The disks must be empty, and must not preallocate. */
  static async create(cluster: ProcessCluster, disks: readonly SmallDisk[]): Promise<BulkLoads> {
    const free = await Promise.all(disks.map((disk) => disk.freeBytes()));
    return new BulkLoads(cluster, Math.min(...free));
  }

  get summary(): string {
    return `${this.#loads} bulk loads and kills, ${this.#killedCopies} of them during a copy`;
  }

  /** Runs one load, and kills a server at about the time of its shrink. */
  async run(random: Random): Promise<void> {
    const cluster = this.#cluster;
    const ids = [...cluster.nodes.keys()];
    await this.#setState(SMALL_STATE * this.#capacityBytes);
    const bloat = async (id: string): Promise<void> => {
      await waitFor(`${id} to delete its large snapshots`, () => this.#replaceSnapshot(id));
      await cluster.request(id, 'bloat', { bytes: Math.floor(FILE * this.#capacityBytes) });
    };
    await Promise.all(ids.map(bloat));
    const inodes = await Promise.all(ids.map((id) => this.#inodeOf(id)));
    const hasShrunk = async (id: string) => (await this.#inodeOf(id)) !== inodes[ids.indexOf(id)];
    const victim = `n${randomInteger(random, 1, ids.length)}`;
    const killVictim = async (): Promise<void> => {
      const isCopying = () => existsSync(this.#pathOf(victim, COPY_DIRECTORY));
      await waitFor(
        `${victim} to start a shrink`,
        () => isCopying() || hasShrunk(victim),
        LOAD_LIMIT_MS,
      );
      await sleep(random.next() ** 2 * MAX_KILL_DELAY_MS);
      await cluster.stop(victim);
      if (isCopying()) this.#killedCopies += 1;
      await cluster.start(victim);
    };
    await Promise.all([this.#growState(), killVictim()]);
    for (const id of ids) await waitFor(`${id} to shrink its file`, () => hasShrunk(id));
    await cluster.waitForProgress();
    this.#loads += 1;
  }

  /** Each command is as large as the state that it adds, which the disk rules assume. */
  async #growState(): Promise<void> {
    const [from, to] = [SMALL_STATE * this.#capacityBytes, LARGE_STATE * this.#capacityBytes];
    const padding = '.'.repeat(STEP_BYTES);
    for (let bytes = from + STEP_BYTES; bytes < to; bytes += STEP_BYTES)
      await this.#setState(bytes, padding);
  }

  async #setState(bytes: number, padding = ''): Promise<void> {
    const cmd = { op: 'bulk', bytes: Math.floor(bytes), padding };
    await this.#cluster.requestLeader('apply', { cmd });
  }

  /** Takes a snapshot, and returns true if no large one takes space anymore. */
  async #replaceSnapshot(id: string): Promise<boolean> {
    await this.#cluster.request(id, 'snapshot');
    const { size } = await stat(this.#pathOf(id, DATA_FILE));
    const { freeBytes } = await reportedSpace(this.#cluster.node(id).directory);
    return size + freeBytes > (1 - LARGE_STATE) * this.#capacityBytes;
  }

  #pathOf(id: string, name: string): string {
    return join(this.#cluster.node(id).directory, 'raft', name);
  }

  async #inodeOf(id: string): Promise<number> {
    return (await stat(this.#pathOf(id, DATA_FILE))).ino;
  }
}
