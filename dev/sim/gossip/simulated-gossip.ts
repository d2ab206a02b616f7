import { type Endpoint, formatEndpoint } from '../../../gossip/core/address.ts';
import type { GossipEffect, MemberChange } from '../../../gossip/core/effect.ts';
import type { GossipInput } from '../../../gossip/core/input.ts';
import type { MemberStatus } from '../../../gossip/messages.ts';
import { type Random, seededRandom } from '../../../internal/random.ts';
import { EventQueue, type QueuedEvent } from '../../../testing/sim/world/event-queue.ts';
import { PacketNetwork } from './packet-network.ts';
import { DEFAULT_SETTINGS, type MemberSettings, SimulatedMember } from './simulated-member.ts';

type EffectOf<K extends GossipEffect['kind']> = Extract<GossipEffect, { readonly kind: K }>;

interface Scheduled extends QueuedEvent {
  readonly run: () => void;
}

/** An event that the application of a member received. */
export interface Told {
  readonly atMs: number;
  readonly observer: string;
  readonly change: MemberChange;
  readonly name: string;
  readonly keys: readonly string[];
}

/** A TCP request that waits for its answer. */
interface Call {
  readonly client: SimulatedMember;
  readonly requestID: number;
}

const PORT = 7946;
/** How often {@link SimulatedGossip.runUntil} looks, which costs more than most events. */
const LOOK_INTERVAL_MS = 50;

