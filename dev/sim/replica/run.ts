import { asError } from '../../../raft/errors.ts';
import { replicatedMap } from '../../../replica/map/replicated-map.ts';
import { Backups } from './backups.ts';
import type { ReplicaClients } from './clients.ts';
import { ALL_ENDED_MS, haveValuesEnded, MAP, MapClients } from './map-clients.ts';
import { Register } from './register.ts';
import { type SimulatedReplica, SimulatedReplicas } from './simulated-replicas.ts';
import { drawReplicaLimits } from './small-limits.ts';
import { ANY_TROUBLE, makeTrouble, type Trouble } from './trouble.ts';
import { MAX_COMMAND_BYTES, Writers } from './writers.ts';

/** Options of a run; the same options give the same run. */
export interface ReplicaRunOptions {
  readonly seed: number;
  /** How many replicas. Default: 5. */
  readonly size?: number;
  /** What may happen. Default: anything. */
  readonly kinds?: readonly Trouble[];
  /** How many things happen. Default: 12. */
  readonly count?: number;
  /** Somebody restores a backup from time to time. Default: false. */
  readonly restores?: boolean;
}

/** What came of a run. */
export interface ReplicaRunResult {
  /** What was wrong; empty if nothing was. */
  readonly problems: readonly string[];
  /** Commands that were applied, as their callers know. */
  readonly applied: number;
  /** Changes that watches have told, and how often one had to begin anew. */
  readonly changes: number;
  readonly resets: number;
  /** How often a client got a lock. */
  readonly grants: number;
  /** How often a backup was restored. */
  readonly restores: number;
}

/**
 * Runs replicas with clients on each of them while things go wrong, and says whether the clients
 * were told the truth.
 */
export async function runReplicas(options: ReplicaRunOptions): Promise<ReplicaRunResult> {
  const { seed, size = 5, kinds = ANY_TROUBLE, count = 12 } = options;
  const clients: ReplicaClients[] = [];
  const replicas = new SimulatedReplicas({
    seed,
    ids: ['a', 'b', 'c', 'd', 'e', 'f', 'g'].slice(0, size),
    machine: () => new Register(),
    config: { maxCommandSize: MAX_COMMAND_BYTES },
    limits: drawReplicaLimits(seed),
    machines: () => ({ [MAP]: replicatedMap() }),
    opened: (replica) => {
      for (const client of clients) client.opened?.(replica);
    },
  });
  const { random } = replicas;
  const writers = new Writers(random);
  const map = new MapClients(random);
  clients.push(writers, map);
  const backups = new Backups(() => {
    for (const client of clients) client.restored?.();
  });
  const problems: string[] = [];
  try {
    replicas.start();
    await replicas.allReady();
    const act = (replica: SimulatedReplica<Register>): void => {
      const isBackup = options.restores === true && random.next() < 0.2;
      const client = isBackup ? backups : random.next() < 0.5 ? writers : map;
      replica.process?.deliver(0, () => {
        if (replica.running !== null) client.act(replica.running);
      });
    };
    await makeTrouble(replicas, { kinds, count, act });
    await replicas.until('the end of a restore', () => backups.isIdle());
    await settle(replicas);
  } catch (error) {
    problems.push(asError(error).message);
  }
  const running = replicas.replicas.flatMap(({ running }) => running ?? []);
  if (problems.length === 0) problems.push(...clients.flatMap((client) => client.judge(running)));
  const { changes, resets } = map;
  const { restores } = backups;
  return { problems, applied: writers.applied, changes, resets, grants: 0, restores };
}

/** Everybody can write again, all replicas become the same, and the job that always runs does. */
async function settle(replicas: SimulatedReplicas<Register>): Promise<void> {
  const haveEnded = (): boolean => {
    return replicas.replicas.every(({ running }) => running !== null && haveValuesEnded(running));
  };
  for (const replica of replicas.replicas) {
    // A replica that gets the state of a backup only now could not tell what became of a command.
    await replicas.call(replica, (node) => node.sync(5000));
    await replicas.applyLast(replica, `${replica.id}/last`);
  }
  // All that these clients sent before has been applied by now.
  await replicas.until('no value that outlives its time', haveEnded, ALL_ENDED_MS);
  const sizes = (): unknown[] => {
    return replicas.replicas.map(({ machine }) => machine?.commands.length);
  };
  await replicas.until('the same everywhere', () => new Set(sizes()).size === 1);
}
