import type { Endpoint } from '../../../gossip/core/address.ts';
import { type GossipConfig, LAN_PROFILE } from '../../../gossip/core/config.ts';
import type { Effects, GossipEffect } from '../../../gossip/core/effect.ts';
import type { GossipInput } from '../../../gossip/core/input.ts';
import { type GossipNode, newGossipNode } from '../../../gossip/core/node.ts';
import { nextTimerMs, step } from '../../../gossip/core/step.ts';
import { SERF_VERSIONS } from '../../../gossip/core/versions.ts';
import { encodeTags } from '../../../gossip/tags.ts';
import type { Random } from '../../../internal/random.ts';

/** Packets that the socket of a suspended process holds; the system drops the others. */
const MAX_UNREAD_PACKETS = 150;
/** Virtual time 0 as milliseconds since 1970. */
const WALL_START_MS = 1_700_000_000_000;

/** Settings of the simulated members, unless a test has its own. */
export const SIMULATED_CONFIG: GossipConfig = {
  ...LAN_PROFILE,
  packetBytes: 1350,
  speaksSerf: true,
};

/** How to start a {@link SimulatedMember}. */
export interface MemberSettings {
  readonly config: GossipConfig;
  readonly vsn: Uint8Array;
  readonly tags: Readonly<Record<string, string>>;
  readonly incarnation: number;
}

export const DEFAULT_SETTINGS: MemberSettings = {
  config: SIMULATED_CONFIG,
  vsn: SERF_VERSIONS,
  tags: {},
  incarnation: 1,
};

/** One process with the rules of a node, without sockets. */
export class SimulatedMember {
  readonly name: string;
  readonly endpoint: Endpoint;
  readonly node: GossipNode;
  readonly #perform: (effect: GossipEffect) => void;
  readonly #nowMs: () => number;
  #unread: GossipInput[] = [];
  isAlive = true;
  isPaused = false;

  constructor(
    name: string,
    endpoint: Endpoint,
    settings: MemberSettings,
    random: Random,
    nowMs: () => number,
    perform: (effect: GossipEffect) => void,
  ) {
    this.name = name;
    this.endpoint = endpoint;
    const { config, tags, vsn, incarnation } = settings;
    const description = { name, ...endpoint, meta: encodeTags(tags), vsn, incarnation };
    this.node = newGossipNode(config, random, description);
    this.#nowMs = nowMs;
    this.#perform = perform;
  }

  get nextTimerMs(): number {
    return this.isAlive && !this.isPaused ? nextTimerMs(this.node) : Number.POSITIVE_INFINITY;
  }

  input(input: GossipInput): void {
    if (!this.isAlive) return;
    if (this.isPaused) {
      if (this.#unread.length < MAX_UNREAD_PACKETS) this.#unread.push(input);
      return;
    }
    const out: Effects = [];
    const ms = this.#nowMs();
    step(this.node, input, { ms, wallMs: WALL_START_MS + ms }, out);
    for (const effect of out) this.#perform(effect);
  }

  /** Goes on after a pause. As in Node, late timers fire before the sockets are read. */
  resume(): void {
    this.isPaused = false;
    if (nextTimerMs(this.node) <= this.#nowMs()) this.input({ kind: 'timer' });
    const unread = this.#unread;
    this.#unread = [];
    for (const input of unread) this.input(input);
  }
}
