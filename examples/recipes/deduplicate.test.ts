import { expect, it, vi } from 'vitest';
import { newLog } from '../../index.ts';
import { FakeClusterMember, FakeRaft } from '../../testing/index.ts';
import { addOnce, CounterFSM, MAX_RESULTS } from './deduplicate.ts';

const apply = (fsm: CounterFSM, data: Uint8Array) => fsm.apply({ ...newLog(), data });

function addZeros(fsm: CounterFSM, count: number): void {
  for (let at = 0; at < count; at += 1) apply(fsm, fsm.newAdd(0));
}

/** Returns a new FSM that has restored a snapshot of `fsm`. */
async function copyOf(fsm: CounterFSM): Promise<CounterFSM> {
  const [raft, copy] = [new FakeRaft(fsm), new CounterFSM()];
  await raft.barrier();
  const snapshot = raft.snapshot();
  await snapshot;
  const { reader } = await snapshot.open();
  await copy.restore(reader);
  return copy;
}

it.each(['request-lost', 'response-lost'] as const)('adds once after %s', async (failure) => {
  const fsm = new CounterFSM();
  const cluster = new FakeClusterMember(new FakeRaft(fsm));
  cluster.failNextApply(failure);
  expect([await addOnce(cluster, fsm, 5), await addOnce(cluster, fsm, 5)]).toEqual([5, 10]);
});

it('repeats the first result up to the bound, and then refuses, across a snapshot', async () => {
  const original = new CounterFSM();
  const [first, second] = [original.newAdd(1), original.newAdd(10)];
  for (const command of [first, second]) apply(original, command);
  addZeros(original, MAX_RESULTS - 2);
  for (const fsm of [await copyOf(original), original]) {
    const retries = () => [apply(fsm, first), apply(fsm, second)];
    expect(retries()).toEqual([1, 11]);
    addZeros(fsm, 1);
    expect(retries()).toEqual(['expired', 11]);
    addZeros(fsm, 1);
    expect(retries()).toEqual(['expired', 'expired']);
    expect(apply(fsm, fsm.newAdd(100))).toBe(111);
  }
});

it('applies a late first attempt while nothing that followed its creation is forgotten', () => {
  const fsm = new CounterFSM();
  const late = fsm.newAdd(1);
  addZeros(fsm, MAX_RESULTS);
  expect(apply(fsm, late)).toBe(1);
});

it('refuses a command that is newer than a restored backup', async () => {
  const fsm = new CounterFSM();
  addZeros(fsm, 1);
  const restored = await copyOf(fsm);
  addZeros(fsm, 1);
  expect(apply(restored, fsm.newAdd(1))).toBe('expired');
});

it('reports an unknown outcome if a retry comes too late', async () => {
  const fsm = new CounterFSM();
  const cluster = new FakeClusterMember(new FakeRaft(fsm));
  cluster.failNextApply('response-lost');
  const send = cluster.apply.bind(cluster);
  vi.spyOn(cluster, 'apply').mockImplementation((command) => {
    if (fsm.total() > 0) addZeros(fsm, MAX_RESULTS);
    return send(command);
  });
  await expect(addOnce(cluster, fsm, 5)).rejects.toMatchObject({ cause: 'expired' });
  expect(fsm.total()).toBe(5);
});
