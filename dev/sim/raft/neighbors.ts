import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { Configuration, ServerSuffrage } from '../../../raft/configuration.ts';
import { encodeConfiguration } from '../../../raft/configuration-codec.ts';
import { LogType } from '../../../raft/ports/log.ts';
import { InvariantChecker } from '../../../testing/sim/checker/invariant-checker.ts';
import type { DiskWrite } from '../../../testing/sim/disk/disk-image.ts';
import { FOREIGN_TERM } from '../../../testing/sim/faults/foreign-requests.ts';
import { invariants } from '../../../testing/sim/invariants/index.ts';
import { newRaftCluster } from '../../../testing/sim/world/raft-program.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import type { World } from '../../../testing/sim/world/world.ts';
import { Workload } from './clients/workload.ts';

/**
 * A separately bootstrapped cluster on the same network. Its servers have the same IDs as those
 * under test, but different addresses, different data and much higher terms. When addresses get
 * mixed up, each cluster must treat the other's servers as unresponsive.
 */
export class Neighbors {
  readonly cluster: SupervisedCluster;
  readonly #checker: InvariantChecker;
  readonly #workload: Workload;
  readonly #tested: InvariantChecker;

  /** @param world the world of the cluster under test, whose checker receives any violations */
  constructor(world: World) {
    const { network, checker, profile, scheduler, randomFor } = world;
    this.#tested = checker;
    this.#checker = new InvariantChecker(invariants, {}, () => scheduler.nowMs);
    this.cluster = newRaftCluster({
      ...world,
      site: 'far',
      checker: this.#checker,
      profile: { ...profile, nodes: profile.neighbors, segmentBytes: 0 },
      randomFor: (purpose) => randomFor(`far ${purpose}`),
      write: null,
    });
    this.#workload = new Workload(this.cluster, randomFor('workload of neighbors'));
    network.watchers.set('far', this.#checker);
  }

  /** Starts every node. */
  start(): void {
    if (!this.cluster.world.profile.neighborsAreNew) this.#seedDisks();
    this.cluster.start();
    this.#workload.start();
  }

  /** Seeds every node's disk as if the cluster had been running for a long time. */
  #seedDisks(): void {
    const { nodes } = this.cluster;
    const suffrage = ServerSuffrage.Voter;
    const servers = nodes.map(({ id, address }) => ({ suffrage, id, address }));
    const first = {
      index: 1,
      term: 1,
      type: LogType.LogConfiguration,
      data: encodeConfiguration(new Configuration(servers)),
      extensions: null,
      appendedAt: ZERO_TIME,
    };
    const writes: readonly DiskWrite[] = [
      { kind: 'keys', writes: new Map([['CurrentTerm', FOREIGN_TERM]]) },
      { kind: 'store', logs: [first] },
    ];
    for (const node of nodes) {
      for (const write of writes) {
        this.#checker.writeIssued(node.id, write);
        for (const disk of node.disks) {
          for (const image of [disk.issued, disk.visible, disk.durable]) image.apply(write);
        }
      }
    }
  }

  /** Checks, after a step of `process`, that neither cluster has affected the other. */
  stepped(process: SimProcess, tested: SupervisedCluster): void {
    this.cluster.stepped(process);
    const { violation } = this.#checker;
    if (violation !== null) {
      this.#tested.violated(violation.invariant, `another cluster: ${violation.message}`);
    }
    const node = tested.nodes.find((one) => one.process === process);
    const term = node?.raft?.currentTerm() ?? 0;
    if (node === undefined || term < FOREIGN_TERM) return;
    const text = `${node.id} adopted term ${term} from another cluster`;
    this.#tested.violated('cluster-isolation', text);
  }

  /** Kills every process of this cluster. */
  stop(): void {
    this.#workload.stop();
    this.cluster.close();
    for (const node of this.cluster.nodes) node.crash('kill');
  }
}
