/** What an operator must do for replicas, in the background of a simulation. @module */

import { codeOf } from '../../../raft/errors.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import type { RunningReplica } from './running-replica.ts';

const POLL_INTERVAL_MS = 50;
const CALL_TIMEOUT_MS = 2000;

type Host = SimNode<RunningReplica>;
type Replicas = SupervisedCluster<RunningReplica>;

interface Task {
  isDone(): boolean;
  /** Picks the host for the next attempt, if there is one. */
  pick(): Host | undefined;
  attempt(running: RunningReplica): Promise<void>;
}

/** Makes one attempt at a time until the task is done. Faults may fail or interrupt any of them. */
function retryInBackground({ world }: Replicas, task: Task): void {
  let busy: SimProcess | null = null;
  const poll = (): void => {
    if (task.isDone()) return;
    world.scheduler.schedule(POLL_INTERVAL_MS, poll);
    const running = busy?.isAlive ? null : task.pick()?.running;
    if (!running) return;
    busy = running.process;
    busy.deliver(0, async () => {
      // The process may have been paused since the poll.
      if (!task.isDone()) await task.attempt(running).catch(() => {});
      busy = null;
    });
  };
  world.scheduler.schedule(0, poll);
}

/**
 * Runs `init` on a new host until it has created a cluster or found one. It never runs again, even
 * if the data is lost later.
 */
export function initOnce(cluster: Replicas, host: Host): void {
  const { disk } = host;
  let wasRefused = false;
  retryInBackground(cluster, {
    isDone: () => wasRefused || host.raft !== null || host.disk !== disk,
    pick: () => host,
    attempt: ({ replica }) =>
      replica.init(CALL_TIMEOUT_MS).catch((error: unknown) => {
        wasRefused = codeOf(error) === 'ERR_CANT_BOOTSTRAP';
      }),
  });
}

/** True if the host reports that the leader has refused it as a voter without data. */
export function isEmptyVoter({ running }: Host): boolean {
  return running?.node.waitCodes.includes('ERR_EMPTY_VOTER') ?? false;
}

/**
 * Removes the member whose data this host has lost for good, once the host reports that it is
 * refused. Like `quorate members remove`, the request names the configuration that the operator
 * saw, so a delayed one cannot remove the member after it has rejoined.
 */
export function removeLostVoter(cluster: Replicas, host: Host): void {
  const { disk, id } = host;
  retryInBackground(cluster, {
    isDone: () => host.raft !== null || host.disk !== disk || !cluster.nodes.includes(host),
    pick: () => (isEmptyVoter(host) ? cluster.newestLeader() : undefined),
    attempt: async ({ raft }) => {
      const members = raft?.getConfiguration();
      if (!members?.configuration().servers.some((server) => server.id === id)) return;
      await raft?.removeServer(id, members.index(), CALL_TIMEOUT_MS);
    },
  });
}
