import { RaftError } from '../../internal/raft-error.ts';
import { MachineSet } from '../commands/machine-set.ts';
import { MapMachine } from '../map/map-machine.ts';
import type { RunnerParts } from '../runner-parts.ts';

/**
 * For an empty replica: rejects with `ERR_STATE_DAMAGED` if a database has commands. Its node would
 * refuse that database, too, but only after the replica has founded a cluster, or has had itself
 * removed from one.
 */
export async function refuseFilledDatabases({ id, machines }: RunnerParts): Promise<void> {
  for (const { machine, database } of new MachineSet(id, machines).all) {
    await database?.open();
    if (database === null || database.position === null) continue;
    const how = machine instanceof MapMachine ? 'give reset its directory as --map' : 'empty it';
    const text =
      `${database} is at entry ${database.index}, but the log of this replica is missing: ` +
      `put the data directory back, or ${how}`;
    throw new RaftError('ERR_STATE_DAMAGED', text);
  }
}
