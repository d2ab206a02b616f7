import { rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ReplicaSettings } from '../peer/replica.ts';
import { LinkProxy } from './link-proxy.ts';
import { type Kind, type Line, numberField, PeerProcess, peerCommand } from './peer-process.ts';
import { freeAddress } from './ports.ts';
import { userDirectory } from './user-directory.ts';
import { waitFor } from './wait.ts';

/** The request was not sent because the node is not running. */
export class NotRunningError extends Error {}

const REQUEST_TIMEOUT_MS = 5000;
const TERM_WATCH_MS = 30;

/** Short timeouts, for tests that want frequent elections or tolerate spurious ones. */
export const FAST = {
  heartbeatTimeout: 500,
  electionTimeout: 500,
  leaderLeaseTimeout: 500,
  commitTimeout: 20,
};

/** A node's startup settings. */
export interface NodeSpec {
  readonly id: string;
  readonly kind: Kind;
  readonly config?: object;
  readonly transport?: object;
  readonly args?: readonly string[];
  /** The process's whole environment. By default, it inherits this process's. */
  readonly env?: NodeJS.ProcessEnv;
  /** Runs the server as a replica, with the replica defaults. */
  readonly replica?: ReplicaSettings;
  /** Arguments to `node` that run a custom script instead of the test peer. */
  readonly script?: readonly string[];
  /** Excludes the node from `startAll` and from the initial configuration. */
  readonly isSpare?: boolean;
}

/** A cluster node, running or stopped. */
export interface ClusterNode {
  spec: NodeSpec;
  readonly address: string;
  directory: string;
  process: PeerProcess | null;
}

/** Returns a message for each term that had more than one leader. */
export function electionSafetyViolations(
  leaders: ReadonlyMap<number, ReadonlySet<string>>,
): string[] {
  return [...leaders]
    .filter(([, ids]) => ids.size > 1)
    .map(([term, ids]) => `term ${term} had multiple leaders: ${[...ids].join(' and ')}`);
}

/** A cluster of real processes on loopback, with its own temporary directory. */
export class ProcessCluster implements AsyncDisposable {
  readonly nodes = new Map<string, ClusterNode>();
  /** The leaders observed in each term. */
  readonly leaders = new Map<number, Set<string>>();
  /** Every process started so far, in order. */
  readonly processes: PeerProcess[] = [];
  /** `quorate` can be imported from this directory. */
  readonly directory = userDirectory();
  /** The default config for nodes started from now on. A node's spec overrides it. */
  config: object = FAST;
  readonly #links = new Map<string, LinkProxy>();
  readonly #withLinks: boolean;
  #watching: Promise<void> | null = null;
  #isClosed = false;
  #generation = 0;

  private constructor(withLinks: boolean) {
    this.#withLinks = withLinks;
  }

  /** Registers the nodes without starting them. `withLinks` routes every link through a proxy. */
  static async make(specs: readonly NodeSpec[], withLinks = false): Promise<ProcessCluster> {
    const cluster = new ProcessCluster(withLinks);
    for (const spec of specs) await cluster.add(spec);
    if (withLinks) await cluster.#link();
    return cluster;
  }

