import { GONE_TIMEOUT_MS, NAME_GONE } from '../../../addons/admin/requests/gone.ts';
import { CHANGE_MEMBERS } from '../../../addons/admin/requests/members.ts';
import { STATUS } from '../../../addons/admin/requests/status.ts';
import type { Random } from '../../../internal/random.ts';
import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import { adminCall } from './admin-call.ts';
import type { GoneVoters } from './gone-voters.ts';
import type { Machines } from './machines.ts';

const PAUSE_MS = 700;
const STATUS_TIMEOUT_MS = 1000;
/** How long a roll call may wait before the operator stops a Go voter. */
const PATIENCE_MS = 10_000;

/** Does what `status` and the manual advise, and nothing else. */
export class Operator {
  /** Once false, the cluster has to manage alone. */
  isOnCall = true;
  readonly #machines: Machines;
  readonly #gone: GoneVoters;
  readonly #count: (what: string) => void;
  readonly #random: Random;
  /** When the operator last saw a leader. */
  #ledAtMs = 0;

  constructor(machines: Machines, gone: GoneVoters, count: (what: string) => void) {
    const { scheduler, randomFor } = machines.hosts.world;
    this.#machines = machines;
    this.#gone = gone;
    this.#count = count;
    this.#random = randomFor('operator');
    const process = new SimProcess(scheduler, 'operator');
    process.deliver(0, () => this.#watch(process));
  }

  async #watch(process: SimProcess): Promise<void> {
    const machines = this.#machines;
    const { hosts } = machines;
    for (;;) {
      this.#takeLeadershipFromGo();
      const host = oneOf(this.#random, machines.served);
      if (host !== undefined && this.isOnCall) {
        await this.#followAdvice(host.address).catch((error: unknown) =>
          hosts.world.write?.('--', `the operator's command fails: ${asError(error).message}`),
        );
      }
      await process.sleep(PAUSE_MS);
    }
  }

  /** A Go leader takes neither joins nor forwarded calls. */
  #takeLeadershipFromGo(): void {
    const { go } = this.#machines;
    if (!go?.isLeader) return;
    this.#count('Go leader');
    go.process?.deliver(0, () => void go.raft?.leadershipTransfer().error());
  }

  async #followAdvice(address: ServerAddress): Promise<void> {
    const { world } = this.#machines.hosts;
    const status = await adminCall(world, address, STATUS, null, STATUS_TIMEOUT_MS);
    const { clusterID, term, configurationIndex, rollCall, members, unfound } = status;
    if (status.leader !== '') this.#ledAtMs = world.scheduler.nowMs;
    if (!this.isOnCall) return;
    if (rollCall?.hasMajority) return this.#nameGone(address, clusterID, rollCall.missing);
    const lost = members.find(({ id }) => unfound.includes(id));
    const [host] = this.#machines.hostsOf(lost?.id ?? '');
    // A join that is still pending needs no help.
    if (lost === undefined || host?.address !== lost.address || !host.running?.hasJoined) return;
    const change = { action: 'addNonvoter', id: lost.id, address: lost.address } as const;
    const seen = { clusterID, term, configurationIndex };
    await adminCall(world, address, CHANGE_MEMBERS, { ...change, ...seen }, STATUS_TIMEOUT_MS);
    this.#count('unfound non-voter');
  }

  /** Runs `members gone` if the missing voters run nowhere, and no copy has run. */
  async #nameGone(address: ServerAddress, clusterID: string, missing: readonly ServerID[]) {
    const machines = this.#machines;
    const { hosts, copied, go } = machines;
    const { world } = hosts;
    const isLost = (id: ServerID): boolean => id === go?.id || machines.hostsOf(id).length === 0;
    if (copied.size > 0 || !missing.every(isLost)) return;
    // It may have the longest log, and cannot campaign at the new addresses.
    const stopsGo = go !== null && world.scheduler.nowMs - this.#ledAtMs > PATIENCE_MS;
    const ids = [...missing.filter((id) => id !== go?.id), ...(stopsGo ? [go.id] : [])];
    if (ids.length === 0) return;
    world.write?.('--', `the operator tells ${address} that ${ids} is gone`);
    if (stopsGo) hosts.lose(go, 'kill');
    const end = this.#gone.name(ids);
    // The server goes on without a caller that has lost its connection.
    world.scheduler.schedule(2 * GONE_TIMEOUT_MS, end);
    try {
      await adminCall(world, address, NAME_GONE, { clusterID, ids });
      end();
      this.#count(stopsGo ? 'stopped Go voter' : 'members gone');
    } finally {
      if (stopsGo) {
        hosts.regain(go);
        go.start();
      }
    }
  }
}
