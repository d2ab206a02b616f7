import { expect, it } from 'vitest';
import { ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import type { LogStore, StableStore } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';

const REFUSED = { code: 'ERR_CANT_BOOTSTRAP' };

it('waits until every seed confirms that it is empty', async () => {
  const sim = new ScriptedCluster();
  const [a] = [await sim.start('a'), await sim.start('b')];
  const seeds = ['sim:a', 'sim:b', 'sim:c'];
  const init = (timeout: number) => a.cluster.init(seeds, timeout);
  await expect(sim.call(a, () => init(1000))).rejects.toThrow('cannot confirm that sim:c is empty');
  expect(a.raft.lastIndex()).toBe(0);
  const { result } = await sim.begin(a, () => init(0));
  await sim.start('c');
  await sim.settle(result);
  expect(await sim.call(a, () => a.apply('x'))).toBe(1);
  await expect(sim.call(a, () => init(0))).rejects.toMatchObject(REFUSED);
});

it.each([
  ['an empty list', []],
  ['a blank variable', ''.split(',')],
  ['a function that finds nothing', async () => []],
])('fails at once without seeds: %s', async (_, seeds) => {
  const sim = new ScriptedCluster();
  const a = await sim.start('a');
  await expect(sim.call(a, () => a.cluster.init(seeds, 0))).rejects.toMatchObject({
    code: 'ERR_INVALID_ARGUMENT',
    message: expect.stringContaining('A single server must list itself: sim:a'),
  });
  expect(a.raft.lastIndex()).toBe(0);
  await sim.call(a, () => a.cluster.init([a.address]));
});

it('refuses at once if a seed has data, even while another is down', async () => {
  const sim = new ScriptedCluster();
  const [a, b] = [await sim.found('a'), await sim.start('b')];
  const init = () => b.cluster.init(['sim:down', a.address], 0);
  await expect(sim.call(b, init)).rejects.toMatchObject(REFUSED);
  expect(b.raft.lastIndex()).toBe(0);
});

it('does not take the word of a server that cannot answer', async () => {
  const sim = new ScriptedCluster();
  const [a, go] = [await sim.start('a'), await sim.start('go', { serves: 'nothing' })];
  await expect(sim.call(a, () => a.cluster.init([go.address]))).rejects.toThrow('is a Go server');
});

it.each([1, 2, 3, 4, 5])('creates one cluster if all call it at once (seed %i)', async (seed) => {
  const sim = new ScriptedCluster(seed);
  const servers = [await sim.start('a'), await sim.start('b'), await sim.start('c')];
  const seeds = servers.map(({ address }) => address);
  const codes: unknown[] = [];
  for (const { process, cluster } of servers) {
    process.deliver(0, async () => codes.push((await cluster.init(seeds).error())?.code));
  }
  await sim.until(() => codes.length === 3);
  expect(codes.sort()).toEqual([REFUSED.code, REFUSED.code, undefined]);
  expect(servers.filter(({ raft }) => raft.lastIndex() > 0)).toHaveLength(1);
});

it.each([
  [1, 'an interrupted init', undefined],
  [2, 'a leader', REFUSED.code],
])('judges a seed without entries by its term, %i, from %s', async (term, _, code) => {
  const sim = new ScriptedCluster();
  const [a, b] = [await sim.start('a'), await sim.start('b')];
  const store = b.raft.access.dependencies.logs as LogStore & StableStore;
  await sim.call(b, async () => store.setUint64(utf8('CurrentTerm'), term));
  expect((await sim.restart(b)).raft.currentTerm()).toBe(term);
  expect((await sim.call(a, () => a.cluster.init([b.address]).error()))?.code).toBe(code);
});
