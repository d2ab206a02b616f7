import { Register } from './register.ts';
import { SimulatedReplicas } from './simulated-replicas.ts';

/**
 * Two of three replicas lose their disks while the third, which has everything, cannot be reached.
 * Returns what was wrong: they must wait for it, not found a new cluster.
 */
export async function loseMajority(seed: number): Promise<readonly string[]> {
  const replicas = new SimulatedReplicas({
    seed,
    ids: ['a', 'b', 'c'],
    machine: () => new Register(),
  });
  replicas.start();
  await replicas.allReady();
  const [a, b, c] = [replicas.get('a'), replicas.get('b'), replicas.get('c')];
  await replicas.call(c, (node) => node.apply('', 'kept', 10_000));
  replicas.isolate(c);
  const empty = [a, b];
  for (const replica of empty) replicas.wipe(replica);
  replicas.start(empty);
  await replicas.run(15_000);
  return empty.flatMap(({ id, isReady, machine }) => {
    return isReady && machine?.commands[0] !== 'kept' ? `${id} is in a new cluster` : [];
  });
}
