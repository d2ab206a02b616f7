import type { Repair } from '../repair/open-data.ts';
import { MapMachine } from './map-machine.ts';

/** The maps that one replica has opened. */
export class OpenMaps {
  readonly #maps: MapMachine[] = [];

  /** Opens those of the machines that are maps. */
  async open(machines: readonly object[]): Promise<void> {
    for (const machine of machines) {
      if (!(machine instanceof MapMachine)) continue;
      await machine.open();
      this.#maps.push(machine);
    }
  }

  /** Empties the maps first: after a crash, a start still finds the damage, and goes on. */
  includeIn({ clear, ...repair }: Repair): Repair {
    if (clear === undefined) return repair;
    const clearAll = async (): Promise<void> => {
      for (const map of this.#maps) await map.clear();
      await clear();
    };
    return { ...repair, clear: clearAll };
  }

  /** Closes all, even if one fails. */
  async close(): Promise<void> {
    const results = await Promise.allSettled(this.#maps.splice(0).map((map) => map.close()));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
}
