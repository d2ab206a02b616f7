import { adviceText } from '../../../../addons/admin/diagnosis/advice.ts';
import { diagnoseCluster } from '../../../../addons/admin/diagnosis/diagnose.ts';
import type { Finding } from '../../../../addons/admin/diagnosis/diagnosis-types.ts';
import { EMPTY_STATUS } from '../../../../addons/admin/empty-status.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { SCALE } from './small-disk-runs.ts';

/** The runbook has the operator add this much to what `status` asks for. */
const HEADROOM_BYTES = Math.floor(350e6 / SCALE);
/** An operator who must return to one disk more often than this has been misled. */
const MAX_ENLARGEMENTS = 2;

/** Runs `quorate status`, and enlarges the disks that it says to enlarge. */
export class SpaceOperator {
  readonly #cluster: SupervisedCluster;
  readonly #enlargements = new Map<string, number>();

  constructor(cluster: SupervisedCluster) {
    this.#cluster = cluster;
  }

  /**
   * Returns true if it has enlarged a disk.
   *
   * @param accepts selects among the findings about full servers
   */
  followStatus(accepts: (id: string, advice: string) => boolean = () => true): boolean {
    const { nodes, world } = this.#cluster;
    let hasEnlarged = false;
    for (const { code, id, cause, advice } of this.#findings()) {
      const text = advice.map(adviceText).join('; ');
      if (code !== 'no-space' || !text.includes(`enlarge the disk of ${id},`)) continue;
      const { raft, disk } = nodes.find((node) => node.id === id) ?? {};
      const count = this.#enlargements.get(id) ?? 0;
      if (!raft || !disk?.capacity || count >= MAX_ENLARGEMENTS || !accepts(id, text)) continue;
      world.write?.('--', `the operator adds space, because ${cause}`);
      disk.capacity.totalBytes += raft.status().missingDiskBytes + HEADROOM_BYTES;
      this.#enlargements.set(id, count + 1);
      hasEnlarged = true;
    }
    return hasEnlarged;
  }

  /** Asks each running server about itself, so that it need not be a member. */
  #findings(): Finding[] {
    const { nodes, world } = this.#cluster;
    return nodes.flatMap(({ id, address, raft, hasStopped }) => {
      if (raft === null || hasStopped) return [];
      const status = { ...EMPTY_STATUS, ...raft.status() };
      return diagnoseCluster({
        timeMs: world.scheduler.nowMs,
        identity: status,
        servers: [{ id, address, via: '', response: { kind: 'status', status } }],
        healthChecks: new Map(),
      }).findings;
    });
  }
}
