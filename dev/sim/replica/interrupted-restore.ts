import type { ServerID } from '../../../raft/configuration.ts';
import { asError, codeOf } from '../../../raft/errors.ts';
import type { Raft } from '../../../raft/raft.ts';
import { RaftState } from '../../../raft/state.ts';
import type { StateMachine } from '../../../replica/commands/replicated-fsm.ts';
import type { ReplicaRunner } from '../../../replica/runner.ts';
import { restoreBackup, takeBackup } from './backups.ts';
import { Register } from './register.ts';
import { SimulatedReplicas } from './simulated-replicas.ts';

/** The Raft node of a replica; throws before it has started. */
export function raftOf({ raft }: Pick<ReplicaRunner, 'raft'>): Raft {
  if (raft === null) throw new Error('expected a replica that has started');
  return raft;
}

type Machines = () => Record<string, StateMachine>;

/** Replicas that run, and their leader. */
export async function running(ids: readonly ServerID[], machines: Machines = () => ({}), seed = 1) {
  const replicas = new SimulatedReplicas({ seed, ids, machine: () => new Register(), machines });
  replicas.start();
  await replicas.allReady();
  const findLeader = () =>
    replicas.replicas.find(({ node }) => node?.raft?.state() === RaftState.Leader);
  const leader = findLeader();
  if (leader === undefined) throw new Error('expected a leader');
  return { replicas, leader, findLeader };
}

/** How a restore is interrupted. */
interface Interruption {
  readonly seed?: number;
  readonly ids?: readonly ServerID[];
  /** The last index in the backup. */
  readonly backupIndex: number;
  /** How many others have received the backup; with the leader they are a minority. */
  readonly reached?: number;
}

/** Makes the snapshots of a state machine fail, until the result is called. */
function failSnapshots(machine: Register | null): () => void {
  if (machine === null) throw new Error('expected a replica that runs');
  const { snapshot } = machine;
  machine.snapshot = () => {
    throw new Error('expected no snapshot yet');
  };
  return () => {
    machine.snapshot = snapshot;
  };
}

/**
 * A leader is cut off while it restores a backup, and the others elect another one. That one cannot
 * replace the backup by a snapshot before `allowSnapshots` is called.
 */
export async function interruptRestore(interruption: Interruption) {
  const { seed, ids = ['a', 'b', 'c'], backupIndex, reached = 0 } = interruption;
  const { replicas, leader, findLeader } = await running(ids, undefined, seed);
  await replicas.call(leader, (node) => node.apply('', 'in the backup', 10_000));
  const { meta, chunks } = await replicas.call(leader, async (node) => takeBackup(raftOf(node)));
  await replicas.call(leader, (node) => node.apply('', 'later', 10_000));
  const hasBoth = () => replicas.replicas.every(({ machine }) => machine?.commands.length === 2);
  await replicas.until('both commands', hasBoth);
  const backup = { meta: { ...meta, index: backupIndex }, chunks };
  leader.process?.deliver(0, () => {
    if (leader.node !== null) restoreBackup(raftOf(leader.node), backup).catch(() => {});
  });
  await replicas.until('the backup', () => leader.machine?.commands.length === 1);
  const others = replicas.replicas.filter((replica) => replica !== leader);
  const minority = [leader, ...others.splice(0, reached)];
  const failing = others.map(({ machine }) => failSnapshots(machine));
  const allowSnapshots = (): void => {
    for (const allow of failing) allow();
  };
  for (const { address: one } of minority) {
    for (const { address: other } of others) {
      replicas.network.cut(one, other);
      replicas.network.cut(other, one);
    }
  }
  const hasBackup = () => minority.every(({ machine }) => machine?.commands.length === 1);
  await replicas.until('the copies', hasBackup);
  await replicas.until('another leader', () => (findLeader() ?? leader) !== leader);
  return { replicas, former: leader, minority, allowSnapshots };
}

/**
 * The former leader restarts after such a restore. Returns what was wrong: a read there must not
 * show the backup, because no majority has it.
 */
export async function readAfterRestore(seed: number, backupIndex = 8): Promise<readonly string[]> {
  const { replicas, former } = await interruptRestore({ seed, backupIndex });
  replicas.crash(former);
  replicas.network.heal();
  replicas.start([former]);
  await replicas.until('its data', () => former.node !== null);
  const reading = replicas.call(former, (node) => node.sync(1000));
  const error = await reading.then(() => null, asError);
  if (error === null) return [`${former.id} shows a backup that no majority has`];
  return codeOf(error) === 'ERR_TIMEOUT' ? [] : [error.message];
}
