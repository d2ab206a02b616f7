import { describe, expect, it } from 'vitest';
import { Register } from '../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../dev/sim/replica/simulated-replicas.ts';

function newReplicas(): SimulatedReplicas<Register> {
  return new SimulatedReplicas({ seed: 1, ids: ['a', 'b', 'c'], machine: () => new Register() });
}

describe('an address that has led to another replica for a moment', () => {
  it('does not keep a follower from its leader', async () => {
    const replicas = newReplicas();
    replicas.start();
    await replicas.allReady();
    const leader = replicas.cluster.newestLeader();
    const [misled, other] = replicas.replicas.filter(({ host }) => host !== leader);
    if (!leader || !misled || !other) throw new Error('expected a leader and two followers');
    replicas.crash(misled);
    replicas.network.lead(misled.address, leader.address, other.address);
    replicas.start();
    await replicas.run(500);
    expect(misled.isReady).toBe(false);
    replicas.network.heal();
    await replicas.until('the follower', () => misled.isReady, 3000);
  });

  it('does not keep replicas from founding their cluster', async () => {
    const replicas = newReplicas();
    replicas.network.lead('sim:a', 'sim:b', 'sim:c');
    replicas.start();
    await replicas.run(500);
    expect(replicas.get('a').isReady).toBe(false);
    replicas.network.heal();
    await replicas.allReady();
  });
});
