/**
 * Notifies watchers from an FSM that also runs in the snapshot worker. Pass this module's URL to
 * `withSnapshotWorker`, and call `watch` on the FSM that it returns.
 */
import { EventEmitter, once } from 'node:events';
import { json } from 'node:stream/consumers';
import type { AppliedLog, FSM, FSMSnapshot } from 'quorate';

type Setting = [key: string, value: string];

export function encodeSet(key: string, value: string): Uint8Array {
  return Buffer.from(JSON.stringify([key, value]));
}

export class SettingsFSM implements FSM {
  #values = new Map<string, string>();
  /** Not part of the state. Nobody watches the worker's copy, so its events have no effect. */
  readonly #events = new EventEmitter().setMaxListeners(0);

  apply(log: AppliedLog): void {
    const [key, value]: Setting = JSON.parse(new TextDecoder().decode(log.data));
    this.#values.set(key, value);
    this.#events.emit('change');
  }

  snapshot(): FSMSnapshot {
    const bytes = Buffer.from(JSON.stringify([...this.#values]));
    return { persist: (sink) => sink.write(bytes), release() {} };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    this.#values = new Map((await json(reader)) as Setting[]);
    // A follower that installs a snapshot never applies the commands in it.
    this.#events.emit('change');
  }

  /**
   * Yields a key's value now, and whenever it differs from the last one yielded. Nothing is queued,
   * so a slow watcher skips values. Every change makes every watcher compare its value.
   *
   * @param signal ends the watch with an `AbortError`. Also abort it when the node stops.
   */
  async *watch(key: string, signal: AbortSignal): AsyncGenerator<string | undefined> {
    for (;;) {
      signal.throwIfAborted();
      const value = this.#values.get(key);
      yield value;
      // An event only resolves a promise. A callback that threw inside `apply` would stop the node.
      while (this.#values.get(key) === value) await once(this.#events, 'change', { signal });
    }
  }
}

/** Both threads call this, so it must not start a watcher. */
export default (): SettingsFSM => new SettingsFSM();
