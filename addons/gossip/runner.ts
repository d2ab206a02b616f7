import { RingBuffer } from '../../internal/ring-buffer.ts';
import { captureAsyncContext } from '../../internal/time/async-context.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { DeadlineTimer } from '../../internal/time/deadline-timer.ts';
import { WallTimeCache } from '../../internal/time/wall-time-cache.ts';
import type { Effects, GossipEffect } from './core/effect.ts';
import type { GossipInput } from './core/input.ts';
import type { Member } from './core/members/member.ts';
import type { GossipNode } from './core/node.ts';
import { nextTimerMs, step } from './core/step.ts';
import { isCurrent, type StateEntry } from './state-codec.ts';

/**
 * Drives the protocol core with a clock. All effects of one step are performed before those of the
 * next, so listeners can safely call back into the node.
 */
export class GossipRunner {
  readonly node: GossipNode;
  readonly #clock: Clock;
  readonly #contactTimes = new WeakMap<Member, WallTimeCache>();
  readonly #detached = captureAsyncContext();
  readonly #timer: DeadlineTimer;
  readonly #perform: (effect: GossipEffect) => void;
  readonly #pending = new RingBuffer<GossipEffect>();
  #isPerforming = false;
  #isStopped = false;

  constructor(node: GossipNode, clock: Clock, perform: (effect: GossipEffect) => void) {
    this.node = node;
    this.#clock = clock;
    this.#perform = perform;
    this.#timer = new DeadlineTimer(clock, () => this.input({ kind: 'timer' }));
  }

  /** Returns when a member was last heard from, or null if never. */
  lastContactOf(member: Member): Date | null {
    if (member.lastContactMs === null) return null;
    const contactTime = this.#contactTimes.getOrInsertComputed(member, () => new WallTimeCache());
    return contactTime.dateOf(member.lastContactMs, this.#clock);
  }

  /** Returns a copy of a member's state, without expired entries. */
  stateOf(name: string): Map<string, StateEntry> {
    const wallMs = this.#clock.wallTime().getTime();
    const entries = this.node.states.get(name)?.entries ?? [];
    return new Map([...entries].filter(([, entry]) => isCurrent(entry, wallMs)));
  }

  input(input: GossipInput): void {
    if (!this.#isStopped) this.#detached(() => this.#step(input));
  }

  #step(input: GossipInput): void {
    const out: Effects = [];
    const now = { ms: this.#clock.monotonicMs(), wallMs: this.#clock.wallTime().getTime() };
    step(this.node, input, now, out);
    for (const effect of out) this.#pending.push(effect);
    const nextMs = nextTimerMs(this.node);
    if (nextMs < Number.POSITIVE_INFINITY) this.#timer.set(nextMs - now.ms);
    if (this.#isPerforming) return;
    this.#isPerforming = true;
    try {
      for (const effect of this.#pending.drain()) this.#perform(effect);
    } finally {
      this.#isPerforming = false;
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer.cancel();
  }
}
