import { RaftError } from '../../internal/raft-error.ts';
import { MachineSet } from '../commands/machine-set.ts';
import { MapMachine } from '../map/map-machine.ts';
import type { RunnerParts } from '../runner-parts.ts';

/**
 * For a replica whose log is missing or damaged: rejects with `ERR_STATE_DAMAGED` if a database has
 * commands. Its node would refuse that database, too, but only after the replica has founded a
 * cluster, or has had itself removed from one. The repair of a damaged log empties a map.
 */
export async function refuseFilledDatabases(parts: RunnerParts): Promise<void> {
  const { id, machines, damage } = parts;
  for (const { machine, database } of new MachineSet(id, machines).all) {
    if (damage && machine instanceof MapMachine) continue;
    await database?.open();
    if (database === null || database.position === null) continue;
    const text =
      `${database} is at entry ${database.index}, but the log of this replica is ` +
      `${damage ? 'damaged' : 'missing'}: put the data directory back, or delete the database, ` +
      'and the replica gets everything from the others';
    throw new RaftError('ERR_STATE_DAMAGED', text, damage ? { cause: damage.error } : {});
  }
}
