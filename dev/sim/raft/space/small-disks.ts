import type { Random } from '../../../../internal/random.ts';
import { type Server, votersOf } from '../../../../raft/configuration.ts';
import type { NodeDependencies } from '../../../../raft/runtime/shared/node-dependencies.ts';
import { isVoter } from '../../../../testing/sim/checker/reference-rules.ts';
import type { DiskCapacity } from '../../../../testing/sim/disk/disk-capacity.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import type { Calls } from '../clients/calls.ts';
import { isBacklogTooLarge, type NextEntry, type SnapshotSize } from './backlog.ts';
import { BulkClients, isDeletion } from './bulk-clients.ts';
import { runOtherProgram } from './other-program.ts';
import { SpaceOperator } from './space-operator.ts';
import type { SpacePlan } from './space-plan.ts';

const RETRY_MS = 20;
const PAGE_BYTES = 4096;
/** An enlarged disk holds every snapshot of a state that filled the old one. */
const ENLARGEMENT = 16;

/** Runs the simulation until `isDone`. Returns false if the cluster stalls first. */
export type WaitFor = (isDone: () => boolean) => Promise<boolean>;

type Attempt = (done: () => void) => void;

/** Fills small disks, checks that a full cluster stays up, and that writes resume with room. */
export class SmallDisks {
  /** True if deletions have made the room. A lagging follower then needs the next snapshot. */
  hasDeleted = false;
  readonly #cluster: SupervisedCluster;
  readonly #calls: Calls;
  readonly #plan: SpacePlan;
  readonly #random: Random;
  readonly #clients: BulkClients;
  readonly #operator: SpaceOperator;
  readonly #sent = new Map<string, SnapshotSize>();

  constructor(cluster: SupervisedCluster, calls: Calls, plan: SpacePlan) {
    this.#cluster = cluster;
    this.#calls = calls;
    this.#plan = plan;
    this.#random = cluster.world.randomFor('small disks');
    this.#clients = new BulkClients(cluster, calls, plan);
    this.#operator = new SpaceOperator(cluster);
    cluster.world.checker.watch({
      requestSent: ({ id }, request) => {
        if (request.kind !== 'InstallSnapshotRequest') return;
        this.#sent.set(id, { index: request.lastLogIndex, size: request.size });
      },
    });
    cluster.world.write?.('--', `small disks: ${JSON.stringify(plan)}`);
  }

  /** The number of large commands that failed with `ERR_NO_SPACE`. */
  get refusals(): number {
    return this.#clients.refusals;
  }

  /** Returns the dependencies that a process starts its node with. */
  prepare(dependencies: NodeDependencies): NodeDependencies {
    const { maxLogBytes } = this.#plan;
    const config = { ...dependencies.config, maxLogBytes, freesSpace: isDeletion };
    return { ...dependencies, config };
  }

