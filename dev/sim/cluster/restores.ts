import { SnapshotVersionMax } from '../../../raft/ports/snapshot.ts';
import type { CallHistory } from './call-history.ts';
import { backupAt } from './list-fsm.ts';
import type { Machines } from './machines.ts';

const RETRY_MS = 500;
/** Each backup starts at a later position than any before it, so that all calls have one order. */
const POSITIONS_PER_BACKUP = 1_000_000;

async function* chunksOf(state: Uint8Array): AsyncIterable<Uint8Array> {
  yield state;
}

/** Restores backups on the leader. As the manual says, one that fails is repeated. */
export class Restores {
  /** True until the latest restore has succeeded. */
  isPending = false;
  readonly #machines: Machines;
  readonly #history: CallHistory;
  #attempts = 0;

  constructor(machines: Machines, history: CallHistory) {
    this.#machines = machines;
    this.#history = history;
  }

  /** Starts a restore, unless one is pending. */
  start(): boolean {
    if (this.isPending) return false;
    this.isPending = true;
    this.#repeat(null);
    return true;
  }

  /** @param busy the server whose call has not ended */
  #repeat(busy: { readonly isAlive: boolean } | null): void {
    if (!this.isPending) return;
    const next = busy?.isAlive ? busy : this.#attempt();
    this.#machines.hosts.world.scheduler.schedule(RETRY_MS, () => this.#repeat(next));
  }

  #attempt(): { readonly isAlive: boolean } | null {
    const { hosts } = this.#machines;
    const server = hosts.newestLeader()?.running;
    if (!server) return null;
    const { raft, process } = server;
    this.#attempts += 1;
    const position = this.#attempts * POSITIONS_PER_BACKUP;
    let hasEnded = false;
    hosts.world.write?.('--', `restores backup ${this.#attempts} on ${server.host.id}`);
    process.deliver(0, async () => {
      const state = backupAt(position);
      const configuration = raft.getConfiguration().configuration();
      const where = { index: 1, term: 1, configuration, configurationIndex: 1, peers: null };
      const meta = { ...where, version: SnapshotVersionMax, id: 'backup', size: state.length };
      const error = await raft.restore(meta, chunksOf(state)).error();
      hasEnded = true;
      if (error !== null) return this.#history.count('failed restore');
      this.#history.restored(position);
      this.isPending = false;
    });
    return {
      get isAlive() {
        return process.isAlive && !hasEnded;
      },
    };
  }
}
