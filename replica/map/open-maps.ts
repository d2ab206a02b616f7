import { MapMachine } from './map-machine.ts';

/** The maps that one replica has opened. */
export class OpenMaps {
  readonly #maps: MapMachine[] = [];

  /** Opens those of the machines that are maps, and not open yet. */
  async open(machines: readonly object[]): Promise<void> {
    for (const machine of machines) {
      if (!(machine instanceof MapMachine) || this.#maps.includes(machine)) continue;
      await machine.open();
      this.#maps.push(machine);
    }
  }

  /** Closes all, even if one fails. */
  async close(): Promise<void> {
    const results = await Promise.allSettled(this.#maps.splice(0).map((map) => map.close()));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
}
