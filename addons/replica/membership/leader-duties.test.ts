import { expect, it, vi } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';

it('does not serve reads on a partitioned leader that has not yet stepped down', async () => {
  const ids = ['a', 'b', 'c'];
  const replicas = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register() });
  replicas.start();
  await replicas.allReady();
  const leader = replicas.get(replicas.cluster.newestLeader()?.id ?? '');
  await replicas.call(leader, (node) => node.sync(1000));
  replicas.isolate(leader);
  const reading = replicas.call(leader, (node) => node.sync(1000));
  await expect(reading).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
});

it.each(['leader', 'follower'])(
  'appends each command of a %s once if the leader is too busy for one of them',
  async (role) => {
    const ids = ['a', 'b', 'c'];
    const replicas = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register() });
    replicas.start();
    await replicas.allReady();
    const leaderID = replicas.cluster.newestLeader()?.id ?? '';
    const leader = replicas.get(leaderID);
    const sender = role === 'leader' ? leader : replicas.get(leaderID === 'a' ? 'b' : 'a');
    const raft = await replicas.call(leader, async (node) => node.raft);
    if (raft === null) throw new Error('expected a running node');
    const before = raft.lastIndex();
    let calls = 0;
    vi.spyOn(raft.access, 'isBacklogged').mockImplementation(() => {
      calls += 1;
      return calls === 4;
    });
    await replicas.call(sender, async (node) => {
      const writes = [];
      for (let i = 0; i < 8; i += 1) {
        writes.push(node.apply('', i, 1000));
        await null; // Each command is forwarded in its own request.
      }
      await Promise.all(writes);
    });
    expect([calls, raft.lastIndex() - before]).toEqual([9, 8]);
  },
);
