import type { Log, LogStore, StableStore } from '../../../index.ts';
import type { InmemStore } from '../../../store/index.ts';
import type { FaultPoint } from './driver.ts';

/** Lets a script block or fail a node's store and FSM. Mirrors `faults.go`. */
export class Faults {
  blockedCalls = 0;
  readonly #gates = new Map<FaultPoint, (() => void)[]>();
  readonly #failing = new Set<FaultPoint>();

  block(point: FaultPoint): void {
    this.#gates.set(point, []);
  }

  unblock(point: FaultPoint): void {
    for (const resume of this.#gates.get(point) ?? []) resume();
    this.#gates.delete(point);
  }

  unblockAll(): void {
    for (const point of this.#gates.keys()) this.unblock(point);
  }

  failOnce(point: FaultPoint): void {
    this.#failing.add(point);
  }

  /** Waits while the point is blocked, and throws if the point must fail. */
  async pass(point: FaultPoint): Promise<void> {
    const waiting = this.#gates.get(point);
    if (waiting !== undefined) {
      this.blockedCalls++;
      await new Promise<void>((resume) => waiting.push(resume));
      this.blockedCalls--;
    }
    if (this.#failing.delete(point)) throw new Error('injected failure');
  }
}

/** Wraps a store, exposing only the methods that Go's interfaces have. */
export function faultyStore(store: InmemStore, faults: Faults): LogStore & StableStore {
  async function storeLogs(logs: readonly Log[]): Promise<void> {
    await faults.pass('log');
    store.storeLogs(logs);
  }
  return {
    firstIndex: () => store.firstIndex(),
    lastIndex: () => store.lastIndex(),
    getLog: (index) => store.getLog(index),
    storeLog: (log) => storeLogs([log]),
    storeLogs,
    deleteRange: (min, max) => store.deleteRange(min, max),
    get: (key) => store.get(key),
    set: (key, value) => store.set(key, value),
    getUint64: (key) => store.getUint64(key),
    async setUint64(key, value) {
      await faults.pass('stable');
      store.setUint64(key, value);
    },
  };
}
