import type { Clock } from '../internal/time/clock.ts';
import type { GossipRunner } from './runner.ts';
import { encodeState, isCurrent, type StateEntries, type StateValue } from './state-codec.ts';

/** The state of members, as the application reads and writes it. */
export class StateAccess {
  readonly #runner: GossipRunner;
  readonly #clock: Clock;

  constructor(runner: GossipRunner, clock: Clock) {
    this.#runner = runner;
    this.#clock = clock;
  }

  /** Sets or deletes a value of this member. Throws `ERR_GOSSIP_TOO_LARGE`. */
  set(key: string, value: StateValue | undefined, expiresAt: Date | null): void {
    const entries = new Map(this.#currentEntries(this.#runner.node.self.name));
    const json = JSON.stringify(value);
    if (json === undefined) entries.delete(key);
    else entries.set(key, { json, expiresAtMs: expiresAt?.getTime() ?? null });
    // Throws before anything has changed.
    encodeState(entries);
    this.#runner.input({ kind: 'setState', entries });
  }

  read(name: string): Record<string, StateValue> {
    const entries = Array.from(this.#currentEntries(name), ([key, { json }]) => [
      key,
      JSON.parse(json),
    ]);
    return Object.fromEntries(entries);
  }

  #currentEntries(name: string): StateEntries {
    const entries = this.#runner.node.states.get(name)?.entries ?? new Map();
    const wallMs = this.#clock.wallTime().getTime();
    return new Map([...entries].filter(([, entry]) => isCurrent(entry, wallMs)));
  }
}
