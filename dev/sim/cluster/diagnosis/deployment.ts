import { serveAdmin } from '../../../../addons/admin/index.ts';
import type { Random } from '../../../../internal/random.ts';
import {
  Configuration,
  type ServerAddress,
  type ServerID,
} from '../../../../raft/configuration.ts';
import { asError } from '../../../../raft/errors.ts';
import { NODE_LIMITS } from '../../../../raft/runtime/shared/node-limits.ts';
import type { CrashKind } from '../../../../testing/sim/disk/disk.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import { newWorld, type TracedWorld } from '../../../../testing/sim/world/world.ts';
import { AddressBook } from '../address-book.ts';
import { aliasOf, resolveAlias } from '../aliases.ts';
import type { Host } from '../machines.ts';
import { RunningServer, type ServerOptions } from '../scripted-cluster.ts';
import { Site } from '../site.ts';
import { OPERATOR_ADDRESS } from '../status.ts';
import type { DiagnosisPlan } from './plan.ts';

/** The defaults, which the thresholds of `status` are tuned for. */
const PROFILE = {
  heartbeatTimeoutMs: 1000,
  electionTimeoutMs: 1000,
  leaseTimeoutMs: 500,
  rpcTimeoutMs: 10_000,
  limits: NODE_LIMITS,
  snapshotIntervalMs: 4000,
};
/** A real program exits if its `join` fails, and tries again when it is restarted. */
const REJOIN_MS = 5000;
const DISK_BYTES = 2 ** 33;
/** Longer than any timeout of the CLI. */
const SETTLE_MS = 120_000;

/** How a machine's program is configured. */
export interface Settings {
  serves: NonNullable<ServerOptions['serves']>;
  /** Default: the address on which it listens. */
  advertise?: ServerAddress | undefined;
  /** The `replace` option of `join`. */
  replaces?: boolean;
  /** What only the next start does. */
  once?: (Pick<ServerOptions, 'recovers' | 'startDelayMs'> & { serveDelayMs?: number }) | undefined;
}

/** A link that drops everything. `null` stands for the operator's machine. */
type Cut = readonly [Host, Host | null];

/** A site whose faults last until the operator repairs them. No supervisor restarts a server. */
export class Deployment {
  readonly plan: DiagnosisPlan;
  readonly site: Site;
  readonly world: TracedWorld;
  readonly random: Random;
  readonly counts: Record<string, number> = {};
  /** The machines that have lost their data, and kept their server ID. */
  readonly emptied = new Set<Host>();
  /** The servers that the operator has removed at some time. */
  readonly removed = new Set<ServerID>();
  /** The empty machines that wait for a recovery. */
  readonly keptStopped = new Set<Host>();
  /** The processes whose `join` has failed. */
  readonly refused = new Set<RunningServer>();
  readonly #settings = new Map<SimNode, Settings>();
  #cuts: readonly Cut[] = [];

  constructor(plan: DiagnosisPlan, random: Random, seed: number, traceLines: number) {
    this.plan = plan;
    this.random = random;
    const worlds: TracedWorld[] = [];
    this.site = new Site(plan, random, {
      addresses: new AddressBook(),
      profile: { ...PROFILE, diskBytes: plan.hasFiniteDisks ? DISK_BYTES : 0 },
      // A recovery breaks the site's rules by design.
      newWorld(profile) {
        const world = newWorld({ seed, profile, rules: [], traceLines });
        worlds.push(world);
        return { ...world, site: 'prod' };
      },
      program: (host, process, origin) => this.#boot(host, process, origin),
    });
    const [world] = worlds;
    if (world === undefined) throw new Error('the site has created no world');
    this.world = world;
    this.site.hosts.close();
  }

  /** The machines that exist, running or not. */
  get hosts(): readonly Host[] {
    return this.site.hosts.nodes;
  }

  /** The machines whose server runs or is starting. */
  get running(): Host[] {
    return this.hosts.filter(({ isUp, hasStopped }) => isUp && !hasStopped);
  }

