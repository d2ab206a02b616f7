import type { AdminStatus } from '../../../addons/admin/admin-status.ts';
import { adviceText } from '../../../addons/admin/diagnosis/advice.ts';
import { GONE_TIMEOUT_MS, NAME_GONE } from '../../../addons/admin/requests/gone.ts';
import { CHANGE_MEMBERS, TRANSFER } from '../../../addons/admin/requests/members.ts';
import { STATUS } from '../../../addons/admin/requests/status.ts';
import type { Random } from '../../../internal/random.ts';
import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import { adminCall } from './admin-call.ts';
import { resolveAlias } from './aliases.ts';
import type { GoneVoters } from './gone-voters.ts';
import type { Machines } from './machines.ts';
import { diagnose, START_AT } from './status.ts';

const PAUSE_MS = 700;
/** How long the operator waits for a server's response. */
const STATUS_TIMEOUT_MS = 1000;
/** How long the operator waits before stopping a Go voter, or starting it again. */
const PATIENCE_MS = 10_000;
/** How likely the operator is to remove an absent member at one look, while the faults last. */
const REMOVAL_CHANCE = 0.15;
/** The findings about a member that refuses its leader. */
const REFUSALS = ['leader-without-id', 'member-without-id', 'moved-without-id'];
/** How often the operator tries the first advice for such a member, before the last resort. */
const MAX_TRANSFERS = 3;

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
  /** How often `status` has reported each member's refusal since the faults ended. */
  readonly #refusals = new Map<ServerID, number>();

  constructor(machines: Machines, gone: GoneVoters, count: (what: string) => void) {
    this.#machines = machines;
    this.#gone = gone;
    this.#count = count;
    this.#random = machines.hosts.world.randomFor('operator');
  }

  /** Begins to watch the cluster. */
  start(): void {
    const process = new SimProcess(this.#machines.hosts.world.scheduler, 'operator');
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
    // The server may have moved meanwhile, and a server of another cluster may have answered.
    if (!this.isOnCall || !this.#machines.served.some((host) => host.address === address)) return;
    await this.#undoMove(status);
    if (rollCall?.hasMajority) return this.#nameGone(address, clusterID, rollCall.missing);
    if (await this.#removeAbsent(address, status)) return;
    if (await this.#makeFirstChange(address, status)) return;
    if (status.leader === '') await this.#endRefusal(status);
    const lost = members.find(({ id }) => unfound.includes(id));
    const [host] = this.#machines.hostsOf(lost?.id ?? '');
    // A join that is still pending needs no help.
    if (lost === undefined || host?.address !== lost.address || !host.running?.hasJoined) return;
    const change = { action: 'addNonvoter', id: lost.id, address: lost.address } as const;
    const seen = { clusterID, term, configurationIndex };
    await adminCall(world, address, CHANGE_MEMBERS, { ...change, ...seen }, STATUS_TIMEOUT_MS);
    this.#count('unfound non-voter');
  }

  /** Removes a member that runs nowhere, as `no-cluster-id` and a reset advise, sooner or later. */
  async #removeAbsent(leader: ServerAddress, status: AdminStatus): Promise<boolean> {
    const { absent, hosts } = this.#machines;
    const { role, clusterID, term, configurationIndex, commitIndex, members } = status;
    const [id] = absent;
    if (role !== 'Leader' || id === undefined) return false;
    if (!hosts.faultsHaveEnded && this.#random.next() >= REMOVAL_CHANCE) return false;
    const address = members.find((member) => member.id === id)?.address;
    if (address !== undefined) {
      const change = {
        action: 'remove',
        id,
        address,
        clusterID,
        term,
        configurationIndex,
      } as const;
      await adminCall(hosts.world, leader, CHANGE_MEMBERS, change, STATUS_TIMEOUT_MS);
    } else if (configurationIndex > commitIndex) return false;
    absent.delete(id);
    this.#count('removed absent member');
    return true;
  }

  /** Gives founders that spelled the members differently one list, with the manual's `addVoter`. */
  async #makeFirstChange(address: ServerAddress, status: AdminStatus): Promise<boolean> {
    const { served, hosts } = this.#machines;
    const { id, role, clusterID, term, configurationIndex } = status;
    if (role !== 'Leader' || configurationIndex !== 1) return false;
    if (!served.every(({ running }) => running?.hasJoined)) return false;
    const members = served.flatMap(({ raft }) => raft?.status().members ?? []);
    if (members.every((member) => resolveAlias(member.address) === member.address)) return false;
    const change = { action: 'add', id, address, clusterID, term, configurationIndex } as const;
    await adminCall(hosts.world, address, CHANGE_MEMBERS, change, STATUS_TIMEOUT_MS);
    this.#count('first change');
    return true;
  }

  /** Moves a server back if `status` says so, because only some of the moved voters have the ID. */
  async #undoMove({ address, leaderlessMs }: AdminStatus): Promise<void> {
    const machines = this.#machines;
    const { world, faultsHaveEnded } = machines.hosts;
    if (!faultsHaveEnded || (leaderlessMs ?? 0) < 2 * PATIENCE_MS) return;
    const { findings } = await diagnose(world, address);
    const refusals = findings.filter(({ code }) => REFUSALS.includes(code));
    const advice = refusals.flatMap((finding) => finding.advice.map(adviceText)).join('; ');
    const [, id = '', former] = START_AT.exec(advice) ?? [];
    const [host] = machines.hostsOf(id);
    if (host === undefined || former === undefined) return;
    const move = { host, address: resolveAlias(former) };
    if (world.network.endpointAt(move.address) !== undefined) return;
    if (!machines.addresses.book([machines.stayOf(move)])) return;
    world.write?.('--', advice);
    machines.relocate(move, 'kill', 0);
    host.start();
    this.#count('undone move');
  }

  /** Follows the finding about a member that refuses its leader: a transfer, or else a reset. */
  async #endRefusal({ id, rejectedPeers }: AdminStatus): Promise<void> {
    const machines = this.#machines;
    const { world, faultsHaveEnded } = machines.hosts;
    const leader = machines.served.find(
      (host) => host.isLeader && rejectedPeers.some(({ address }) => address === host.address),
    );
    if (leader === undefined) return;
    const { findings, clusterID, term, configurationIndex } = await diagnose(world, leader.address);
    const finding = findings.find((one) => one.id === id && REFUSALS.includes(one.code));
    if (finding === undefined) return;
    const advice = finding.advice.map(adviceText).join('; ');
    world.write?.('--', `${finding.code}: ${advice}`);
    this.#count(finding.code);
    const reports = (this.#refusals.get(id) ?? 0) + Number(faultsHaveEnded);
    this.#refusals.set(id, reports);
    const [, address, target] = /transfer (\S+) (\S+)`/.exec(advice) ?? [];
    const [host] = machines.hostsOf(id);
    if (reports > MAX_TRANSFERS && host !== undefined && advice.includes(`reset ${id}`)) {
      machines.reset(host);
      this.#count('reset member');
    } else if (address !== undefined && target !== undefined) {
      const transfer = { id: target, clusterID, term, configurationIndex };
      await adminCall(world, address, TRANSFER, transfer, STATUS_TIMEOUT_MS);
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
