import { describe, expect, it } from 'vitest';
import { starvingCalls } from '../../dev/fixtures/retry-loop.ts';
import { Register } from '../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../dev/sim/replica/simulated-replicas.ts';

describe('a loop over a method of a replica', () => {
  it.each([[['a']], [['a', 'b']]])('lets the event loop turn in the cluster %j', async (ids) => {
    const replicas = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register() });
    replicas.start();
    await replicas.allReady();
    const a = replicas.get('a');
    const { replica } = a;
    if (replica === null) throw new Error('expected a running replica');
    const calls = [
      () => replica.apply('x'),
      () => replica.sync(),
      () => replica.lock('x').then((lock) => lock.release()),
      () => replica.once('x', () => {}),
      () => replica.singleton('x', () => {}),
      () => replica.locks.request('x', () => {}),
      () => replica.locks.request('x', { ifAvailable: true }, () => {}),
      () => replica.locks.request('-reserved', () => {}),
      () => replica.locks.query(),
      () => replica.locks.query(-1),
      () => replica.leave('z:1'),
      () => replica.snapshot().then((reader) => reader.close()),
      () => replica.backup(),
      () => replica.close(-1),
    ];
    await replicas.call(a, async ({ clock }) => {
      expect.soft(await starvingCalls(clock, calls)).toEqual([]);
      expect.soft(await starvingCalls(clock, [() => replica.close(), ...calls])).toEqual([]);
    });
  });
});
