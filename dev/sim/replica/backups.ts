import type { OpenSnapshot } from '../../../raft/ports/snapshot.ts';
import type { Raft } from '../../../raft/raft.ts';
import { RaftState } from '../../../raft/state.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { ReplicaClients, RunningReplica } from './clients.ts';

/** A snapshot outside of its cluster. */
export interface Backup extends Pick<OpenSnapshot, 'meta'> {
  readonly chunks: readonly Uint8Array[];
}

/** Somebody who makes a backup of the cluster, and brings it back later, while others write. */
export class Backups implements ReplicaClients {
  readonly #replaces: () => void;
  #backup: Backup | null = null;
  /** The process that makes a backup or restores one. */
  #worker: SimProcess | null = null;
  #isRestoring = false;
  /** How often a backup was brought back. */
  restores = 0;

  /** @param replaces is called before the state is replaced, and when that is done or has failed */
  constructor(replaces: () => void) {
    this.#replaces = replaces;
  }

  /** False while somebody makes a backup or restores one. */
  isIdle(): boolean {
    if (this.#worker?.isAlive === false) this.#end();
    return this.#worker === null;
  }

  act({ node, process }: RunningReplica): void {
    const { raft } = node;
    if (!this.isIdle() || raft?.state() !== RaftState.Leader) return;
    this.#worker = process;
    const done = (): void => this.#end();
    const work = this.#backup === null ? this.#take(raft) : this.#restore(raft, this.#backup);
    work.then(done, done);
  }

  judge(): readonly string[] {
    return [];
  }

  /** Also called for a process that died in the middle: others may have got the state from it. */
  #end(): void {
    this.#worker = null;
    if (this.#isRestoring) this.#replaces();
    this.#isRestoring = false;
  }

  async #take(raft: Raft): Promise<void> {
    this.#backup = await takeBackup(raft);
  }

  async #restore(raft: Raft, backup: Backup): Promise<void> {
    this.#isRestoring = true;
    this.#replaces();
    await restoreBackup(raft, backup);
    this.restores += 1;
  }
}

/** Makes a backup of what a replica has. */
export async function takeBackup(raft: Raft): Promise<Backup> {
  const future = raft.snapshot();
  await future;
  const { meta, reader } = await future.open();
  const chunks: Uint8Array[] = [];
  for await (const chunk of reader) chunks.push(chunk.slice());
  return { meta, chunks };
}

/** Replaces the state of a cluster, on its leader. */
export async function restoreBackup(raft: Raft, { meta, chunks }: Backup): Promise<void> {
  await raft.restore(
    meta,
    (async function* () {
      yield* chunks;
    })(),
  );
}
