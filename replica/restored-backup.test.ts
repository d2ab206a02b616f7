import { expect, it } from 'vitest';
import { Register } from '../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../dev/sim/replica/simulated-replicas.ts';
import type { StateMachine } from './commands/state-machine.ts';

/** Replicas that run, their leader, and its node of Raft. */
async function running(
  ids: readonly string[],
  machines = (): Record<string, StateMachine> => ({}),
) {
  const replicas = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register(), machines });
  replicas.start();
  await replicas.allReady();
  const leader = replicas.get(replicas.cluster.newestLeader()?.id ?? '');
  const raft = leader.replica?.raft ?? null;
  if (raft === null) throw new Error('expected a leader');
  return { replicas, leader, raft };
}

it('replicas go on from a backup of others, also with a state machine that it lacks', async () => {
  const old = await running(['a']);
  await old.replicas.call(old.leader, (node) => node.apply('', 'in the backup', 10_000));
  const chunks: Uint8Array[] = [];
  const meta = await old.replicas.call(old.leader, async () => {
    const future = old.raft.snapshot();
    await future;
    const opened = await future.open();
    for await (const chunk of opened.reader) chunks.push(chunk.slice());
    return opened.meta;
  });
  async function* backup(): AsyncGenerator<Uint8Array> {
    yield* chunks;
  }
  const { replicas, leader, raft } = await running(['d', 'e', 'f'], () => ({
    jobs: new Register(),
  }));
  await replicas.call(leader, async () => raft.restore(meta, backup()));
  for (const replica of replicas.replicas) {
    await replicas.call(replica, (node) => node.apply('jobs', replica.id, 10_000));
    expect(replica.machine?.commands).toEqual(['in the backup']);
  }
});
