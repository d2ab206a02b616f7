import { NAME_GONE } from '../../../addons/admin/requests/gone.ts';
import { STATUS } from '../../../addons/admin/requests/status.ts';
import type { Random } from '../../../internal/random.ts';
import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import { adminCall } from './admin-call.ts';
import type { Machines } from './machines.ts';

const PAUSE_MS = 700;
const STATUS_TIMEOUT_MS = 1000;

/** Runs `members gone` when `status` advises it, if the missing voters are lost and no copy has run. */
export class Operator {
  /** Once false, the cluster has to manage alone. */
  isOnCall = true;
  readonly #machines: Machines;
  readonly #named: Set<ServerID>;
  readonly #count: (what: string) => void;
  readonly #random: Random;

  /** @param named receives the voters that the operator names */
  constructor(machines: Machines, named: Set<ServerID>, count: (what: string) => void) {
    const { scheduler, randomFor } = machines.hosts.world;
    this.#machines = machines;
    this.#named = named;
    this.#count = count;
    this.#random = randomFor('operator');
    const process = new SimProcess(scheduler, 'operator');
    process.deliver(0, () => this.#watch(process));
  }

  async #watch(process: SimProcess): Promise<void> {
    const { hosts, dead, successors, copied } = this.#machines;
    while (this.isOnCall) {
      const host = oneOf(this.#random, hosts.nodes);
      if (host !== undefined && dead.size + successors.size > 0 && copied.size === 0) {
        await this.#followAdvice(host.address).catch((error: unknown) =>
          hosts.world.write?.('--', `the operator's command fails: ${asError(error).message}`),
        );
      }
      await process.sleep(PAUSE_MS);
    }
  }

  async #followAdvice(address: ServerAddress): Promise<void> {
    const { world } = this.#machines.hosts;
    const { clusterID, rollCall } = await adminCall(
      world,
      address,
      STATUS,
      null,
      STATUS_TIMEOUT_MS,
    );
    const ids = rollCall?.hasMajority ? [...rollCall.missing] : [];
    const isLost = (id: ServerID): boolean => this.#machines.hostsOf(id).length === 0;
    if (!this.isOnCall || ids.length === 0 || !ids.every(isLost)) return;
    world.write?.('--', `the operator tells ${address} that ${ids} is gone`);
    for (const id of ids) this.#named.add(id);
    await adminCall(world, address, NAME_GONE, { clusterID, ids });
    this.#count('members gone');
  }
}
