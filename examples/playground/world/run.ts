import { Calls } from '../../../dev/sim/raft/clients/calls.ts';
import {
  InvariantChecker,
  type Violation,
} from '../../../testing/sim/checker/invariant-checker.ts';
import { invariants } from '../../../testing/sim/invariants/index.ts';
import { newRaftCluster, raftProgram } from '../../../testing/sim/world/raft-program.ts';
import { Scheduler } from '../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import { randomStreams } from '../../../testing/sim/world/world.ts';
import type { Action, ServerAction, Step } from './action.ts';
import { describeAction } from './action-events.ts';
import { Clients } from './clients.ts';
import { type Link, linkOf, type Name, type ProcessState } from './frame.ts';
import { Membership } from './membership.ts';
import { INITIAL_SERVERS, NETWORK_CONDITIONS, PROFILE } from './play-profile.ts';
import { Recorder } from './recorder.ts';
import { Recording } from './recording.ts';
import { WatchedNetwork } from './watched-network.ts';

/** A simulated cluster of real Raft nodes, determined entirely by its seed and steps. */
export class Run {
  /** The random seed. */
  readonly seed: number;
  /** The history so far. */
  readonly recording = new Recording();
  readonly #scheduler = new Scheduler();
  readonly #recorder: Recorder;
  readonly #checker: InvariantChecker;
  readonly #network: WatchedNetwork;
  readonly #cluster: SupervisedCluster;
  readonly #clients: Clients;
  readonly #membership: Membership;
  readonly #steps: Step[] = [];
  readonly #absent = new Set<Name>();
  #cuts: ReadonlySet<Link> = new Set();

  constructor(seed: number) {
    this.seed = seed;
    const nowMs = (): number => this.#scheduler.nowMs;
    const random = randomStreams(seed);
    this.#recorder = new Recorder(this.recording, nowMs, ({ index, term }) => {
      return this.#checker.facts.committedAt(index)?.term === term;
    });
    this.#checker = new InvariantChecker(invariants, this.#recorder.watcher, nowMs);
    const onSend = (from: string, to: string, latencyMs: number | null): void =>
      this.#recorder.recordMessage(this.#nameOf(from), this.#nameOf(to), latencyMs);
    const networkRandom = random('network');
    this.#network = new WatchedNetwork(this.#scheduler, networkRandom, this.#checker, onSend);
    this.#network.conditions = NETWORK_CONDITIONS;
    const world = {
      scheduler: this.#scheduler,
      network: this.#network,
      checker: this.#checker,
      profile: PROFILE,
      randomFor: random,
      write: null,
    };
    this.#cluster = newRaftCluster(world);
    const calls = new Calls(this.#checker, random('clients'));
    this.#clients = new Clients(this.#cluster, this.#recorder, calls);
    this.#membership = new Membership(this.#cluster, this.#recorder, calls, (node) =>
      this.#decommission(node),
    );
    this.#cluster.nodes.forEach((node, at) => {
      if (at < INITIAL_SERVERS) node.start();
      else this.#absent.add(node.id);
    });
    this.#recordAllStates();
  }

  /** Milliseconds since the run began. */
  get nowMs(): number {
    return this.#scheduler.nowMs;
  }

  /** The user actions so far. */
  get steps(): readonly Step[] {
    return this.#steps;
  }

  /** How many times the invariants have been checked. */
  get checks(): number {
    return this.#scheduler.eventsRun;
  }

  /** The first invariant violation, or `null`. */
  get violation(): Violation | null {
    return this.#checker.violation;
  }

  /** Runs the simulation until `atMs`, or until `isDone` returns true. */
  async advance(atMs: number, isDone: () => boolean = () => false): Promise<void> {
    if (atMs <= this.nowMs) return;
    await this.#scheduler.run(isDone, atMs, (process) => {
      this.#cluster.stepped(process);
      const node = this.#cluster.nodes.find(({ id }) => id === process.name);
      if (node !== undefined) this.#recordState(node);
    });
  }

  /** Performs an action at the current time. */
  act(action: Action): void {
    this.#steps.push({ atMs: this.nowMs, action });
    this.#perform(action);
    this.#recordAllStates();
    const event = describeAction(action, this.recording.at(this.nowMs));
    if (event !== null) this.#recorder.recordEvent(event);
  }

  #perform(action: Action): void {
    switch (action.do) {
      case 'write':
        return this.#clients.write(action.server === null ? null : this.#node(action.server));
      case 'read':
        return this.#clients.read(this.#node(action.server));
      case 'clients-on':
      case 'clients-off':
        return this.#clients.setPeriodicWrites(action.do === 'clients-on');
      case 'heal':
        return this.#cut(new Set());
      case 'part':
        return this.#partition(new Set(action.servers));
      case 'cut':
      case 'join': {
        const link = linkOf(...action.servers);
        const cuts = new Set(this.#cuts);
        if (action.do === 'cut') cuts.add(link);
        else cuts.delete(link);
        return this.#cut(cuts);
      }
      default:
        return this.#performOnServer(this.#node(action.server), action.do);
    }
  }

  #performOnServer(node: SimNode, action: ServerAction): void {
    switch (action) {
      case 'stop':
        return node.crash('kill');
      case 'start':
        return this.#absent.has(node.id) ? undefined : node.start();
      case 'pause':
        return node.process?.pause();
      case 'resume':
        return node.process?.resume();
      case 'wipe':
        return this.#wipe(node);
      case 'snapshot':
        return this.#clients.snapshot(node);
      case 'reconnect':
        return this.#cut(
          new Set([...this.#cuts].filter((link) => !link.split('-').includes(node.id))),
        );
      case 'add':
        this.#absent.delete(node.id);
        this.#wipe(node);
        return this.#membership.add(node);
      case 'remove':
        return this.#membership.remove(node);
    }
  }

  /** Restarts the server with an empty disk. */
  #wipe(node: SimNode): void {
    node.wipe('kill');
    node.start(raftProgram());
  }

  #decommission(node: SimNode): void {
    node.crash('kill');
    this.#absent.add(node.id);
    this.#recordState(node);
  }

  #partition(some: ReadonlySet<Name>): void {
    const cuts = new Set(this.#cuts);
    for (const { id } of this.#cluster.nodes) {
      if (!some.has(id)) continue;
      for (const other of this.#cluster.nodes) {
        if (!some.has(other.id)) cuts.add(linkOf(id, other.id));
      }
    }
    this.#cut(cuts);
  }

  #cut(links: ReadonlySet<Link>): void {
    this.#cuts = links;
    this.#network.heal();
    for (const a of this.#cluster.nodes) {
      for (const b of this.#cluster.nodes) {
        if (a !== b && links.has(linkOf(a.id, b.id))) this.#network.cut(a.address, b.address);
      }
    }
    this.recording.cut(this.nowMs, links, ({ from, to }) => links.has(linkOf(from, to)));
  }

  #recordState(node: SimNode): void {
    this.#recorder.recordState(node, this.#processStateOf(node));
  }

  #recordAllStates(): void {
    for (const node of this.#cluster.nodes) this.#recordState(node);
  }

  #processStateOf({ id, process }: SimNode): ProcessState {
    if (this.#absent.has(id)) return 'absent';
    if (process === null) return 'stopped';
    return process.isPaused ? 'paused' : 'running';
  }

  #nameOf(address: string): Name {
    return this.#cluster.nodes.find((node) => node.address === address)?.id ?? address;
  }

  #node(id: Name): SimNode {
    const node = this.#cluster.nodes.find((one) => one.id === id);
    if (node === undefined) throw new RangeError(`expected n1 to n7, got ${id}`);
    return node;
  }
}
