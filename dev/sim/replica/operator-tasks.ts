/** What an operator must do for replicas, in the background of a simulation. @module */

import { CHANGE_MEMBERS } from '../../../addons/admin/requests/members.ts';
import { codeOf } from '../../../raft/errors.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import { startAdminCommand } from './admin-command.ts';
import type { RunningReplica } from './running-replica.ts';

const POLL_INTERVAL_MS = 50;
const CALL_TIMEOUT_MS = 2000;

type Host = SimNode<RunningReplica>;
type Replicas = SupervisedCluster<RunningReplica>;

/**
 * Retries `init` on a new host until it has created a cluster or found one. It never runs again,
 * even if the data is lost later. Returns a function that stops the retries.
 */
export function initOnce(host: Host): () => void {
  const { disk, world } = host;
  let isOver = false;
  let caller: SimProcess | null = null;
  const poll = (): void => {
    if (isOver || host.raft !== null || host.disk !== disk) return;
    world.scheduler.schedule(POLL_INTERVAL_MS, poll);
    const { running } = host;
    if (running === null || caller?.isAlive) return;
    caller = running.process;
    caller.deliver(0, () => {
      running.replica.init(CALL_TIMEOUT_MS).catch((error: unknown) => {
        isOver ||= codeOf(error) === 'ERR_CANT_BOOTSTRAP';
        caller = null;
      });
    });
  };
  world.scheduler.schedule(0, poll);
  return () => {
    isOver = true;
  };
}

/** True if the host reports that the leader has refused it as a voter without data. */
export function isEmptyVoter({ running }: Host): boolean {
  return running?.node.waitCodes.includes('ERR_EMPTY_VOTER') ?? false;
}

/** Returns the voter that a waiting non-voter tells the operator to restart or remove, if any. */
export function awaitedVoter({ running }: Host): string | undefined {
  const reason = running?.replica.status().waitingFor ?? '';
  return /stays a non-voter.*members remove ADDRESS (\S+)"/.exec(reason)?.[1];
}

/** Runs `quorate members remove` once. The caller must advance time. Resolves to true on success. */
export async function removeMember(
  leader: Host,
  { id, world, random }: Pick<Host, 'id' | 'world' | 'random'>,
): Promise<boolean> {
  const status = leader.raft?.status();
  const address = status?.members.find((member) => member.id === id)?.address;
  if (status === undefined || address === undefined) return false;
  const { clusterID, term, configurationIndex } = status;
  const change = { clusterID, term, configurationIndex, action: 'remove', id, address } as const;
  const result = await startAdminCommand(world.network, `sim:operator-${id}`, random, (call) =>
    call(leader.address, CHANGE_MEMBERS, change, CALL_TIMEOUT_MS),
  );
  world.write?.(id, `members remove: ${result instanceof Error ? result.message : 'ok'}`);
  return !(result instanceof Error);
}

/** Removes the member whose data this host has permanently lost, once the leader refuses the host. */
export function removeLostVoter(cluster: Replicas, host: Host): void {
  const { disk, world } = host;
  const poll = async (): Promise<void> => {
    if (host.raft !== null || host.disk !== disk || !cluster.nodes.includes(host)) return;
    const leader = cluster.newestLeader();
    if (leader !== undefined && isEmptyVoter(host)) await removeMember(leader, host);
    world.scheduler.schedule(POLL_INTERVAL_MS, poll);
  };
  world.scheduler.schedule(0, poll);
}
