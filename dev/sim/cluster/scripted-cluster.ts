import { serveAdmin } from '../../../addons/admin/index.ts';
import type { AdminRequest } from '../../../addons/admin/requests/request.ts';
import { type ClusterMember, serveCluster } from '../../../addons/cluster/index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import type { Config } from '../../../raft/config.ts';
import {
  type Configuration,
  type ServerAddress,
  type ServerID,
  ServerSuffrage,
} from '../../../raft/configuration.ts';
import { hasCode } from '../../../raft/errors.ts';
import type { ApplyFuture } from '../../../raft/future.ts';
import { SnapshotVersionMax } from '../../../raft/ports/snapshot.ts';
import { KEY_CURRENT_TERM } from '../../../raft/ports/stable.ts';
import type { ServerAddressProvider } from '../../../raft/ports/transport.ts';
import { Raft } from '../../../raft/raft.ts';
import { recoverCluster } from '../../../raft/recover-cluster.ts';
import { RaftState } from '../../../raft/state.ts';
import type { Timeout } from '../../../raft/timeout.ts';
import { openPort } from '../../../testing/sim/network/sim-stream-layer.ts';
import { LegacyStableStore, legacySnapshotStore } from '../../../testing/sim/world/legacy-node.ts';
import { configOf } from '../../../testing/sim/world/profile.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { RunningProgram, SimNode } from '../../../testing/sim/world/sim-node.ts';
import { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import { newWorld, type World } from '../../../testing/sim/world/world.ts';
import { newNetworkTransportWithConfig } from '../../../transport/network/new-network-transport.ts';
import { copyDisk } from '../replica/platform/drill.ts';
import { SCRIPTED_PROFILE } from '../replica/profiles.ts';
import { adminCall } from './admin-call.ts';
import { resolveAlias } from './aliases.ts';
import { goTransport } from './go-transport.ts';
import { backupAt, ListFSM, type Respond } from './list-fsm.ts';

/** How a machine starts its server. */
export interface ServerOptions {
  /** Default: the machine's name. Two machines have one ID if a disk was copied. */
  readonly id?: ServerID;
  /** Default: the address on which it listens. */
  readonly advertise?: ServerAddress;
  /** What it serves beside Raft. With 'go', it also lacks all that Go does not store or send. Default: 'cluster'. */
  readonly serves?: 'cluster' | 'admin' | 'nothing' | 'go';
  readonly config?: Partial<Config>;
  readonly respond?: Respond;
  /** Default: a logger that writes to the trace. */
  readonly logger?: Logger;
  /** Splits its streams at random, and applies backpressure. Default: false. */
  readonly isFragmented?: boolean;
  /** What an empty server imports as its first snapshot. One from Go has no cluster ID. */
  readonly imports?:
    | { readonly members: Configuration; readonly clusterID: string; readonly term?: number }
    | undefined;
  /** What an empty server passes to `bootstrapCluster`. */
  readonly bootstraps?: Configuration | undefined;
  /** What it passes to `recoverCluster` before it starts. */
  readonly recovers?: Configuration | undefined;
  readonly provider?: ServerAddressProvider | undefined;
  /** How long its port is open before its node starts, as while it loads a snapshot. Default: 0. */
  readonly startDelayMs?: number;
}

/** One process of a Raft node that calls `serveCluster`. */
export class RunningServer implements RunningProgram {
  readonly host: SimNode;
  readonly process: SimProcess;
  readonly id: ServerID;
  readonly address: ServerAddress;
  readonly raft: Raft;
  readonly fsm: ListFSM;
  hasStopped = false;
  /** Set by a run, once the `join` of this process has succeeded. */
  hasJoined = false;
  #cluster: ClusterMember | null = null;

  private constructor(host: SimNode, process: SimProcess, raft: Raft, fsm: ListFSM) {
    this.host = host;
    this.process = process;
    this.id = raft.status().id;
    this.address = host.address;
    this.raft = raft;
    this.fsm = fsm;
    void raft.stopped.then(() => {
      this.hasStopped = true;
    });
  }

  static async start(host: SimNode, process: SimProcess, options: ServerOptions) {
    const { profile, address, world } = host;
    const { logger = host.newLogger(process), advertise = address, serves = 'cluster' } = options;
    const store = await host.openStore(process);
    const snaps = await host.openSnapshots(process);
    const isSmooth = options.isFragmented !== true;
    const port = openPort(world.network, { process, address, random: host.newRandom(), isSmooth });
    const endpoint = world.network.endpointAt(address);
    const trans = newNetworkTransportWithConfig({
      stream: {
        accept: async () => Object.assign(await port.accept(), { origin: { kind: 'member' } }),
        addr: () => advertise,
        dial: (target, ...rest) => port.dial(resolveAlias(target), ...rest),
        close() {
          if (endpoint !== undefined) world.network.unlisten(address, endpoint);
          return port.close();
        },
      },
      ...(options.provider && { serverAddressProvider: options.provider }),
      maxPool: 3,
      timeout: profile.rpcTimeoutMs,
      clock: process,
      logger,
    });
    const config = {
      ...configOf(profile),
      eagerCommit: true,
      ...options.config,
      localID: options.id ?? host.id,
      clock: process,
      random: host.newRandom(),
      logger,
    };
    const fsm = new ListFSM(options.respond);
    const parts = { config, fsm, logs: store, stable: store, snaps, trans, limits: profile.limits };
    if (options.imports !== undefined && (await snaps.list()).length === 0) {
      const { members, clusterID, term = 1 } = options.imports;
      await store.setUint64(KEY_CURRENT_TERM, term);
      const sink = await snaps.create(SnapshotVersionMax, 1, 1, members, 1, trans, clusterID);
      await sink.write(backupAt(0));
      await sink.close();
    }
    const asGo = serves === 'go' && {
      stable: new LegacyStableStore(store),
      snaps: legacySnapshotStore(snaps),
      trans: goTransport(trans),
    };
    const used = { ...parts, ...asGo, maxKeptBytes: Infinity };
    if (options.recovers !== undefined) {
      const { stable, snaps, trans } = used;
      await recoverCluster(config, new ListFSM(), store, stable, snaps, trans, options.recovers);
    }
    if (options.startDelayMs) await process.sleep(options.startDelayMs);
    const server = new RunningServer(host, process, await Raft.start(used), fsm);
    if (serves === 'admin') serveAdmin(server.raft);
    if (serves === 'cluster') server.serveCluster();
    if (options.bootstraps !== undefined) {
      const error = await server.raft.bootstrapCluster(options.bootstraps).error();
      if (error !== null && !hasCode(error, 'ERR_CANT_BOOTSTRAP')) throw error;
    }
    return server;
  }

  /** Calls `serveCluster` late, for a server that was started to serve nothing. */
  serveCluster(): void {
    this.#cluster = serveCluster(this.raft);
  }

  /** True once it has called `serveCluster`. */
  get isServing(): boolean {
    return this.#cluster !== null;
  }

  get cluster(): ClusterMember {
    if (this.#cluster === null) throw new Error(`${this.id} has not called serveCluster()`);
    return this.#cluster;
  }

  get stopCause(): Error | null {
    return this.raft.fatal;
  }

  /** The members as `id`, or `id*` for a non-voter, sorted. */
  get members(): string[] {
    const { members } = this.raft.status();
    return members
      .map(({ id, suffrage }) => (suffrage === ServerSuffrage.Voter ? id : `${id}*`))
      .sort();
  }

  apply(command: string, timeout?: Timeout): ApplyFuture {
    return (this.#cluster ?? this.raft).apply(utf8(command), timeout);
  }

  close(): Promise<void> {
    return this.raft.shutdown();
  }
}

/** Raft nodes with `serveCluster` on virtual time, for scripted tests. */
export class ScriptedCluster {
  readonly world: World;
  readonly hosts: SupervisedCluster<RunningServer>;
  readonly #options = new Map<SimNode, ServerOptions>();

  constructor(seed = 1) {
    this.world = newWorld({ seed, profile: SCRIPTED_PROFILE, rules: [], traceLines: 0 });
    this.hosts = new SupervisedCluster(this.world, (host, process) =>
      RunningServer.start(host, process, this.#options.get(host) ?? {}),
    );
    this.hosts.close();
  }

  /** Starts a server on a new machine. `prepare` may change its address or fill its disk. */
  start(name: string, options: ServerOptions = {}, prepare?: (host: SimNode) => void) {
    const host = this.hosts.add(name);
    this.#options.set(host, options);
    prepare?.(host);
    return this.#boot(host);
  }

  /** Starts a machine with a copy of a server's disk. */
  copy(original: RunningServer, name: string, options?: ServerOptions): Promise<RunningServer> {
    return this.start(name, { ...options, id: original.id }, (host) =>
      copyDisk(original.host, host),
    );
  }

  /** Kills a server if it is running, and starts it again, by default at the same address. */
  restart(
    { host }: RunningServer,
    address = host.address,
    options?: ServerOptions,
  ): Promise<RunningServer> {
    this.#options.set(host, { ...this.#options.get(host), ...options });
    host.crash('kill');
    host.address = address;
    return this.#boot(host);
  }

  /** Starts the only voter of a new cluster, and waits until it leads. */
  async found(name: string, options?: ServerOptions): Promise<RunningServer> {
    const server = await this.start(name, options);
    const { raft, id, address } = server;
    await this.call(server, () => raft.bootstrapCluster({ servers: [{ id, address }] }));
    await this.until(() => raft.state() === RaftState.Leader);
    await this.call(server, () => raft.barrier());
    return server;
  }

  /** Starts a server, and waits until it has joined as a voter. */
  async joined(name: string, seed: RunningServer, options?: ServerOptions) {
    const server = await this.start(name, options);
    await this.call(server, () => server.cluster.join([seed.address]));
    return server;
  }

  /** Forms a cluster of three voters that `a` leads. */
  async three(options?: ServerOptions) {
    const a = await this.found('a', options);
    const [b, c] = [await this.joined('b', a, options), await this.joined('c', a, options)];
    await this.run(100);
    return { a, b, c, seeds: [c.address, b.address, a.address] };
  }

  /** Cuts both directions between the two groups. */
  cut(one: readonly RunningServer[], other: readonly RunningServer[]): void {
    for (const { address: from } of one) {
      for (const { address: to } of other) {
        this.world.network.cut(from, to);
        this.world.network.cut(to, from);
      }
    }
  }

  /** Calls `act` in a server's process, and returns what it returned without awaiting it. */
  async begin<T>({ process }: RunningServer, act: () => T): Promise<{ readonly result: T }> {
    const results: { readonly result: T }[] = [];
    process.deliver(0, () => results.push({ result: act() }));
    await this.until(() => results.length > 0);
    const [first] = results;
    if (first === undefined) throw new Error('the process did not run');
    return first;
  }

  /** Advances time until `pending` settles. */
  async settle<T>(pending: PromiseLike<T>): Promise<T> {
    let isSettled = false;
    const settled = Promise.resolve(pending).finally(() => {
      isSettled = true;
    });
    settled.catch(() => {});
    await this.until(() => isSettled);
    return settled;
  }

  /** Calls `act` in a server's process, and advances time until it settles. */
  async call<T>(server: RunningServer, act: () => PromiseLike<T>): Promise<T> {
    const { result } = await this.begin(server, () => Promise.allSettled([(async () => act())()]));
    const [outcome] = await this.settle(result);
    if (outcome.status === 'rejected') throw outcome.reason;
    return outcome.value;
  }

  /** Sends an admin request from another machine, as the CLI does. */
  request<Params, Result>(
    { address }: RunningServer,
    request: AdminRequest<Params, Result>,
    params: Params,
  ): Promise<Result> {
    return this.settle(adminCall(this.world, address, request, params));
  }

  async run(ms: number): Promise<void> {
    await this.hosts.until(() => false, ms);
  }

  /** Advances time until `isDone`; throws after a virtual minute. */
  async until(isDone: () => boolean): Promise<void> {
    if (!(await this.hosts.until(isDone, 60_000))) throw new Error(`timed out: ${isDone}`);
  }

  async #boot(host: SimNode): Promise<RunningServer> {
    host.start();
    await this.until(() => host.running !== null || host.hasStopped);
    if (host.running instanceof RunningServer) return host.running;
    throw host.stopCause;
  }
}
