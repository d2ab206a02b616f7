import { describe, expect, it } from 'vitest';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { LogType } from '../../raft/ports/log.ts';
import { ClusterClock, MAX_TICK_MS } from '../time/cluster-clock.ts';
import type { MapChange, WatchOptions } from './map-history.ts';
import { type MapCommand, type ReplicatedMap, replicatedMap } from './replicated-map.ts';

/** A map on one replica, and the log that it applies. */
class Fixture {
  readonly map: ReplicatedMap<string, unknown> = replicatedMap();
  readonly time = new ClusterClock();
  #index: number;
  readonly #startSeconds: number;

  constructor(index = 0, startSeconds = 0) {
    this.map.useTime(this.time);
    this.#index = index;
    this.#startSeconds = startSeconds;
  }

  apply(command: MapCommand<string, unknown>): unknown {
    return this.map.apply(this.map.parseCommand(command), this.#log());
  }

  #log() {
    this.#index += 1;
    const data = new Uint8Array(10);
    const appendedAt = new Timestamp(this.#startSeconds + this.#index, 0);
    const entry = { index: this.#index, term: 1, type: LogType.LogCommand, extensions: null };
    return { ...entry, data, appendedAt };
  }

  set(...keys: string[]): void {
    for (const key of keys) this.apply({ set: [key, this.#index] });
  }

  /** Lets time pass, as a leader counts it. */
  pass(ms: number): void {
    for (let left = ms; left > 0; left -= MAX_TICK_MS) {
      const elapsedMs = Math.min(left, MAX_TICK_MS);
      const fromMs = this.time.timeMs;
      this.time.apply({ tick: this.time.nextTick, elapsedMs });
      this.map.expire(fromMs, this.#log());
    }
  }
}

/** A watch of which every answer is awaited, unless it has none. */
function watch(map: ReplicatedMap<string, unknown>, prefix = '', options: WatchOptions = {}) {
  const changes = map.watch(prefix, options);
  const next = async () => (await changes.next()).value;
  return async (count: number) => {
    const found: (MapChange<string, unknown> | undefined)[] = [];
    while (found.length < count) found.push(await next());
    return found;
  };
}

async function* itemsOf(map: ReplicatedMap<string, unknown>) {
  yield* map.snapshot();
}

async function copyOf(map: ReplicatedMap<string, unknown>): Promise<Fixture> {
  const copy = new Fixture(1000);
  await copy.map.restore(itemsOf(map));
  return copy;
}

const keysOf = (changes: readonly (MapChange<string, unknown> | undefined)[]) =>
  changes.map((change) => {
    if (change === undefined) return 'end';
    return change.kind === 'reset' ? [...change.entries.keys()] : `${change.kind} ${change.key}`;
  });

describe('compare-and-set', () => {
  it('changes a value only if it is the expected one', () => {
    const map = new Fixture();
    const refused = { code: 'ERR_OTHER_VALUE' };
    expect(map.apply({ set: ['a', { n: 1 }], expected: undefined })).toBeUndefined();
    expect(map.apply({ set: ['a', 2], expected: undefined })).toMatchObject(refused);
    expect(map.apply({ set: ['a', 2], expected: { n: 2 } })).toMatchObject(refused);
    expect(map.apply({ set: ['a', 2], expected: { n: 1 } })).toEqual({ n: 1 });
    expect(map.apply({ delete: 'a', expected: 1 })).toMatchObject(refused);
    expect(map.apply({ delete: 'a', expected: 2 })).toBe(2);
    expect(map.map.size).toBe(0);
  });
});

describe('time to live', () => {
  it('ends by the time that the leaders count, also after a snapshot', async () => {
    const fixture = new Fixture();
    fixture.apply({ set: ['a', 1], ttl: 1000 });
    fixture.apply({ set: ['b', 1], ttl: 60_000 });
    fixture.set('c');
    fixture.pass(900);
    const copy = await copyOf(fixture.map);
    copy.time.restore(fixture.time.snapshot());
    for (const { map } of [fixture, copy]) expect([...map.keys()]).toEqual(['a', 'b', 'c']);
    for (const one of [fixture, copy]) {
      one.pass(1100);
      expect([...one.map.keys()]).toEqual(['b', 'c']);
      one.pass(61_000);
      expect([...one.map.keys()]).toEqual(['c']);
      expect(one.map.hasDeadlines).toBe(false);
    }
  });

  it('begins anew with each set, and ends with one that has none', () => {
    const fixture = new Fixture();
    for (const key of ['a', 'b']) fixture.apply({ set: [key, 1], ttl: 1000 });
    fixture.pass(900);
    fixture.apply({ set: ['a', 2], ttl: 1000 });
    fixture.set('b');
    fixture.pass(900);
    expect([...fixture.map.keys()]).toEqual(['a', 'b']);
    fixture.pass(60_000);
    expect([...fixture.map.keys()]).toEqual(['b']);
  });

  it.each([0, -1, Number.NaN, '1'])('cannot be %s', (ttl) => {
    expect(() => new Fixture().map.parseCommand({ set: ['a', 1], ttl })).toThrow(/^expected/);
  });
});

describe('a watch', () => {
  it('begins with everything, and then tells each change of its keys', async () => {
    const fixture = new Fixture();
    fixture.set('x/1', 'y/1');
    const take = watch(fixture.map, 'x/');
    expect(keysOf(await take(1))).toEqual([['x/1']]);
    fixture.set('y/2', 'x/2');
    fixture.apply({ delete: 'x/1' });
    fixture.apply({ set: ['x/3', 1], ttl: 100 });
    fixture.pass(1500);
    expect(keysOf(await take(4))).toEqual(['set x/2', 'delete x/1', 'set x/3', 'delete x/3']);
  });

  it('goes on after a position, which may come from another replica', async () => {
    const fixture = new Fixture();
    for (const key of ['a', 'b']) fixture.apply({ set: [key, 1], ttl: 100 });
    fixture.pass(1500);
    const [, , first] = await watch(fixture.map, '', { after: '' })(3);
    expect(first).toMatchObject({ kind: 'delete', key: 'a' });
    const after = first?.position ?? '';
    fixture.set('c');
    expect(keysOf(await watch(fixture.map, '', { after })(2))).toEqual(['delete b', 'set c']);
    const copy = await copyOf(fixture.map);
    expect(keysOf(await watch(copy.map, '', { after })(1))).toEqual([['c']]);
    const [newest] = await watch(copy.map)(1);
    copy.set('d');
    const options = { after: newest?.position ?? '' };
    expect(keysOf(await watch(copy.map, '', options)(1))).toEqual(['set d']);
  });

  it('begins anew after a snapshot, and when it reads too slowly', async () => {
    const fixture = new Fixture();
    const take = watch(fixture.map);
    await take(1);
    fixture.set('a', 'b');
    expect(keysOf(await take(1))).toEqual(['set a']);
    const other = new Fixture();
    other.set('c');
    await fixture.map.restore(itemsOf(other.map));
    fixture.set('d');
    expect(keysOf(await take(1))).toEqual([['c', 'd']]);
    for (let i = 0; i < 100_000; i += 1) fixture.set('e');
    expect(keysOf(await take(1))).toEqual([['c', 'd', 'e']]);
  });

  it('begins anew after a snapshot, even if it has told every change before', async () => {
    const fixture = new Fixture();
    const take = watch(fixture.map);
    await take(1);
    const other = new Fixture();
    other.set('a');
    await fixture.map.restore(itemsOf(other.map));
    fixture.set('b');
    expect(keysOf(await take(1))).toEqual([['a', 'b']]);
  });

  it('of another history with the same indexes begins anew', async () => {
    const [one, other] = [new Fixture(0, 0), new Fixture(0, 60)];
    one.set('a');
    other.set('b', 'c');
    const [change] = await watch(one.map, '', { after: '' })(1);
    const options = { after: change?.position ?? '' };
    expect(keysOf(await watch(other.map, '', options)(1))).toEqual([['b', 'c']]);
  });

  it('ends when it is aborted, and when the replica closes', async () => {
    const { map } = new Fixture();
    const stop = new AbortController();
    const takes = [watch(map, '', { signal: stop.signal }), watch(map)];
    await Promise.all(takes.map((take) => take(1)));
    const [first, second] = takes.map((take) => take(1));
    stop.abort();
    expect(await first).toEqual([undefined]);
    map.closed();
    expect(await second).toEqual([undefined]);
  });
});
