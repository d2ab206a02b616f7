import type { NodeView } from '../../../testing/sim/checker/node-view.ts';
import type { World } from '../../../testing/sim/world/world.ts';

/** Knows where Go or quorate 2.0.0 has run. Neither keeps a leader's record of a join. */
export class OlderReleases {
  readonly #machines = new Set<NodeView>();
  #hasLed = false;

  constructor({ checker, network, profile }: World) {
    if (!profile.oldNodes) return;
    const isOlder = ({ address }: NodeView): boolean =>
      network.releaseBetween(address, address) !== 'current';
    checker.watch({
      stepped: (node) => {
        if (isOlder(node)) this.#machines.add(node);
      },
      elected: (node) => {
        this.#hasLed ||= isOlder(node);
      },
    });
  }

  /** True if a record may never have been made, or may not have reached this leader. */
  mayLackRecords(leader: NodeView): boolean {
    return this.#hasLed || this.#machines.has(leader);
  }
}
