import { deepStrictEqual } from 'node:assert';
import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import type { Log } from '../../../index.ts';
import { RaftState } from '../../../raft/state.ts';
import { decodeEntry } from './entry.ts';

const anything = fc.anything({
  maxDepth: 2,
  maxKeys: 3,
  stringUnit: 'binary',
  withBigInt: true,
  withBoxedValues: true,
  withDate: true,
  withMap: true,
  withNullPrototype: true,
  withObjectString: true,
  withSet: true,
  withSparseArray: true,
  withTypedArray: true,
});

class List {
  values: unknown[] = [];

  apply(value: unknown): void {
    this.values.push(value);
  }

  snapshot(): unknown[] {
    return [...this.values];
  }

  async restore(items: AsyncIterable<unknown>): Promise<void> {
    this.values = [];
    for await (const item of items) this.values.push(item);
  }
}

it('either rejects a value or replicates it unchanged, even through a snapshot', async () => {
  const replicas = new SimulatedReplicas({ seed: 1, ids: ['a', 'b'], machine: () => new List() });
  replicas.start();
  await replicas.allReady();
  const isFollower = replicas.get('a').node?.raft?.state() === RaftState.Follower;
  const follower = replicas.get(isFollower ? 'a' : 'b');
  const values = await fc.sample(anything, runs(1000));
  const results = await replicas.call(follower, (node) =>
    Promise.allSettled(values.map((value) => node.apply('', value, 0))),
  );
  const stored = values.filter((_value, index) => results[index]?.status === 'fulfilled');
  const codes = results.flatMap((one) => (one.status === 'rejected' ? [one.reason.code] : []));
  expect(new Set(codes)).toEqual(new Set(['ERR_INVALID_ARGUMENT']));
  expect(stored.length).toBeGreaterThan(values.length / 10);
  const changed = () =>
    replicas.replicas.flatMap(({ machine }) =>
      stored.filter((value, index) => !isDeepStrictEqual(machine?.values[index], value)),
    );
  expect(changed()).toEqual([]);

  await replicas.call(follower, async (node) => await node.raft?.snapshot());
  for (const replica of replicas.replicas) replicas.crash(replica);
  replicas.start();
  await replicas.allReady();
  expect(changed()).toEqual([]);
});

it('rejects an entry with too many elements before decoding them', () => {
  const entry = new Uint8Array(7 + 65_536).fill(0x80);
  entry.set([0xc1, 1, 0xdd, 0, 1, 0, 0]);
  const cause = expect.objectContaining({ message: 'the value has more than 4096 elements' });
  expect(() => decodeEntry(entry)).toThrow(expect.objectContaining({ cause }));
});

it('restores the Buffers, strings and times that apply() derived, on every replica', async () => {
  class Previews extends List {
    override apply(text: unknown, log?: Log): void {
      this.values.push([Buffer.from(String(text)), String(text).slice(0, 1), log?.appendedAt]);
    }
  }
  const machine = () => new Previews();
  const replicas = new SimulatedReplicas({ seed: 1, ids: ['a', 'b'], machine });
  replicas.start();
  await replicas.allReady();
  await replicas.call(replicas.get('a'), async (node) => {
    await node.apply('', '😀', 0);
    await node.raft?.snapshot();
  });
  const live = replicas.get('a').machine?.values;
  for (const replica of replicas.replicas) replicas.crash(replica);
  replicas.start();
  await replicas.allReady();
  expect(live).toHaveLength(1);
  for (const { machine } of replicas.replicas) deepStrictEqual(machine?.values, live);
});
