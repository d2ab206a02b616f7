import type { AdminStatus } from '../../../addons/admin/admin-status.ts';
import { GONE_TIMEOUT_MS, NAME_GONE } from '../../../addons/admin/requests/gone.ts';
import { CHANGE_MEMBERS, TRANSFER } from '../../../addons/admin/requests/members.ts';
import { STATUS } from '../../../addons/admin/requests/status.ts';
import type { Random } from '../../../internal/random.ts';
import { type ServerAddress, type ServerID, ServerSuffrage } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import { adminCall } from './admin-call.ts';
import type { GoneVoters } from './gone-voters.ts';
import type { Machines } from './machines.ts';

const PAUSE_MS = 700;
const STATUS_TIMEOUT_MS = 1000;
/** How long the operator waits before stopping a Go voter, or starting it again. */
const PATIENCE_MS = 10_000;

/** Does what `status` and the manual advise, and nothing else. */
export class ClusterOperator {
  /** Once false, the cluster has to manage alone. */
  isOnCall = true;
  readonly #machines: Machines;
  readonly #gone: GoneVoters;
  readonly #count: (what: string) => void;
  readonly #random: Random;
  /** When the operator last saw a leader that is not the Go server, or stopped or started that. */
  #progressAtMs = 0;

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
      this.#tendGo();
      const host = oneOf(this.#random, machines.served);
      if (host !== undefined && this.isOnCall) {
        await this.#followAdvice(host.address).catch((error: unknown) =>
          hosts.world.write?.('--', `the operator's command fails: ${asError(error).message}`),
        );
      }
      await process.sleep(PAUSE_MS);
    }
  }

  /**
   * Takes the leadership from a Go server, which accepts neither joins nor forwarded calls. Stops
   * it if that takes too long: after a move, it may have the longest log, or be unable to hand over.
   * Starts it again once another server leads, or if that has not helped.
   */
  #tendGo(): void {
    const { go, served, hosts } = this.#machines;
    if (go === null) return;
    const { nowMs } = hosts.world.scheduler;
    const isStopped = !hosts.nodes.includes(go);
    const isLed = served.some(({ isLeader }) => isLeader);
    const isStuck = this.isOnCall && !isLed && nowMs - this.#progressAtMs > PATIENCE_MS;
    if (isLed || isStuck) this.#progressAtMs = nowMs;
    if (isStuck && !isStopped) {
      this.#count('stopped Go voter');
      hosts.lose(go, 'kill');
    } else if (isStopped && (isLed || isStuck || !this.isOnCall)) {
      hosts.regain(go);
      go.start();
    } else if (go.isLeader) {
      this.#count('Go leader');
      go.process?.deliver(0, () => void go.raft?.leadershipTransfer().error());
    }
  }

  async #followAdvice(address: ServerAddress): Promise<void> {
    const { world } = this.#machines.hosts;
    const status = await adminCall(world, address, STATUS, null, STATUS_TIMEOUT_MS);
    const { clusterID, term, configurationIndex, rollCall, members, unfound } = status;
    if (!this.isOnCall) return;
    if (rollCall?.hasMajority) return this.#nameGone(address, clusterID, rollCall.missing);
    if (status.leader === '' && clusterID !== '') return this.#introduceLeader(status);
    const lost = members.find(({ id }) => unfound.includes(id));
    const [host] = this.#machines.hostsOf(lost?.id ?? '');
    // A join that is still pending needs no help.
    if (lost === undefined || host?.address !== lost.address || !host.running?.hasJoined) return;
    const change = { action: 'addNonvoter', id: lost.id, address: lost.address } as const;
    const seen = { clusterID, term, configurationIndex };
    await adminCall(world, address, CHANGE_MEMBERS, { ...change, ...seen }, STATUS_TIMEOUT_MS);
    this.#count('unfound non-voter');
  }

  /** Follows `leader-without-id`: lets a voter lead that the holder of the ID knows. */
  async #introduceLeader(holder: AdminStatus): Promise<void> {
    const { world } = this.#machines.hosts;
    for (const { address, reason } of holder.rejectedPeers) {
      if (reason !== 'cluster-mismatch') continue;
      const leader = await adminCall(world, address, STATUS, null, STATUS_TIMEOUT_MS);
      const { role, clusterID, term, configurationIndex } = leader;
      const known = leader.members.filter(
        ({ id, address, suffrage }) =>
          suffrage === ServerSuffrage.Voter &&
          id !== holder.id &&
          holder.members.some((one) => one.id === id && one.address === address),
      );
      const id = oneOf(this.#random, known)?.id;
      if (role !== 'Leader' || clusterID !== '' || id === undefined) continue;
      const transfer = { id, clusterID, term, configurationIndex };
      await adminCall(world, address, TRANSFER, transfer, STATUS_TIMEOUT_MS);
      this.#count('leader without an ID');
    }
  }

  /** Runs `members gone` if the missing voters run nowhere, and no copy has run. */
  async #nameGone(address: ServerAddress, clusterID: string, ids: readonly ServerID[]) {
    const { world } = this.#machines.hosts;
    const isLost = (id: ServerID): boolean => this.#machines.hostsOf(id).length === 0;
    if (ids.length === 0 || !ids.every(isLost) || this.#machines.copied.size > 0) return;
    world.write?.('--', `the operator tells ${address} that ${ids} is gone`);
    const end = this.#gone.name(ids);
    // The server continues without a caller that has lost its connection.
    world.scheduler.schedule(2 * GONE_TIMEOUT_MS, end);
    await adminCall(world, address, NAME_GONE, { clusterID, ids: [...ids] });
    end();
    this.#count('members gone');
  }
}
