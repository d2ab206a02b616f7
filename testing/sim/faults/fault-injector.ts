import { type Random, randomInteger, seededRandom } from '../../../internal/random.ts';
import type { NodeView } from '../checker/node-view.ts';
import { HEALTHY_NETWORK } from '../network/conditions.ts';
import { MAX_FAULT_MS } from '../world/delays.ts';
import { oneOf } from '../world/one-of.ts';
import type { SimNode } from '../world/sim-node.ts';
import type { SupervisedCluster } from '../world/supervised-cluster.ts';
import type { FaultKind } from './fault-kinds.ts';
import { sendForeignRequests } from './foreign-requests.ts';
import { type FaultTarget, injectFault, type ProgramFault } from './inject-fault.ts';
import { RaftTriggers, type Trigger, type Triggers } from './triggers.ts';

/** The trace line that marks the end of fault injection. */
export const FAULTS_END = 'all trouble ends';

/** The maximum delay between a trigger and its fault, in milliseconds. */
const MAX_DELAY_MS = 30;

/** A fault that has been chosen but not yet injected. */
interface PlannedFault {
  /** The fault's sequence number within the run, starting at 1. */
  readonly number: number;
  readonly kind: FaultKind | ProgramFault;
  /** A separate random stream, so that omitting this fault does not affect the others. */
  readonly random: Random;
}

/** Fault timing for a protocol other than Raft. */
export interface FaultTiming {
  /** The maximum fault duration, in milliseconds. */
  readonly maxFaultMs: number;
  /** The events that can trigger faults. */
  readonly moments: Triggers;
}

/** Returns a random delay between a trigger and its fault, skewed toward 0 ms. */
function drawDelay(random: Random): number {
  const at = random.next() * 1.3 - 0.3;
  return at < 0 ? 0 : MAX_DELAY_MS * at * at * at;
}

/**
 * Injects faults until stopped. Some occur at random times. Others are triggered by the first or
 * second occurrence of an event and target the nodes involved, because many bugs appear only just
 * after an election, transfer, truncation or restart, which random timing rarely hits.
 */
export class FaultInjector {
  readonly #cluster: SupervisedCluster;
  /** The random source for fault timing. */
  readonly #schedule: Random;
  readonly #kinds: readonly (FaultKind | ProgramFault)[];
  readonly #maxPauseMs: number;
  readonly #maxFaultMs: number;
  readonly #triggers: Triggers;
  readonly #counts = new Map<string, number>();
  readonly #wanted: ReadonlySet<number> | null;
  readonly #faultNumbers: number[] = [];
  #number = 0;

  /**
   * @param maxPauseMs the maximum interval between faults
   * @param wanted the sequence numbers of the faults to inject, starting at 1; `null` for all
   */
  constructor(
    cluster: SupervisedCluster,
    random: Random,
    kinds: readonly (FaultKind | ProgramFault)[],
    maxPauseMs: number,
    wanted: readonly number[] | null,
    timing?: FaultTiming,
  ) {
    this.#cluster = cluster;
    this.#schedule = random;
    this.#kinds = kinds;
    this.#maxPauseMs = maxPauseMs;
    this.#maxFaultMs = timing?.maxFaultMs ?? MAX_FAULT_MS;
    this.#triggers = timing?.moments ?? new RaftTriggers(cluster.world.checker);
    this.#wanted = wanted === null ? null : new Set(wanted);
  }

  /** Injection counts by fault kind and by trigger kind. */
  get injected(): ReadonlyMap<string, number> {
    return this.#counts;
  }

  /** The sequence numbers of the faults scheduled so far. */
  get faultNumbers(): readonly number[] {
    return this.#faultNumbers;
  }