  /** Starts the load, which ends with the fault phase. */
  start(): void {
    this.#clients.start();
    const { segmentBytes } = this.#cluster.world.profile;
    for (const capacity of segmentBytes > 0 ? this.#capacities() : []) {
      capacity.paddingBytes = PAGE_BYTES + segmentBytes / 8;
    }
    for (const capacity of this.#capacities()) capacity.canShrink = this.#plan.canShrink;
    const all = this.#cluster.nodes;
    const one = oneOf(this.#random, all);
    if (this.#plan.isUneven && one?.disk.capacity) one.disk.capacity.totalBytes /= 2;
    const crowded = { none: [], one: one ? [one] : [], all }[this.#plan.crowded];
    for (const { disk } of crowded) runOtherProgram(this.#cluster, disk, this.#random);
  }

  /** Call this once the faults have stopped. It leaves the cluster with room. */
  async recover(waitFor: WaitFor): Promise<void> {
    const succeeds = async (attempt: Attempt): Promise<boolean> => {
      let isDone = false;
      const retry = (): void => {
        if (isDone) return;
        attempt(() => {
          isDone = true;
        });
        this.#cluster.world.scheduler.schedule(RETRY_MS, retry);
      };
      retry();
      const hasSucceeded = await waitFor(() => isDone);
      isDone = true;
      return hasSucceeded;
    };
    const expect = async (what: string, attempt: Attempt): Promise<void> => {
      if (!(await succeeds(attempt))) this.#violated('liveness-on-small-disks', what);
    };
    this.#checkRefusals();
    const { remedy, isUneven, hasDatabases } = this.#plan;
    // The state's own growth must never strand a follower that is like its leader.
    const areAlike = !isUneven && !hasDatabases;
    const expectUnlessStranded = async (next: NextEntry, what: string, attempt: Attempt) => {
      if (await succeeds(attempt)) return;
      if (this.#restartAfterFailedSync() && (await succeeds(attempt))) return;
      // Retained snapshots can take even the space for deletions.
      if (next === 'deletion' && this.enlargeForKeptSpace() && (await succeeds(attempt))) return;
      const isCrowded = this.#capacities().some(({ otherBytes }) => otherBytes > 0);
      const mayLag = !areAlike || isCrowded || this.#hasVoterLeft();
      if (!mayLag || !isBacklogTooLarge(this.#cluster, this.#sent, next)) {
        return this.#violated('liveness-on-small-disks', what);
      }
      this.#cluster.world.checker.facts.exemptions.add('backlog-too-large');
      while (this.#operator.followStatus()) if (await succeeds(attempt)) return;
      this.#violated('liveness-on-small-disks', `${what}, even with the advice of status`);
    };
    await expectUnlessStranded('no-op', 'no read succeeded on full disks', (done) =>
      this.#read(done),
    );
    for (const capacity of this.#capacities()) capacity.otherBytes = 0;
    this.#cluster.world.write?.('--', `remedy: ${remedy}`);
    if (remedy === 'delete') {
      const deleteAll = (done: () => void) => this.#clients.deleteSome() && done();
      await expectUnlessStranded('deletion', 'deletions did not succeed', deleteAll);
    }
    // A follower that the state has outgrown may store neither the deletions nor their snapshot.
    this.hasDeleted = remedy === 'delete' && areAlike;
    if (!this.hasDeleted) {
      for (const capacity of this.#capacities()) capacity.totalBytes *= ENLARGEMENT;
    }
    await expect('writes did not resume', (done) => this.#clients.probe(done));
  }

  /** Adds space where `status` says that deletions cannot free it all. Returns true if it did. */
  enlargeForKeptSpace(): boolean {
    return this.#operator.followStatus((_, advice) =>
      /lower the retain|cannot shrink/.test(advice),
    );
  }

  /** Adds space if `status` says that this server is full. Returns true if it did. */
  enlargeIfFull(serverID: string): boolean {
    return this.#operator.followStatus((id) => id === serverID);
  }

  /** True if the majority may now need a follower that it could leave behind before. */
  #hasVoterLeft(): boolean {
    const { nodes, world } = this.#cluster;
    const { facts } = world.checker;
    const latest = this.#cluster.newestLeader()?.raft?.getConfiguration().configuration();
    if (latest === undefined) return false;
    const hasLeft = ({ id }: Server): boolean =>
      !isVoter(latest, id) || !nodes.some((node) => node.id === id && !node.isLost);
    for (let index = 1; index <= facts.committedUpTo; index += 1) {
      const configuration = facts.committedConfiguration(index);
      if (configuration !== undefined && votersOf(configuration).some(hasLeft)) return true;
    }
    return false;
  }

  /** Restarts each server that does not use its newest snapshot, as the manual advises. */
  #restartAfterFailedSync(): boolean {
    const stuck = this.#cluster.nodes.filter(
      ({ raft, disk }) => Number(raft?.stats()['last_snapshot_index']) < disk.visible.snapshotIndex,
    );
    for (const node of stuck) this.#cluster.crash(node, 'kill', 0);
    return stuck.length > 0;
  }

  /** A small state must cause no refusal while a majority has its disks to itself. */
  #checkRefusals(): void {
    const { load, crowded } = this.#plan;
    if (load === 'grows' || crowded !== 'none' || this.refusals === 0) return;
    this.#violated('no-needless-refusal', `${this.refusals} commands were refused`);
  }

  #read(done: () => void): void {
    const node = this.#cluster.newestLeader();
    node?.process?.deliver(0, () => {
      if (node.raft === null || this.#calls.countPending('read', node.process) > 0) return;
      const ended = (error: Error | null) => error === null && done();
      this.#calls.track(node, 'read', node.raft.readIndex(), { ended });
    });
  }

  #capacities(): DiskCapacity[] {
    return this.#cluster.nodes.flatMap(({ disk }) => disk.capacity ?? []);
  }

  #violated(invariant: string, message: string): void {
    this.#cluster.world.checker.violated(invariant, `${message}: ${JSON.stringify(this.#plan)}`);
  }
}
