import { isSameEndpoint } from '../../../gossip/core/address.ts';
import type { StateEntries } from '../../../gossip/state-codec.ts';
import { type Random, randomInteger, seededRandom } from '../../../internal/random.ts';
import { SimulatedGossip } from './simulated-gossip.ts';
import { SIMULATED_CONFIG, type SimulatedMember } from './simulated-member.ts';

/** Something that goes wrong in a run, or changes. */
type Event = 'cut' | 'split' | 'pause' | 'kill' | 'restart' | 'leave' | 'state' | 'loss';

const EVENTS: readonly Event[] = [
  'cut',
  'split',
  'pause',
  'kill',
  'restart',
  'leave',
  'state',
  'state',
  'loss',
];
const MAX_EVENTS = 12;
const MAX_PAUSE_MS = 20_000;
/** Two push/pull intervals, and a suspicion that nobody confirms. */
const SETTLING_MS = 150_000;

function stateOf(value: number): StateEntries {
  return new Map([['value', { json: `${value}`, expiresAtMs: null }]]);
}

/** A random history of a small cluster, and what must hold at its end. */
class RandomRun {
  readonly #sim: SimulatedGossip;
  readonly #random: Random;
  /** When each member left, unless its name came back. */
  readonly #leftMs = new Map<string, number>();
  /**
   * Whether messages were lost, or a member was not known: then a member may seem to have failed.
   */
  #mayMiss = false;
  #lastHost = 0;

  constructor(seed: number) {
    this.#sim = new SimulatedGossip(seed);
    this.#random = seededRandom(seed ^ 0x5eed);
  }

  /** Returns which rule was broken, or `null`. */
  run(): string | null {
    const size = randomInteger(this.#random, 3, 12);
    this.#tendSeeds();
    this.#sim.startMany(size);
    this.#lastHost = size;
    this.#sim.run(5000);
    const events = randomInteger(this.#random, 1, MAX_EVENTS);
    for (let i = 0; i < events; i += 1) {
      this.#cause(EVENTS[randomInteger(this.#random, 0, EVENTS.length - 1)] ?? 'state');
      this.#sim.run(randomInteger(this.#random, 0, 15_000));
    }
    this.#sim.network.heal();
    this.#sim.network.loss = 0;
    for (const member of this.#sim.members.values()) this.#sim.resume(member);
    this.#sim.run(SETTLING_MS);
    return this.#violation();
  }

  /** As the runtime does it: a node that could not join tries again. */
  #tendSeeds(): void {
    for (const member of this.#running()) {
      const isKnown = ({ name, endpoint }: SimulatedMember) => {
        const known = member.node.members.get(name);
        return known?.status === 'alive' && isSameEndpoint(known, endpoint);
      };
      const missing = this.#running().find((other) => !isKnown(other));
      if (missing !== undefined) this.#sim.join(member, missing);
    }
    this.#sim.after(SIMULATED_CONFIG.reconnectInterval, () => this.#tendSeeds());
  }

  #running(): SimulatedMember[] {
    return [...this.#sim.members.values()].filter(({ isAlive }) => isAlive);
  }

  #pick(): SimulatedMember | undefined {
    const running = this.#running();
    return running[randomInteger(this.#random, 0, running.length - 1)];
  }

  #cause(event: Event): void {
    const [member, other] = [this.#pick(), this.#pick()];
    if (member === undefined || other === undefined || member === other) return;
    const { network } = this.#sim;
    if (event === 'cut') network.cut(member.name, other.name);
    else if (event === 'loss') network.loss = this.#random.next() * 0.3;
    else if (event === 'split') this.#split();
    else if (event === 'pause') this.#pause(member);
    else if (event === 'state') {
      const entries = stateOf(randomInteger(this.#random, 0, 1000));
      this.#sim.input(member, { kind: 'setState', entries });
    } else if (this.#running().length > 2) this.#end(member, event);
    this.#mayMiss ||= event === 'cut' || event === 'loss' || event === 'split';
  }

  #split(): void {
    const names = this.#running().map(({ name }) => name);
    const at = randomInteger(this.#random, 1, names.length - 1);
    this.#sim.network.split(names.slice(0, at), names.slice(at));
    this.#sim.after(randomInteger(this.#random, 0, 120_000), () => this.#sim.network.heal());
  }

  #pause(member: SimulatedMember): void {
    member.isPaused = true;
    this.#mayMiss = true;
    const durationMs = randomInteger(this.#random, 0, MAX_PAUSE_MS);
    this.#sim.after(durationMs, () => this.#sim.resume(member));
  }

  #end(member: SimulatedMember, event: Event): void {
    this.#leftMs.delete(member.name);
    if (event === 'leave') {
      this.#sim.input(member, { kind: 'leave' });
      this.#sim.run(3000);
      this.#leftMs.set(member.name, this.#sim.nowMs);
    }
    this.#sim.kill(member);
    if (event !== 'restart') return;
    const [seed] = this.#running();
    const hasMoved = this.#random.next() < 0.5;
    const host = hasMoved ? this.#newHost() : (member.endpoint.addr[3] ?? 0);
    this.#mayMiss ||= hasMoved;
    this.#sim.join(this.#sim.start(member.name, host), seed);
  }

  #newHost(): number {
    this.#lastHost += 1;
    return this.#lastHost;
  }

  #violation(): string | null {
    if (!this.#sim.isConverged()) {
      const running = this.#running().map(({ name }) => name);
      return `${running.join(' ')} are running; some see ${this.#sim.views().join('; ')}`;
    }
    for (const { name, node } of this.#running()) {
      const body = `${node.states.get(name)?.body}`;
      const others = this.#running().map((other) => `${other.node.states.get(name)?.body}`);
      if (others.some((known) => known !== body)) return `the state of ${name} differs`;
    }
    if (this.#mayMiss) return null;
    const failed = this.#sim.told.find(
      ({ change, name, atMs }) =>
        change === 'peer_failed' && atMs > (this.#leftMs.get(name) ?? Number.POSITIVE_INFINITY),
    );
    return failed === undefined ? null : `${failed.name} left, and failed for ${failed.observer}`;
  }
}

/** Runs a random history; returns which rule was broken, or `null`. */
export function runRandomly(seed: number): string | null {
  return new RandomRun(seed).run();
}
