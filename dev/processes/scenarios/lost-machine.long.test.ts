import { it } from 'vitest';
import { freeAddress } from '../cluster/ports.ts';
import { type NodeSpec, ProcessCluster } from '../cluster/process-cluster.ts';
import { waitFor } from '../cluster/wait.ts';
import { keysOf, writeTo } from '../cluster/writers.ts';

const WRITERS = 8;
const PAUSE_MS = 50;
/** Writes per writer, both before the machine is lost and after it is replaced. */
const WRITES_PER_PHASE = 25;
/** A replica is removed only after both gossip and the leader lose contact for a minute. */
const REPLACED_MS = 150_000;

it('replaces a lost machine with a new one under write load', async () => {
  const seed = await freeAddress();
  const specs: NodeSpec[] = [];
  for (const id of ['a', 'b', 'c', 'd']) {
    const isSpare = id === 'd';
    const bind = id === 'a' ? seed : await freeAddress();
    const seeds = [seed.replace('127.0.0.1', 'localhost')];
    const discover = { bind, seeds, ...(!isSpare && { expect: 3 }) };
    specs.push({ id, kind: 'ts', isSpare, replica: { discover, removal: { minVoters: 3 } } });
  }
  await using cluster = await ProcessCluster.started(specs);
  await using writers = writeTo(cluster, WRITERS, PAUSE_MS);
  await writers.waitForProgress(WRITES_PER_PHASE);
  await cluster.stop('c');
  await cluster.start('d');
  const isReplaced = async () => `${(await cluster.request('d', 'voters'))['voters']}` === 'a,b,d';
  await waitFor('d to replace c as a voter', isReplaced, REPLACED_MS);
  await writers.waitForProgress(WRITES_PER_PHASE);
  await writers.stop();
  for (const id of cluster.running()) await writers.compare(id, () => keysOf(cluster, id));
});
