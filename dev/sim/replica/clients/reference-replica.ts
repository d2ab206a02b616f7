import { ReplicatedFSM } from '../../../../addons/replica/commands/replicated-fsm.ts';
import { LOCKS } from '../../../../addons/replica/locks/lock-command.ts';
import { LockTable } from '../../../../addons/replica/locks/lock-table.ts';
import { machineOf, replicatedMap } from '../../../../addons/replica/map/replicated-map.ts';
import { msgpackCodec } from '../../../../internal/codec/msgpack-codec.ts';
import { silentLogger } from '../../../../internal/log/logger.ts';
import { hasVote } from '../../../../raft/configuration.ts';
import { type Log, LogType } from '../../../../raft/ports/log.ts';
import { Journal } from './journal.ts';
import type { History, Key } from './model/history.ts';
import { namedEntries, textOf } from './values.ts';

/** The name of the map among the state machines. */
export const MAP = 'map';

const ignored = (): void => {};

/**
 * Applies the whole committed log without snapshots, and records which command each entry applied.
 * This saves the model from searching for an order that explains all results. The model does not
 * trust it: it recomputes each step and compares it with what clients saw.
 */
export class ReferenceReplica {
  readonly #history: History;
  readonly #journal: Journal;
  readonly #map = replicatedMap<Key, unknown>();
  readonly #fsm: ReplicatedFSM;
  #command: string | null = null;

  constructor(history: History, code: number) {
    this.#history = history;
    this.#journal = new Journal(code, null);
    const locks = new LockTable();
    this.#fsm = new ReplicatedFSM({
      server: 'witness',
      machines: { '': this.#journal, [MAP]: machineOf(this.#map), [LOCKS]: locks },
      logger: silentLogger,
      clock: { monotonicMs: () => 0, afterIO: ignored },
      isHeld: (token) => locks.isHeld(token),
      applied: (machine, { data }): undefined => {
        if (machine !== LOCKS && data !== null) this.#command = textOf(msgpackCodec.decode(data));
      },
      expired: ignored,
      notifyClient: ignored,
      configured: (members) => {
        history.voters = history.voters.filter((id) => hasVote(members, id));
      },
      restored: ignored,
      versionsChanged: ignored,
      outdated: ignored,
    });
  }

  /** Applies newly committed entries. */
  catchUp(committed: readonly Log[], now: () => number): void {
    const { steps } = this.#history;
    for (const log of committed.slice(steps.length)) {
      this.#command = null;
      if (log.type === LogType.LogCommand || log.type === LogType.LogConfiguration) {
        void this.#fsm.apply(log);
      }
      steps.push({
        index: log.index,
        seenAt: now(),
        command: this.#command,
        version: this.#journal.lastVersion,
        entries: namedEntries(this.#map.list()),
      });
    }
  }
}
