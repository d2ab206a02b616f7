import { describe, expect, it } from 'vitest';
import { MAX_TICK_MS } from '../time/cluster-clock.ts';
import { type LockCommand, LockTable } from './lock-table.ts';

/** Locks on one replica, and the log that it applies. */
class Fixture {
  readonly table = new LockTable();
  #index: number;

  constructor(index = 0) {
    this.#index = index;
  }

  apply(command: LockCommand): unknown {
    this.#index += 1;
    return this.table.apply(command, { index: this.#index });
  }

  acquire(name: string, cluster = 'one'): unknown {
    return this.apply({ acquire: name, ttlMs: 1000, cluster });
  }

  /** Lets time pass, as a leader counts it. */
  pass(ms: number): void {
    for (let left = ms; left > 0; left -= MAX_TICK_MS) {
      const elapsedMs = Math.min(left, MAX_TICK_MS);
      this.apply({ tick: this.table.time.nextTick, elapsedMs });
    }
  }

  async restore(items: ReturnType<LockTable['snapshot']>): Promise<void> {
    await this.table.restore(
      (async function* () {
        yield* items;
      })(),
    );
  }
}

describe('a lock', () => {
  it('has one holder, until it is released or its time is over', () => {
    const locks = new Fixture();
    const token = Number(locks.acquire('a'));
    expect(locks.acquire('a')).toBeNull();
    expect(locks.apply({ release: 'a', token: token + 1 })).toBe(false);
    expect(locks.apply({ release: 'a', token })).toBe(true);
    const second = Number(locks.acquire('a'));
    locks.pass(1000);
    expect(locks.apply({ renew: 'a', token: second, ttlMs: 1000 })).toBe(true);
    locks.pass(1000);
    expect(locks.acquire('a')).toBeNull();
    locks.pass(MAX_TICK_MS);
    expect(locks.apply({ renew: 'a', token: second, ttlMs: 1000 })).toBe(false);
    expect(locks.acquire('a')).toBeGreaterThan(second);
  });

  it('does not end early when two leaders count the same time', () => {
    const locks = new Fixture();
    const { table } = locks;
    locks.acquire('a');
    const tick = table.time.nextTick;
    for (let i = 0; i < 10; i += 1) locks.apply({ tick, elapsedMs: 500 });
    expect(table.hasDeadlines).toBe(true);
    for (let i = 0; i < 2; i += 1) {
      locks.apply({ tick: table.time.nextTick, elapsedMs: 3_600_000 });
    }
    // Ten seconds and two hours were claimed; three ticks count at most 1500 ms.
    expect(table.hasDeadlines).toBe(false);
    locks.acquire('a');
    for (let i = 0; i < 2; i += 1) {
      locks.apply({ tick: table.time.nextTick, elapsedMs: 3_600_000 });
    }
    expect(table.hasDeadlines).toBe(true);
  });

  it('is done for as long as it should be, in the time that was counted', async () => {
    const locks = new Fixture();
    const finish = (name: string, elapsedMs: number, tick = locks.table.jobTime.nextTick) => {
      const token = Number(locks.acquire(name));
      return locks.apply({ finish: name, token, keepMs: 1000, time: { tick, elapsedMs } });
    };
    expect(finish('a', 5000)).toBe(true);
    expect(finish('b', 999)).toBe(true);
    // Two replicas have counted the same time.
    expect(finish('c', 999, 2)).toBe(true);
    expect(locks.acquire('a')).toBe('done');
    await locks.restore(locks.table.snapshot());
    expect(finish('d', 1)).toBe(true);
    expect(locks.apply({ release: 'a', token: 1 })).toBe(true);
    expect(locks.acquire('a')).toBeGreaterThan(1);
    expect(locks.acquire('b')).toBe('done');
  });

  it('tells those who wait that it is free, also after a snapshot', async () => {
    const locks = new Fixture();
    const { table } = locks;
    const free: string[] = [];
    table.whenFree('a', () => free.push('before'));
    locks.acquire('a');
    const stop = table.whenFree('a', () => free.push('never'));
    table.whenFree('a', () => free.push('after'));
    stop();
    expect(free).toEqual(['before']);
    await locks.restore(new LockTable().snapshot());
    expect(free).toEqual(['before', 'after']);
  });

  it('has a higher token than all before, also after a restored backup', async () => {
    const locks = new Fixture(1000);
    const tokens = [locks.acquire('a')];
    const backup = locks.table.snapshot();
    tokens.push(locks.acquire('b'));
    await locks.restore(backup);
    tokens.push(locks.acquire('b'));
    // A new cluster has a log of its own.
    const other = new Fixture(5);
    await other.restore(backup);
    tokens.push(other.acquire('b', 'other'), other.acquire('c', 'other'));
    await locks.restore(other.table.snapshot());
    tokens.push(locks.acquire('d'));
    expect(tokens).toEqual(tokens.toSorted((a, b) => Number(a) - Number(b)));
    expect(new Set(tokens).size).toBe(6);
    expect(other.acquire('a', 'other')).toBeNull();
  });
});