  get leader(): Host | undefined {
    return this.site.hosts.newestLeader();
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  note(text: string): void {
    this.world.write?.('--', text);
  }

  chance(fraction: number): boolean {
    return this.random.next() < fraction;
  }

  shuffled<T>(items: readonly T[]): T[] {
    const keyed = items.map((item) => ({ item, key: this.random.next() }));
    return keyed.sort((one, other) => one.key - other.key).map(({ item }) => item);
  }

  settingsOf(host: SimNode): Settings {
    return this.#settings.getOrInsertComputed(host, () => {
      const { serves } = this.plan;
      if (host === this.site.machines.go) return { serves: 'go' };
      if (serves !== 'mixed') return { serves };
      const choices = [
        'cluster',
        'admin',
        ...(host.id === 'b' ? ['nothing' as const] : []),
      ] as const;
      return { serves: oneOf(host.random, choices) };
    });
  }

  /** True if a machine's program answers the CLI. */
  hasAdmin(host: Host): boolean {
    return ['cluster', 'admin'].includes(this.settingsOf(host).serves);
  }

  addressOf(host: SimNode): ServerAddress {
    return this.settingsOf(host).advertise ?? host.address;
  }

  machineOf(id: ServerID): Host | undefined {
    return this.hosts.find((host) => host.id === id);
  }

  machineAt(address: ServerAddress): Host | undefined {
    return this.hosts.find((host) => host.address === resolveAlias(address));
  }

  /** True if no disk has the data that this server had. */
  hasLostData(id: ServerID): boolean {
    const host = this.machineOf(id);
    if (host === undefined || (this.keptStopped.has(host) && isEmpty(host))) return true;
    return this.emptied.has(host) && (host.raft?.status().isNew ?? isEmpty(host));
  }

  /** Starts a server unless it runs. Returns true if it did. */
  start(host: Host): boolean {
    if (this.running.includes(host) || this.keptStopped.has(host)) return false;
    this.restart(host);
    return true;
  }

  restart(host: Host): void {
    this.stop(host);
    host.start();
  }

  stop(host: Host, kind: CrashKind = 'kill'): void {
    host.crash(kind);
  }

  /** Gives a server another address, and restarts it if it ran. */
  move(host: Host, address = this.site.machines.newAddress()): void {
    const wasRunning = this.running.includes(host);
    this.stop(host);
    this.note(`${host.id} moves from ${host.address} to ${address}`);
    host.address = address;
    this.settingsOf(host).advertise = undefined;
    this.#applyCuts();
    if (wasRunning) host.start();
  }

  /** Destroys a machine and its data. */
  lose(host: Host, kind: CrashKind = 'kill'): void {
    this.site.hosts.lose(host, kind);
    this.repairLinks([host]);
  }

  /** Starts an empty server with a new ID, by default at a new address. */
  provision(address?: ServerAddress, replaces = false): Host {
    const { machines } = this.site;
    const host = machines.add(machines.newName('new'));
    host.address = address ?? host.address;
    this.settingsOf(host).replaces = replaces;
    this.#applyCuts();
    host.start();
    return host;
  }

  /** Cuts a link in both directions, wherever its machines move. */
  cut(...cuts: readonly Cut[]): void {
    // No request can test a link between two servers that lack the admin API.
    const isTestable = (cut: Cut) => cut.some((host) => host === null || this.hasAdmin(host));
    this.#cuts = [...this.#cuts, ...cuts.filter(isTestable)];
    this.#applyCuts();
  }

  /** Repairs every link of these machines. Returns true if one was cut. */
  repairLinks(hosts: readonly Host[]): boolean {
    const before = this.#cuts.length;
    this.#cuts = this.#cuts.filter((cut) => !hosts.some((host) => cut.includes(host)));
    this.#applyCuts();
    return this.#cuts.length < before;
  }

  /** Returns where the operator runs a subcommand against a server: on its machine, if need be. */
  terminalFor(host: Host): ServerAddress {
    const isHidden = this.world.network.isCut(OPERATOR_ADDRESS, host.address);
    return isHidden ? host.address : OPERATOR_ADDRESS;
  }

  /** Advances time until `isDone`, and returns whether it is. Throws once a check has failed. */
  async until(isDone: () => boolean, ms: number): Promise<boolean> {
    const hasHappened = await this.site.hosts.until(isDone, ms);
    if (this.world.checker.violation === null) return hasHappened;
    throw new Error('an invariant was violated');
  }

  async wait(ms: number): Promise<void> {
    await this.until(() => false, ms);
  }

  /** Advances time until `pending` settles, and returns its value or its error. */
  async settle<T>(pending: Promise<T>): Promise<T | Error> {
    const results: (T | Error)[] = [];
    void pending.catch(asError).then((result) => results.push(result));
    await this.until(() => results.length > 0, SETTLE_MS);
    const [result = new Error('the operator has given up waiting')] = results;
    return result;
  }

  #applyCuts(): void {
    const { network } = this.world;
    network.heal();
    for (const [{ address }, other] of this.#cuts) {
      network.cut(address, other?.address ?? OPERATOR_ADDRESS);
      network.cut(other?.address ?? OPERATOR_ADDRESS, address);
    }
  }

  /** One founder lists every voter, itself included, in the same spelling. */
  #bootstrapsOf(host: SimNode, { bootstraps }: ServerOptions): Configuration | undefined {
    const { hasOneFounder, hasAliases } = this.plan;
    if (bootstraps === undefined || !hasOneFounder) return bootstraps;
    if (host.id !== 'a') return undefined;
    const spell = (address: ServerAddress) =>
      hasAliases ? aliasOf(resolveAlias(address)) : address;
    return new Configuration(
      bootstraps.servers.map(({ id, address }) => ({ id, address: spell(address) })),
    );
  }

  async #boot(host: SimNode, process: SimProcess, origin: ServerOptions): Promise<RunningServer> {
    const settings = this.settingsOf(host);
    const { serves, once: { serveDelayMs = 0, ...once } = {} } = settings;
    settings.once = undefined;
    const serverAddr = (id: ServerID): ServerAddress => {
      const found = this.machineOf(id);
      if (found === undefined) throw new Error(`no machine runs ${id}`);
      return found.address;
    };
    const server = await RunningServer.start(host, process, {
      ...origin,
      ...once,
      ...(host.wasEmptied && { imports: undefined }),
      bootstraps: host.wasEmptied ? undefined : this.#bootstrapsOf(host, origin),
      advertise: this.addressOf(host),
      serves: serveDelayMs > 0 && serves !== 'go' ? 'nothing' : serves,
      provider: this.plan.hasProvider ? { serverAddr } : undefined,
    });
    void this.#serve(server, settings, serveDelayMs);
    return server;
  }

  async #serve(server: RunningServer, { serves, replaces = false }: Settings, delayMs: number) {
    if (delayMs > 0) {
      await server.process.sleep(delayMs);
      if (server.hasStopped) return;
      if (serves === 'admin') serveAdmin(server.raft);
      if (serves === 'cluster') server.serveCluster();
    }
    if (!server.isServing) return;
    const seeds = (): ServerAddress[] =>
      this.hosts.flatMap(({ address }) =>
        this.plan.hasAliases ? [address, aliasOf(address)] : address,
      );
    const nonvoter = this.site.machines.nonvoters.has(server.id);
    while (!server.hasJoined && !server.hasStopped) {
      const error = await server.cluster.join(seeds, { nonvoter, replace: replaces }).error();
      server.hasJoined = error === null;
      if (error === null) return;
      this.note(`the join of ${server.id} fails: ${error.message}`);
      this.refused.add(server);
      await server.process.sleep(REJOIN_MS);
    }
  }
}

/** True if a machine has neither an entry nor a snapshot. */
export function isEmpty({ disk: { visible } }: Host): boolean {
  return visible.lastIndex === 0 && visible.snapshotIndex === 0;
}