  /** {@link ProcessCluster.make}, then {@link ProcessCluster.startAll}. */
  static async started(specs: readonly NodeSpec[], withLinks = false): Promise<ProcessCluster> {
    const cluster = await ProcessCluster.make(specs, withLinks);
    try {
      await cluster.startAll();
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  async add(spec: NodeSpec, address?: string): Promise<ClusterNode> {
    const directory = path.join(this.directory, spec.id);
    const node = { spec, address: address ?? (await freeAddress()), directory, process: null };
    this.nodes.set(spec.id, node);
    return node;
  }

  /** Replaces a node with an empty one of the given kind, keeping its ID and address. */
  replace(id: string, kind: Kind): void {
    const node = this.node(id);
    node.spec = { ...node.spec, kind };
    this.#generation += 1;
    node.directory = path.join(this.directory, `${id}-${this.#generation}`);
  }

  /** Makes a server run as a replica with these settings the next time it starts. */
  configure(id: string, replica: ReplicaSettings): void {
    const node = this.node(id);
    node.spec = { ...node.spec, replica };
  }

  node(id: string): ClusterNode {
    const node = this.nodes.get(id);
    if (node === undefined) throw new Error(`unknown node ${id}`);
    return node;
  }

  peer(id: string): PeerProcess {
    const { process } = this.node(id);
    if (process === null) throw new NotRunningError(`node ${id} is not running`);
    return process;
  }

  /** Returns the IDs of the running nodes. */
  running(): string[] {
    return [...this.nodes.values()]
      .filter(({ process }) => process !== null)
      .map(({ spec }) => spec.id);
  }

  /** Starts a node on its existing data and, unless it is a script, waits until it is ready. */
  async start(id: string, extra: readonly string[] = []): Promise<PeerProcess> {
    const node = this.node(id);
    const peer = new PeerProcess([...this.#commandLine(node), ...extra], node.spec.env);
    node.process = peer;
    this.processes.push(peer);
    if (node.spec.script === undefined) await peer.ready();
    return peer;
  }

  /** Starts all but the spares, and creates a cluster from them. */
  async startAll(): Promise<void> {
    const members = [...this.nodes.values()].filter(({ spec }) => spec.isSpare !== true);
    await Promise.all(members.map(({ spec }) => this.start(spec.id)));
    if (members.every(({ spec }) => spec.replica === undefined)) await this.bootstrap();
    else await this.request(members[0]?.spec.id ?? '', 'init');
  }

  /** Bootstraps the first node with the initial configuration. */
  async bootstrap(ids: readonly string[] = this.running()): Promise<void> {
    const servers = ids.map((id) => ({ id, address: this.node(id).address }));
    await this.request(ids[0] ?? '', 'bootstrap', { servers });
  }

  /** Kills or gracefully stops a node if it is running, and returns its exit code. */
  async stop(
    id: string,
    how: 'kill' | 'shutdown' | NodeJS.Signals = 'kill',
  ): Promise<number | null> {
    const node = this.node(id);
    if (node.process === null) return null;
    if (how === 'shutdown') await node.process.request(how);
    else node.process.signal(how === 'kill' ? 'SIGKILL' : how);
    const code = await node.process.exited;
    node.process = null;
    return code;
  }

  request(id: string, op: string, fields: object = {}): Promise<Line> {
    return this.peer(id).request(op, fields);
  }

  /** Returns the node that claims leadership in the highest term, if any. */
  async currentLeader(): Promise<string | undefined> {
    const states = await this.states();
    const leading = states.filter(([, line]) => line.state === 'Leader');
    leading.sort(([, a], [, b]) => numberField(b, 'term') - numberField(a, 'term'));
    return leading[0]?.[0];
  }

  /** Waits for a leader that is confirmed by a quorum. */
  leader(timeoutMs = 60_000): Promise<string> {
    const poll = async () => {
      const id = await this.currentLeader();
      if (id === undefined) return undefined;
      await this.peer(id).request('verifyLeader', {}, REQUEST_TIMEOUT_MS);
      return id;
    };
    return waitFor('a leader', poll, timeoutMs);
  }

  /** Sends a request to the current leader, retrying until it succeeds. */
  requestLeader(op: string, fields: object): Promise<Line> {
    return waitFor(`${op} to succeed on the leader`, async () =>
      this.request(await this.leader(), op, fields),
    );
  }

  /** Transfers leadership to the given node. */
  async makeLeader(id: string): Promise<void> {
    const { address } = this.node(id);
    const poll = async () => {
      const leader = await this.leader();
      if (leader === id) return true;
      await this.request(leader, 'transfer', { server: id, address });
      return (await this.leader()) === id;
    };
    await waitFor(`${id} to become leader`, poll);
  }

  /** Sends a request to every running node and returns the responses that arrive in time. */
  async requestAll(op: string): Promise<[id: string, reply: Line][]> {
    const request = async (id: string): Promise<[string, Line]> => [
      id,
      await this.peer(id).request(op, {}, REQUEST_TIMEOUT_MS),
    ];
    const outcomes = await Promise.allSettled(this.running().map(request));
    return outcomes.filter((outcome) => outcome.status === 'fulfilled').map(({ value }) => value);
  }

  /** Returns the state of every responsive node and records any leaders. */
  async states(): Promise<[string, Line][]> {
    const states = await this.requestAll('state');
    for (const [id, line] of states) {
      if (line.state === 'Leader') this.#recordLeader(numberField(line, 'term'), id);
    }
    return states;
  }

  /** Polls for leaders until the cluster is closed. */
  watchTerms(): void {
    const watch = async () => {
      while (!this.#isClosed) {
        await this.states();
        await sleep(TERM_WATCH_MS);
      }
    };
    this.#watching ??= watch();
  }

  /** Waits until all running nodes have the same applied state, and returns that state. */
  waitForConvergence(timeoutMs = 60_000): Promise<Line> {
    const poll = async () => {
      const views = await Promise.all(
        this.running().map(async (id) => {
          const state = await this.peer(id).request('state', {}, REQUEST_TIMEOUT_MS);
          const { index, count, hash, fold, size } = await this.peer(id).request('fsm');
          const { commitIndex, appliedIndex } = state;
          return { index, count, hash, fold, size, commitIndex, appliedIndex };
        }),
      );
      const [first] = views;
      const texts = new Set(views.map((view) => JSON.stringify(view)));
      if (first === undefined) return undefined;
      if (texts.size === 1 && first.commitIndex === first.appliedIndex) return first;
      throw new Error([...texts].join(' vs. '));
    };
    return waitFor('the nodes to converge', poll, timeoutMs);
  }

  /** Waits until every node has applied past the current highest index. Needs ongoing writes. */
  async waitForProgress(timeoutMs = 60_000): Promise<void> {
    const ends = (await this.states()).map(([, line]) => numberField(line, 'lastIndex'));
    const poll = async () => {
      const states = await this.states();
      const isPast = ([, line]: [string, Line]) =>
        numberField(line, 'appliedIndex') > Math.max(...ends);
      return (states.length === this.running().length && states.every(isPast)) || undefined;
    };
    await waitFor('every node to apply new entries', poll, timeoutMs);
  }

  /** Waits until a node reaches the current applied index of `leader`. */
  async catchUp(id: string, leader: string, timeoutMs?: number): Promise<void> {
    const applied = async (of: string) =>
      numberField(await this.request(of, 'state'), 'appliedIndex');
    const wanted = await applied(leader);
    await waitFor(`${id} to catch up`, async () => (await applied(id)) >= wanted, timeoutMs);
  }

  /** Returns the proxy for connections from one node to another. */
  link(from: string, to: string): LinkProxy {
    const link = this.#links.get(`${from}>${to}`);
    if (link === undefined) throw new Error(`no link from ${from} to ${to}`);
    return link;
  }

  /** Every proxy. */
  links(): LinkProxy[] {
    return [...this.#links.values()];
  }

  /** Returns all of a node's inbound and outbound links. */
  linksOf(id: string): LinkProxy[] {
    const others = [...this.nodes.keys()].filter((other) => other !== id);
    return others.flatMap((other) => [this.link(id, other), this.link(other, id)]);
  }

  /** Kills all processes and deletes the directory. With `keep`, saves the logs there instead. */
  async close(keep = false): Promise<void> {
    this.#isClosed = true;
    await this.#watching;
    await Promise.all(this.processes.map((peer) => peer.kill()));
    await Promise.all(this.links().map((link) => link.close()));
    if (!keep) return rm(this.directory, { recursive: true, force: true });
    for (const [id, { process }] of this.nodes) {
      await writeFile(path.join(this.directory, `${id}.log`), process?.log ?? '');
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #commandLine({ spec, address, directory }: ClusterNode): string[] {
    const { id, kind, config, transport, args = [], replica, script } = spec;
    if (script !== undefined) return [process.execPath, ...script];
    const command = [...peerCommand(kind), '--id', id, '--bind', address, '--data', directory];
    const option = (name: string, value: object) => command.push(name, JSON.stringify(value));
    if (replica === undefined) {
      const addresses = this.#withLinks ? this.#addressesFor(id) : undefined;
      option('--config', { ...this.config, ...config });
      option('--transport', { addresses, ...transport });
    } else {
      const peers = replica.discover === undefined ? this.#addressesFor(id) : undefined;
      option('--config', { ...config });
      option('--replica', { peers, ...replica });
    }
    return [...command, ...args];
  }

  #recordLeader(term: number, id: string): void {
    this.leaders.getOrInsertComputed(term, () => new Set()).add(id);
  }

  async #link(): Promise<void> {
    for (const from of this.nodes.keys()) {
      for (const [to, { address }] of this.nodes) {
        if (from !== to) this.#links.set(`${from}>${to}`, await LinkProxy.open(address));
      }
    }
  }

  /** Returns the addresses that `from` dials, using proxies where they exist. */
  #addressesFor(from: string): object {
    const entries = [...this.nodes].map(([to, node]) => {
      return [to, (this.#links.get(`${from}>${to}`) ?? node).address];
    });
    return Object.fromEntries(entries);
  }
}
