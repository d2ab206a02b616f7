import { randomInteger } from '../../../internal/random.ts';
import type { StateMachine } from '../../../replica/commands/replicated-fsm.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import type { SimulatedReplica, SimulatedReplicas } from './simulated-replicas.ts';

/** What may happen to a replica. */
export type Trouble =
  | 'kill'
  | 'power-loss'
  | 'wipe'
  | 'isolate'
  | 'deaf'
  | 'slow'
  | 'pause'
  | 'reset'
  | 'set-clock';

/** Everything that may happen. */
export const ANY_TROUBLE: readonly Trouble[] = [
  'kill',
  'power-loss',
  'wipe',
  'isolate',
  'deaf',
  'slow',
  'pause',
  'reset',
  'set-clock',
];

/** How long a replica stays down, cut off or stopped, in milliseconds at most. */
const MAX_TROUBLE_MS = 800;
const STEP_MS = 10;
const HOUR_MS = 3_600_000;

/** How {@link makeTrouble} works. */
export interface TroubleOptions<M extends StateMachine> {
  readonly kinds: readonly Trouble[];
  /** How many things happen, one after the other. */
  readonly count: number;
  /** Called every 10 ms, with one of the replicas. */
  readonly act: (replica: SimulatedReplica<M>) => void;
}

/** Lets things happen while clients are active; then everything is well again. */
export async function makeTrouble<M extends StateMachine>(
  replicas: SimulatedReplicas<M>,
  { kinds, count, act }: TroubleOptions<M>,
): Promise<void> {
  const { random } = replicas;
  for (let i = 0; i < count; i += 1) {
    const victim = oneOf(random, replicas.replicas);
    const kind = oneOf(random, kinds);
    if (victim !== undefined && kind !== undefined) strike(replicas, victim, kind);
    const steps = randomInteger(random, 1, MAX_TROUBLE_MS / STEP_MS);
    for (let step = 0; step < steps; step += 1) {
      const replica = oneOf(random, replicas.replicas);
      if (replica !== undefined) act(replica);
      await replicas.run(STEP_MS);
    }
    // Often the next thing happens before this one is over.
    if (random.next() < 0.5) recover(replicas);
  }
  recover(replicas);
  await replicas.allReady();
}

function strike<M extends StateMachine>(
  replicas: SimulatedReplicas<M>,
  victim: SimulatedReplica<M>,
  kind: Trouble,
): void {
  const { network, random } = replicas;
  const own = victim.address;
  const others = replicas.replicas.filter((other) => other !== victim);
  switch (kind) {
    case 'kill':
    case 'power-loss':
      return replicas.crash(victim, kind);
    case 'wipe':
      // One disk at a time: a majority must have what was written.
      if (replicas.replicas.every(({ isReady }) => isReady)) replicas.wipe(victim);
      return;
    case 'isolate':
      return replicas.isolate(victim);
    case 'deaf':
      for (const { address } of others) network.cut(address, own);
      return;
    case 'slow':
      for (const { address } of others) network.slowDown(own, address, 50);
      return;
    case 'pause':
      victim.process?.pause();
      return;
    case 'reset':
      network.reset(own);
      return;
    case 'set-clock':
      victim.process?.jump(randomInteger(random, -HOUR_MS, HOUR_MS));
  }
}

function recover<M extends StateMachine>(replicas: SimulatedReplicas<M>): void {
  replicas.network.heal();
  for (const { process } of replicas.replicas) process?.resume();
  replicas.start();
}
