import { utf8 } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { readBytes, type StableStore } from '../../raft/ports/stable.ts';
import { LOCKS } from '../locks/lock-command.ts';
import { decodeVersions, encodeVersions, type VersionList } from './version-list.ts';

const KEY_VERSIONS = utf8('MachineVersions');

/**
 * Keeps the highest versions that this replica has seen in force, in its stable store. A replica
 * applies its log only after a leader has said what is committed. Without this record, a start with
 * code that is too old would succeed, and the replica would stop some time later.
 */
export class VersionRecord {
  readonly #stable: StableStore;
  /** Every replica has these two machines, so a service without versions writes no record. */
  readonly #versions = new Map([
    ['', 1],
    [LOCKS, 1],
  ]);

  constructor(stable: StableStore) {
    this.#stable = stable;
  }

  /** Reads the record. Rejects with `ERR_STATE_DAMAGED` if the key has anything else. */
  async load(): Promise<VersionList> {
    const bytes = await readBytes(this.#stable, KEY_VERSIONS);
    const stored = bytes === null ? [] : decodeVersions(bytes);
    if (stored === null) {
      const text = 'expected a list of versions under the key MachineVersions of the stable store';
      throw new RaftError('ERR_STATE_DAMAGED', text);
    }
    for (const [machine, version] of stored) this.#versions.set(machine, version);
    return stored;
  }

  /** Adds versions. Lower ones, which a replay of the log brings, change nothing. */
  async save(inForce: VersionList): Promise<void> {
    const higher = inForce.filter(([name, version]) => version > (this.#versions.get(name) ?? 0));
    if (higher.length === 0) return;
    for (const [machine, version] of higher) this.#versions.set(machine, version);
    await this.#stable.set(KEY_VERSIONS, encodeVersions([...this.#versions]));
  }
}
