import type { Config } from '../../index.ts';
import { COMMAND_LIMITS } from '../../internal/codec/msgpack-codec.ts';
import { readValue } from '../../internal/codec/read-value.ts';
import { decodeEntry } from './commands/entry.ts';
import { type AnyMachine, decodeMachineCommand } from './commands/state-machine.ts';
import { LOCKS, parseLockCommand } from './locks/lock-command.ts';
import { encodedValuesOf } from './map/encoded-values.ts';
import { MapMachine } from './map/map-machine.ts';
import { parseCommand } from './map/parse-command.ts';

/** True for an entry that renews a lease, and has passed the leader's validation. */
export function isRenewal(bytes: Uint8Array): boolean {
  const entry = decodeEntry(bytes);
  if (entry.kind !== 'command' || entry.machine !== LOCKS) return false;
  return parseLockCommand(readValue(entry.data, COMMAND_LIMITS)).kind === 'renew';
}

/**
 * Returns the `Config.freesSpace` of a replica's node. While the disks are full, sessions, time and
 * locks keep working, and so do a map's deletions and the commands that `given` accepts.
 */
export function freesSpaceOf(
  machines: Readonly<Record<string, AnyMachine>>,
  given: Config['freesSpace'],
): (bytes: Uint8Array) => boolean {
  return (bytes) => {
    const entry = decodeEntry(bytes);
    if (entry.kind !== 'command' || entry.machine === LOCKS) return true;
    const { machine: name, data, version } = entry;
    const machine = machines[name];
    if (machine === undefined) return false;
    if (machine instanceof MapMachine) {
      const values = encodedValuesOf(parseCommand(readValue(data, COMMAND_LIMITS)), data);
      return values.every((value) => value === undefined);
    }
    if (given === undefined) return false;
    const command = decodeMachineCommand(machine, data, version || (machine.version ?? 1));
    // The option has a replica's signature; see `ReplicaOptions.config`.
    return Reflect.apply(given, undefined, [command, name]);
  };
}