  /** Starts injecting faults. */
  start(): void {
    const { network, profile } = this.#cluster.world;
    network.conditions = { ...HEALTHY_NETWORK, spread: profile.spread };
    if (this.#kinds.length > 0) this.#next();
    // Send these requests early, while new servers still have empty logs.
    if (this.#kinds.includes('non-member'))
      this.#cluster.later(20, () => sendForeignRequests(this.#cluster));
  }

  #next(): void {
    this.#cluster.later(randomInteger(this.#schedule, 1, this.#maxPauseMs), () => {
      this.#number += 1;
      const random = seededRandom(randomInteger(this.#schedule, 0, 2 ** 31));
      const kind = oneOf(random, this.#kinds);
      if (kind !== undefined && (this.#wanted?.has(this.#number) ?? true)) {
        this.#faultNumbers.push(this.#number);
        this.#begin({ number: this.#number, kind, random });
      }
      this.#next();
    });
  }

  /** Clears all faults, restarts crashed or hung servers, and heals partitions. */
  stop(): void {
    this.#cluster.endFaults();
    const { network, write, profile } = this.#cluster.world;
    write?.('--', FAULTS_END);
    network.heal();
    network.breakSnapshotAfter(0, false);
    network.conditions = HEALTHY_NETWORK;
    for (const node of this.#cluster.nodes) {
      for (const disk of node.disks) {
        disk.speed = profile.diskSpeed;
        disk.nextFault = null;
        disk.fileFaults.plan(null);
        disk.isFull = false;
      }
      if (node.fsm !== null) node.fsm.rejectsForeignSnapshots = false;
      node.process?.resume();
      if (node.disks.some(({ isHanging }) => isHanging)) node.crash('kill');
      node.start();
    }
  }

  #begin(planned: PlannedFault): void {
    const { kind, random } = planned;
    if (kind === 'late-message') this.#delayMessage(planned);
    else if (!this.#isTriggered(random)) this.#inject(planned, this.#randomTarget(random), '');
    else this.#waitFor(planned, oneOf(random, [1, 1, 2]), oneOf(random, [1, 1, 1, 3]));
  }

  #isTriggered(random: Random): boolean {
    const { aimedFaults } = this.#cluster.world.profile;
    return aimedFaults > 0 && random.next() < aimedFaults;
  }

  /** Injects the fault once a trigger fires `times` times on one server, `left` times in total. */
  #waitFor(planned: PlannedFault, times: number, left: number): void {
    const { random } = planned;
    const { messages, events } = this.#triggers;
    const awaited = oneOf(random, random.next() < 0.2 ? messages : events);
    const wait = (many: number, rest: number): void => {
      this.#triggers.wait(awaited, many, (trigger) => {
        const target = this.#involvedTarget(trigger, random);
        this.#cluster.later(drawDelay(random), () => {
          this.#inject(planned, target, ` after ${awaited} of ${trigger.node.id}`);
          this.#count(awaited);
        });
        if (rest > 1) wait(1, rest - 1);
      });
    };
    wait(times, left);
  }

  /** Delays a message until a later event, so that it is stale on arrival. */
  #delayMessage({ number, random }: PlannedFault): void {
    const { network, write } = this.#cluster.world;
    const message = oneOf(random, this.#triggers.messages);
    const event = oneOf(random, this.#triggers.events);
    this.#triggers.wait(message, 1, ({ node, other }) => {
      if (other === null || this.#cluster.faultsHaveEnded) return;
      const release = network.holdNext(node.address, other.address);
      const what = `fault ${number}: ${message} from ${node.id} to ${other.id}`;
      write?.('--', `${what} waits for ${event}`);
      this.#count('late-message');
      this.#triggers.wait(event, 1, () => {
        this.#cluster.later(drawDelay(random), () => {
          write?.('--', `${what} goes on`);
          release();
        });
      });
    });
  }

  #inject({ number, kind, random }: PlannedFault, target: FaultTarget | null, why: string): void {
    if (target === null) return;
    const durationMs = randomInteger(random, 5, this.#maxFaultMs);
    const later = this.#cluster.later.bind(this.#cluster);
    if (!injectFault(kind, { ...target, cluster: this.#cluster, random, durationMs, later }))
      return;
    const name = typeof kind === 'string' ? kind : kind.name;
    this.#count(name);
    const { write } = this.#cluster.world;
    write?.('--', `fault ${number} strikes ${target.node.id}${why}: ${name}, ${durationMs} ms`);
  }

  #count(what: string): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + 1);
  }

  /** Targets a random server, if any, and all its links. Prefers the leader half the time. */
  #randomTarget(random: Random): FaultTarget | null {
    const { nodes } = this.#cluster;
    const leader = this.#cluster.someLeader(random);
    if (leader !== undefined && random.next() < 0.5) return this.#withAllLinks(leader);
    const node = oneOf(random, nodes);
    return node === undefined ? null : this.#withAllLinks(node);
  }

  /** Targets one of the servers involved in a trigger, and either one or all of its links. */
  #involvedTarget({ node, other }: Trigger, random: Random): FaultTarget | null {
    const [one, two] = random.next() < 0.5 ? [node, other] : [other, node];
    const injected = this.#nodeOf(one ?? node);
    if (injected === undefined) return this.#randomTarget(random);
    const target = this.#withAllLinks(injected);
    const counterpart = one === null ? undefined : this.#nodeOf(two);
    if (counterpart === undefined || random.next() < 0.5) return target;
    return { ...target, others: [counterpart] };
  }

  #withAllLinks(node: SimNode): FaultTarget {
    return { node, others: this.#cluster.nodes.filter((other) => other !== node) };
  }

  /** Returns `undefined` for a permanently lost machine. */
  #nodeOf(view: NodeView | null): SimNode | undefined {
    return this.#cluster.nodes.find((node) => node === view);
  }
}
