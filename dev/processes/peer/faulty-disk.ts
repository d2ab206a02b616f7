import { setTimeout as sleep } from 'node:timers/promises';
import type { LogStore } from '../../../raft/ports/log.ts';
import { TAKES_POOLED_LOGS } from '../../../raft/ports/pooled-log.ts';
import type { StableStore } from '../../../raft/ports/stable.ts';

type Store = LogStore & StableStore;

/** Whether writes succeed, fail or are delayed. */
export type DiskMode = 'good' | 'broken' | 'slow';

const WRITES: ReadonlySet<unknown> = new Set([
  'storeLog',
  'storeLogs',
  'deleteRange',
  'replaceTail',
  'set',
  'setUint64',
  'setMany',
]);

/** Injects write faults into a store. Enabled by `--faulty-disk`. */
export class FaultyDisk {
  #mode: DiskMode = 'good';
  #delayMs = 0;

  set(mode: string, delayMs: number): void {
    if (mode !== 'good' && mode !== 'broken' && mode !== 'slow') {
      throw new Error(`mode must be good, broken or slow, got "${mode}"`);
    }
    this.#mode = mode;
    this.#delayMs = delayMs;
  }

  /** Wraps a store so that its writes are subject to the current mode. */
  wrap(store: Store): Store {
    return new Proxy(store, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name);
        if (typeof member !== 'function') return member;
        const call = (args: unknown[]): unknown => Reflect.apply(member, target, args);
        if (!WRITES.has(name)) return (...args: unknown[]) => call(args);
        const write = (...args: unknown[]) => this.#write(() => call(args));
        // Otherwise, the node would keep no command in a reused block.
        if (TAKES_POOLED_LOGS.has(member)) TAKES_POOLED_LOGS.add(write);
        return write;
      },
    });
  }

  #write(call: () => unknown): unknown {
    if (this.#mode === 'good') return call();
    if (this.#mode === 'slow') return sleep(this.#delayMs).then(call);
    return Promise.reject(new Error('input/output error'));
  }
}
