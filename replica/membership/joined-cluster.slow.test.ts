import { expect, it, onTestFinished } from 'vitest';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { replicatedMap, startReplica } from '../index.ts';

it('an empty replica has the ID of its cluster before it gets an entry', async () => {
  const start = async (
    id: string,
    how: { peers: { a: string } } | { address: string; join: string[] },
  ) => {
    const data = await temporaryDirectory(onTestFinished);
    const machine = replicatedMap();
    const replica = await startReplica({
      cluster: 'test',
      id,
      data,
      machine,
      logger: silentLogger,
      ...how,
    });
    onTestFinished(() => replica.close());
    return replica;
  };
  const [first, second] = [await freeAddress(), await freeAddress()];
  const a = await start('a', { peers: { a: first } });
  await a.sync(GENEROUS_MS);
  // a may found a cluster alone, so it adds no voter, and sends b nothing.
  const b = await start('b', { address: second, join: [first] });
  await waitFor('the node of b', async () => b.raft !== null);
  expect([b.raft?.lastIndex(), b.raft?.clusterID()]).toEqual([0, a.raft?.clusterID()]);
});
