import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { logAt } from '../../../dev/fixtures/replica/lock-cluster.ts';
import { ClusterClock, MAX_TICK_MS } from '../time/cluster-clock.ts';
import type { LockCommand, RecordCommand } from './lock-command.ts';
import { LockTable } from './lock-table.ts';

/** The table of one replica, and the log that it applies. */
class Fixture {
  readonly table = new LockTable();
  readonly time = new ClusterClock();
  seconds = 0;

  constructor() {
    this.table.time = this.time;
  }

  apply(command: LockCommand): boolean {
    return this.table.apply(command, logAt(1, this.seconds));
  }

  /** Makes a request under its own lease, and returns its token. */
  request(id: string, name = 'x', ttlMs = 1000): number | null | undefined {
    const mode = 'exclusive';
    const opens = { server: 'a', ttlMs } as const;
    this.apply({ kind: 'request', id, name, mode, ifAvailable: false, lease: id, opens });
    return this.table.tokenOf(id);
  }

  record(token: number, time: Pick<RecordCommand, 'tick' | 'elapsedMs'>): boolean {
    return this.apply({ kind: 'record', token, keepMs: 1000, releases: true, ...time });
  }

  advance(ms: number): void {
    for (let left = ms; left > 0; left -= MAX_TICK_MS) {
      this.time.apply({ tick: this.time.nextTick, elapsedMs: Math.min(left, MAX_TICK_MS) });
      this.table.expire(0, logAt(1, this.seconds));
    }
  }

  async copy(): Promise<Fixture> {
    const copy = new Fixture();
    copy.request('of an older state', 'old');
    await copy.table.restore(Readable.from(this.table.snapshot()));
    copy.time.restore(this.time.snapshot());
    return copy;
  }
}

describe('a fencing token', () => {
  it('is at least the time in microseconds, so it keeps increasing after a backup restore', async () => {
    const fixture = new Fixture();
    const backup = await fixture.copy();
    fixture.seconds = 100;
    expect([fixture.request('a', 'a'), fixture.request('b', 'b')]).toEqual([1e8, 1e8 + 1]);
    backup.seconds = 101;
    expect(backup.request('c')).toBe(1.01e8);
  });

  it('increments by one if the clock goes backward or far ahead, even after a snapshot', async () => {
    const fixture = new Fixture();
    fixture.seconds = 100;
    fixture.request('a', 'a');
    const copy = await fixture.copy();
    expect(copy.request('b', 'b')).toBe(1e8 + 1);
    copy.seconds = 2 ** 33;
    expect(copy.request('c', 'c')).toBe(1e8 + 2);
  });
});

describe('a lease', () => {
  it('lasts for its ttl plus one tick after its last renewal', () => {
    const fixture = new Fixture();
    fixture.request('a');
    fixture.advance(1400);
    fixture.apply({ kind: 'renew', lease: 'a' });
    fixture.advance(1499);
    expect(fixture.table.isHeld(1)).toBe(true);
    fixture.advance(1);
    expect(fixture.table.isHeld(1)).toBe(false);
  });

  it('is not recreated by a renewal or a later request once expired', () => {
    const fixture = new Fixture();
    fixture.request('a');
    fixture.advance(1500);
    fixture.apply({ kind: 'renew', lease: 'a' });
    const request = { id: 'b', name: 'x', mode: 'shared', ifAvailable: false } as const;
    fixture.apply({ kind: 'request', ...request, lease: 'a', opens: null });
    expect([fixture.table.hasLease('a'), fixture.table.list()]).toEqual([false, []]);
  });

  it('is not granted a lock by the tick that expires it', () => {
    const fixture = new Fixture();
    for (const [id, ttlMs] of Object.entries({ a: 1000, b: 1000, c: 9000 })) {
      fixture.request(id, 'x', ttlMs);
    }
    fixture.advance(1500);
    expect(fixture.table.tokenOf('c')).toBe(2);
  });
});

it('counts a tick duplicated by two leaders once, and caps a long tick', () => {
  const time = new ClusterClock();
  const counted = [1, 1, 2].map((tick) => time.apply({ tick, elapsedMs: 300 * tick }));
  expect([counted, time.timeMs]).toEqual([[true, false, true], 300 + MAX_TICK_MS]);
});

it('preserves holders, queues, leases and jobs in a snapshot', async () => {
  const fixture = new Fixture();
  fixture.request('job', 'done');
  fixture.record(1, { tick: 1, elapsedMs: 5000 });
  for (const [id, ttlMs] of Object.entries({ a: 1000, b: 9000, c: 9000 })) {
    fixture.request(id, 'x', ttlMs);
  }
  const copy = await fixture.copy();
  expect([copy.table.isHeld(2), copy.table.isDone('done')]).toEqual([true, true]);
  for (const one of [fixture, copy]) one.advance(1500);
  expect(copy.table.snapshot()).toEqual(fixture.table.snapshot());
  expect(copy.table.list()).toMatchObject([{ id: 'b', token: 3 }, { token: null }]);
});

it('starts the retention of a delayed job record when its entry is applied', () => {
  const fixture = new Fixture();
  for (const name of ['first', 'late', 'third']) fixture.request(name, name);
  fixture.record(1, { tick: 1, elapsedMs: 0 });
  fixture.record(2, { tick: 1, elapsedMs: 0 });
  // Measured since the first record, by a replica that had not applied the late one.
  fixture.record(3, { tick: 2, elapsedMs: 5000 });
  expect(fixture.table.isDone('late')).toBe(true);
});

it('either rejects an arbitrary command or applies it and stays usable', async () => {
  const field = fc.oneof(fc.constantFrom('a', 'b', 'shared', 1, 1000, true, null), fc.anything());
  const names = ['id', 'name', 'mode', 'lease', 'ifAvailable', 'token', 'keepMs', 'releases'];
  const command = fc.record({
    ...Object.fromEntries([...names, 'tick', 'elapsedMs'].map((name) => [name, field])),
    kind: fc.constantFrom('request', 'record', 'drop', 'renew'),
    opens: fc.oneof(field, fc.record({ server: field, ttlMs: field })),
  });
  await fc.assert(
    fc.property(fc.array(fc.oneof(command, fc.anything())), (values) => {
      const fixture = new Fixture();
      fixture.request('a');
      for (const value of values) {
        try {
          fixture.table.parseCommand(value);
        } catch {
          continue;
        }
        fixture.apply(fixture.table.parseCommand(value));
      }
      expect(fixture.request('fresh', 'a name of its own')).toBeGreaterThan(1);
    }),
    runs(30),
  );
});