/** A cluster of members on virtual time: the same seed gives the same run. */
export class SimulatedGossip {
  readonly network: PacketNetwork;
  readonly members = new Map<string, SimulatedMember>();
  readonly told: Told[] = [];
  readonly userEvents: { readonly observer: string; readonly name: string }[] = [];
  readonly logs: string[] = [];
  readonly joinErrors: (string | null)[] = [];
  /** Members that have told all others that they leave. */
  readonly left = new Set<string>();
  /** Sees each packet on its way; a test may record or replay it. */
  onPacket: (to: SimulatedMember, input: GossipInput) => void = () => {};
  packets = 0;
  readonly #random: Random;
  readonly #queue = new EventQueue<Scheduled>();
  readonly #byEndpoint = new Map<string, SimulatedMember>();
  readonly #calls = new Map<number, Call>();
  /** When the earliest timer event of a member is due. */
  readonly #armedMs = new Map<SimulatedMember, number>();
  #lastCall = 0;
  #order = 0;
  #nowMs = 0;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
    this.network = new PacketNetwork(this.#random);
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Starts a process; `host` is the last byte of its address. */
  start(name: string, host: number, settings: Partial<MemberSettings> = {}): SimulatedMember {
    const endpoint = { addr: Uint8Array.of(10, 0, host >> 8, host & 0xff), port: PORT };
    const member: SimulatedMember = new SimulatedMember(
      name,
      endpoint,
      { ...DEFAULT_SETTINGS, ...settings },
      seededRandom(Math.floor(this.#random.next() * 2 ** 32)),
      () => this.#nowMs,
      (effect) => this.#perform(member, effect),
    );
    this.members.set(name, member);
    this.#byEndpoint.set(formatEndpoint(endpoint), member);
    this.input(member, { kind: 'start' });
    return member;
  }

  /** Starts `count` members, which join the first one. */
  startMany(count: number, settings: Partial<MemberSettings> = {}): SimulatedMember[] {
    const members = Array.from({ length: count }, (_, i) => this.start(`m${i}`, i + 1, settings));
    for (const member of members.slice(1)) this.join(member, members[0]);
    return members;
  }

  join(member: SimulatedMember, seed: SimulatedMember | undefined): void {
    if (seed === undefined) return;
    this.input(member, { kind: 'join', joinID: 0, to: seed.endpoint });
  }

  input(member: SimulatedMember, input: GossipInput): void {
    member.input(input);
    this.#arm(member);
  }

  kill(member: SimulatedMember): void {
    member.isAlive = false;
  }

  resume(member: SimulatedMember): void {
    member.resume();
    this.#arm(member);
  }

  /** Runs `run` after `delayMs` of virtual time. */
  after(delayMs: number, run: () => void): void {
    this.#order += 1;
    this.#queue.push({ atMs: this.#nowMs + delayMs, phase: 0, order: this.#order, run });
  }

  /** Lets `durationMs` of virtual time pass. */
  run(durationMs: number): void {
    const endMs = this.#nowMs + durationMs;
    for (let next = this.#queue.peek(); next && next.atMs <= endMs; next = this.#queue.peek()) {
      this.#queue.pop();
      this.#nowMs = next.atMs;
      next.run();
    }
    this.#nowMs = endMs;
  }

  /** Runs until `isDone` holds; returns after how many milliseconds, `Infinity` for never. */
  runUntil(isDone: () => boolean, withinMs: number): number {
    const startMs = this.#nowMs;
    while (!isDone()) {
      const leftMs = startMs + withinMs - this.#nowMs;
      if (leftMs <= 0) return Number.POSITIVE_INFINITY;
      this.run(Math.min(leftMs, LOOK_INTERVAL_MS));
    }
    return this.#nowMs - startMs;
  }

  /** What `observer` thinks of `name`. */
  status(observer: SimulatedMember, name: string): MemberStatus | undefined {
    const { members, former } = observer.node;
    return (members.get(name) ?? former.get(name))?.status;
  }

  /** Who is alive for each running member; one text for each different view. */
  views(): string[] {
    const running = [...this.members.values()].filter(
      ({ isAlive, isPaused }) => isAlive && !isPaused,
    );
    const viewOf = ({ node }: SimulatedMember) =>
      [...node.members]
        .filter(({ status }) => status === 'alive')
        .map(({ name }) => name)
        .sort()
        .join(' ');
    return [...new Set(running.map(viewOf))];
  }

  /** True when all running members see exactly all running members. */
  isConverged(): boolean {
    const names = [...this.members.values()]
      .filter(({ isAlive }) => isAlive)
      .map(({ name }) => name);
    const views = this.views();
    return views.length === 1 && views[0] === names.sort().join(' ');
  }

  /** How often applications were told `change`, of `name` if given. */
  count(change: MemberChange, name?: string): number {
    return this.told.filter((t) => t.change === change && (name === undefined || t.name === name))
      .length;
  }

  #arm(member: SimulatedMember): void {
    const atMs = member.nextTimerMs;
    if (atMs >= (this.#armedMs.get(member) ?? Number.POSITIVE_INFINITY)) return;
    this.#armedMs.set(member, atMs);
    this.after(Math.max(0, atMs - this.#nowMs), () => {
      this.#armedMs.delete(member);
      if (member.nextTimerMs <= this.#nowMs) member.input({ kind: 'timer' });
      this.#arm(member);
    });
  }

  #perform(member: SimulatedMember, effect: GossipEffect): void {
    const { name: observer } = member;
    if (effect.kind === 'send') this.#send(member, effect);
    else if (effect.kind === 'request') this.#call(member, effect);
    else if (effect.kind === 'respond') this.#answer(member, effect);
    else if (effect.kind === 'member') {
      const { change, name, keys } = effect;
      this.told.push({ atMs: this.#nowMs, observer, change, name, keys });
    } else if (effect.kind === 'userEvent') this.userEvents.push({ observer, name: effect.name });
    else if (effect.kind === 'joined') this.joinErrors.push(effect.error);
    else if (effect.kind === 'left') this.left.add(observer);
    else this.logs.push(`${observer} ${effect.message} ${JSON.stringify(effect.fields)}`);
  }

  #memberAt(endpoint: Endpoint): SimulatedMember | undefined {
    return this.#byEndpoint.get(formatEndpoint(endpoint));
  }

  #send(from: SimulatedMember, { to, messages }: EffectOf<'send'>): void {
    this.packets += 1;
    const receiver = this.#memberAt(to);
    if (receiver === undefined) return;
    const delayMs = this.network.packetDelayMs(from.name, receiver.name);
    if (delayMs === null) return;
    const input: GossipInput = { kind: 'packet', from: from.endpoint, messages };
    this.onPacket(receiver, input);
    this.after(delayMs, () => this.input(receiver, input));
  }

  #call(client: SimulatedMember, { requestID, to, message, timeoutMs }: EffectOf<'request'>): void {
    this.#lastCall += 1;
    const call = this.#lastCall;
    this.#calls.set(call, { client, requestID });
    this.after(timeoutMs, () => this.#reply(call, null));
    const server = this.#memberAt(to);
    if (server === undefined || this.#isCut(client, server)) return;
    this.after(this.network.latencyMs(), () => {
      if (server.isAlive) this.input(server, { kind: 'request', requestID: call, message });
      else this.#reply(call, null);
    });
  }

  #isCut(a: SimulatedMember, b: SimulatedMember): boolean {
    return this.network.isCut(a.name, b.name) || this.network.isCut(b.name, a.name);
  }

  #answer(server: SimulatedMember, { requestID: call, message }: EffectOf<'respond'>): void {
    const client = this.#calls.get(call)?.client;
    if (client === undefined || this.#isCut(client, server)) return;
    this.after(this.network.latencyMs(), () => this.#reply(call, message));
  }

  #reply(call: number, message: EffectOf<'respond'>['message']): void {
    const waiting = this.#calls.get(call);
    if (waiting === undefined) return;
    this.#calls.delete(call);
    const { client, requestID } = waiting;
    this.input(client, { kind: 'response', requestID, message, error: 'no answer' });
  }
}
