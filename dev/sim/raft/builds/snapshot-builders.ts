import type { Random } from '../../../../internal/random.ts';
import { declareCapabilities } from '../../../../raft/fsm-capabilities.ts';
import type { NodeDependencies } from '../../../../raft/runtime/shared/node-dependencies.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import { randomStreams, type World } from '../../../../testing/sim/world/world.ts';
import { type BuildEvent, BuildMonitor } from './build-monitor.ts';
import { SimSnapshotBuilder } from './sim-snapshot-builder.ts';

/** Returns the share of processes that get a snapshot builder in the run with this seed. */
export function drawBuilderShare(seed: number): number {
  return oneOf(randomStreams(seed)('builder share'), [0, 0, 0.5, 1]);
}

/** Gives some processes a snapshot builder. A restart can add or remove it. */
export class SnapshotBuilders {
  /** How often each event has occurred. */
  readonly counts = new Map<BuildEvent, number>();
  readonly #share: number;
  readonly #random: Random;
  readonly #monitors = new Map<string, BuildMonitor>();

  /** @param share from 0 to 1 */
  constructor(world: World, share: number) {
    this.#share = share;
    this.#random = world.randomFor('snapshot builders');
    world.checker.watch({ restored: ({ id }) => this.#monitors.get(id)?.restored() });
  }

  /** Returns the dependencies that `process` starts its node with. */
  prepare(node: SimNode, process: SimProcess, dependencies: NodeDependencies): NodeDependencies {
    const { fsm, config } = dependencies;
    const keepsOwnState = fsm !== node.fsm || config.noSnapshotRestoreOnStart;
    if (keepsOwnState || this.#random.next() >= this.#share) return dependencies;
    const monitor = new BuildMonitor(node, (event) => {
      node.world.write?.(node.id, event);
      this.counts.set(event, (this.counts.get(event) ?? 0) + 1);
    });
    this.#monitors.set(node.id, monitor);
    declareCapabilities(fsm, {
      builder: new SimSnapshotBuilder(node, process, this.#random, monitor),
    });
    const logger = monitor.watchLogger(node.newLogger(process));
    return { ...dependencies, config: { ...config, logger } };
  }
}
