import { expect, it } from 'vitest';
import { SEED } from '../../fixtures/tier.ts';
import { FREQUENT_SNAPSHOTS, underLoad } from '../faults/under-load.ts';

const IDS = ['n1', 'n2', 'n3'];

// `underLoad` rereads every key at the end, and throws unless the history is linearizable.
it('keeps acknowledged writes after killing the leader and then all three processes', async () => {
  const specs = IDS.map((id) => ({ id, kind: 'ts', config: FREQUENT_SNAPSHOTS }) as const);
  await underLoad({ specs, seed: SEED }, async ({ cluster, clients }) => {
    await clients.waitForProgress(200);
    const killed = await cluster.leader();
    await cluster.stop(killed);
    await clients.waitForProgress(200);
    await cluster.start(killed);
    await cluster.catchUp(killed, await cluster.leader());

    await Promise.all(IDS.map((id) => cluster.stop(id)));
    await Promise.all(IDS.map((id) => cluster.start(id)));
    await clients.waitForProgress(50);
    expect(clients.writes).toBeGreaterThan(0);
  });
});
