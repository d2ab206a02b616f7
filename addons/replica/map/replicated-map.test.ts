import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest';
import { GENEROUS_MS } from '../../../dev/fixtures/real-world.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { newInmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../../store/inmem-store.ts';
import { newTCPStreamLayer } from '../../../transport/stream/tcp-stream-layer.ts';
import { type Machine, replicatedMap, startReplica, type TransactionResult } from '../index.ts';

/** Starts a single-node, in-memory cluster. */
async function start<M extends Machine, Others extends Record<string, Machine>>(
  machine: M,
  machines: Others,
) {
  const stream = await newTCPStreamLayer('127.0.0.1:0', null);
  const store = Object.assign(newInmemStore(), { snapshots: newInmemSnapshotStore() });
  const config = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };
  const parts = { peers: { a: stream.addr() }, stream, store, config, logger: silentLogger };
  const replica = await startReplica({ cluster: 'test', id: 'a', machine, machines, ...parts });
  onTestFinished(() => replica.close());
  await replica.init(GENEROUS_MS);
  await replica.sync(GENEROUS_MS);
  return replica;
}

const invalid = { code: 'ERR_INVALID_ARGUMENT' };

describe('ReplicatedMap', () => {
  it('exposes no mutating methods', () => {
    const map = replicatedMap();
    for (const name of ['apply', 'restore', 'snapshot', 'set']) expect(name in map).toBe(false);
  });

  it('fails compare-and-set against a value that was mutated after get()', async () => {
    const map = replicatedMap<string, { balance: number }>();
    const replica = await start(map, {});
    await replica.apply({ set: ['account', { balance: 100 }] });
    const account = map.get('account') ?? { balance: 0 };
    account.balance -= 30;
    const writing = replica.apply({ set: ['account', account], expected: account });
    await expect(writing).rejects.toMatchObject({ code: 'ERR_VALUE_MISMATCH' });
    expect(map.get('account')).toEqual({ balance: 100 });
  });

  it('rejects a command whose encoding is invalid, even if a getter later returns valid data', async () => {
    const replica = await start(replicatedMap(), {});
    const pairs = [['a'], ['a', 1]];
    const command = Object.defineProperty({}, 'set', {
      enumerable: true,
      get: () => pairs.shift(),
    });
    const rejected = { code: 'ERR_NOT_APPLIED', cause: { code: 'ERR_INVALID_COMMAND' } };
    await expect(replica.apply(Object(command))).rejects.toMatchObject(rejected);
    expect(await replica.apply({ set: ['a', 2] })).toBeUndefined();
  });

  it('passes commands to listeners in their original form', async () => {
    const replica = await start(replicatedMap(), {});
    const seen: unknown[] = [];
    replica.on('apply', ({ command }) => void seen.push(command));
    await replica.apply({ set: ['a', 1], ttl: 5 });
    await replica.apply({ changes: [{ delete: 'a' }] });
    expect(seen).toEqual([{ set: ['a', 1], ttl: 5 }, { changes: [{ delete: 'a' }] }]);
  });

  it('has typed responses, and rejects invalid commands at compile time and run time', async () => {
    const other = replicatedMap<number, string>();
    const replica = await start(replicatedMap<string, number>(), { other });
    expectTypeOf(await replica.apply({ set: ['a', 1] })).toEqualTypeOf<number | undefined>();
    expectTypeOf(await replica.apply({ changes: [] })).toEqualTypeOf<TransactionResult<string>>();
    const { apply } = replica.machines.other;
    expectTypeOf(await apply({ delete: 1 })).toEqualTypeOf<string | undefined>();
    const result = await apply({ checks: other.list(), changes: [{ set: [1, 'x'] }] });
    expect(result).toEqual({ ok: true, revision: other.revision(1) });
    // @ts-expect-error: wrong value type
    await replica.apply({ set: ['a', 'text'] });
    // @ts-expect-error: wrong key type
    await apply({ checks: [{ key: 'a', revision: 0 }], changes: [] });
    const wrong = [
      // @ts-expect-error: a misspelled field
      () => replica.apply({ set: ['a', 1], tll: 5 }),
      // @ts-expect-error: two writes
      () => replica.apply({ set: ['a', 1], delete: 'a' }),
      // @ts-expect-error: a deletion has no ttl
      () => replica.apply({ delete: 'a', ttl: 5 }),
      // @ts-expect-error: a check needs a revision or value
      () => replica.apply({ checks: [{ key: 'a' }], changes: [] }),
      // @ts-expect-error: conditions belong in checks
      () => replica.apply({ changes: [{ delete: 'a', expected: 1 }] }),
      // @ts-expect-error: only the leader writes ticks
      () => replica.apply({ tick: 1, elapsedMs: -1e300 }),
    ];
    for (const call of wrong) await expect(call()).rejects.toMatchObject(invalid);
    expect(replica.live).toBe(true);
  });

  it('belongs to one replica at a time, and is empty for the next one', async () => {
    const map = replicatedMap();
    await expect(start(map, { again: map })).rejects.toMatchObject(invalid);
    const first = await start(map, {});
    await first.apply({ set: ['a', 1] });
    await expect(start(replicatedMap(), { map })).rejects.toThrow(
      /^machines.map must not be shared or reused/,
    );
    expect(map.get('a')).toBe(1);
    await first.close();
    expect(await map.watch().next()).toMatchObject({ done: true });
    await start(map, {});
    expect((await map.watch().next()).value).toMatchObject({ entries: new Map() });
    expect(map.size).toBe(0);
  });
});
