import type { Random } from '../../../../internal/random.ts';
import { declareCapabilities } from '../../../../raft/fsm-capabilities.ts';
import type { NodeDependencies } from '../../../../raft/runtime/shared/node-dependencies.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { randomStreams } from '../../../../testing/sim/world/world.ts';
import { type ThreadEvent, ThreadMonitor } from './thread-monitor.ts';
import { ThreadedApplication } from './threaded-application.ts';

/** Returns the share of processes that get a worker FSM in the run with this seed. */
export function drawThreadShare(seed: number): number {
  return oneOf(randomStreams(seed)('thread share'), [0, 0, 0, 0.5, 1]);
}

/** Moves the FSM of some processes into a simulated thread. A restart can change that. */
export class FSMThreads {
  /** How often each event has occurred. */
  readonly counts = new Map<ThreadEvent, number>();
  readonly #cluster: SupervisedCluster;
  readonly #share: number;
  readonly #random: Random;
  readonly #byNode = new Map<
    string,
    { application: ThreadedApplication; monitor: ThreadMonitor }
  >();

  /** @param share from 0 to 1 */
  constructor(cluster: SupervisedCluster, share: number) {
    this.#cluster = cluster;
    this.#share = share;
    this.#random = cluster.world.randomFor('FSM threads');
    cluster.world.checker.watch({
      started: ({ id }) => {
        this.#byNode.get(id)?.monitor.killed();
        this.#byNode.delete(id);
      },
      outcome: ({ id }, _command, outcome, index) => {
        if (outcome === 'applied') this.#byNode.get(id)?.application.acknowledged(index);
      },
    });
  }

  /** Returns the dependencies that `process` starts its node with. */
  prepare(node: SimNode, process: SimProcess, dependencies: NodeDependencies): NodeDependencies {
    const { fsm } = node;
    const cluster = this.#cluster;
    const random = this.#random;
    const isPlain = fsm !== null && fsm === dependencies.fsm;
    if (!isPlain || random.next() >= this.#share) return dependencies;
    node.world.write?.(node.id, 'runs its FSM in a thread');
    // A thread cannot block the node's event loop.
    fsm.blockInRestore = null;
    const monitor = new ThreadMonitor(node, process, (event) => {
      node.world.write?.(node.id, event);
      this.counts.set(event, (this.counts.get(event) ?? 0) + 1);
    });
    const application = new ThreadedApplication({ cluster, node, process, fsm, random, monitor });
    this.#byNode.set(node.id, { application, monitor });
    const { worker } = application;
    declareCapabilities(worker, { thread: worker });
    return { ...dependencies, fsm: worker };
  }
}
