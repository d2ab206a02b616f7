import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { Future } from '../../../../raft/future.ts';
import type { RaftNode } from '../../../../raft/node.ts';
import type { MemberChangeKind } from '../../../../testing/sim/checker/member-changes.ts';
import { isMember, isVoter } from '../../../../testing/sim/checker/reference-rules.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { type Calls, UNLIMITED } from '../clients/calls.ts';
import { newUserState } from '../clients/user-restore.ts';
import { Joins } from './joins.ts';
import { findSurvivor, type Recoveries } from './recoveries.ts';
import type { Replacements } from './replacements.ts';

/** A procedure in progress. It yields the number of milliseconds to wait before its next step. */
type Steps<Result = void> = Generator<number, Result, void>;

/** How often the operator checks whether a call has returned. */
const POLL_MS = 5;
const RETRY_MS = 40;
const MAX_ATTEMPTS = 10;
/** The longest time that the operator leaves a server down. */
const MAX_DOWN_MS = 600;
/** Distinguishes this operator's backups from those of clients and scripts. */
const FIRST_BACKUP_NUMBER = -1000;

/**
 * Performs random maintenance procedures, one after another, while faults are injected
 * independently. A server that loses its data returns under a new ID or its old one. Former members
 * keep running.
 */
export class RaftOperator {
  readonly #cluster: SupervisedCluster;
  readonly #random: Random;
  readonly #recoveries: Recoveries;
  readonly #replacements: Replacements;
  readonly #joins: Joins;
  #backupNumber = FIRST_BACKUP_NUMBER;

  constructor(
    cluster: SupervisedCluster,
    random: Random,
    recoveries: Recoveries,
    replacements: Replacements,
    calls: Calls,
  ) {
    this.#cluster = cluster;
    this.#random = random;
    this.#recoveries = recoveries;
    this.#replacements = replacements;
    this.#joins = new Joins(calls, random);
  }

  /** Starts working. The operator stops with the faults, even in the middle of a procedure. */
  start(isRollout: boolean): void {
    const steps = isRollout ? this.#rollOut() : this.#work();
    const resume = (): void => this.#cluster.later(steps.next().value, resume);
    resume();
  }

  *#work(): Steps<never> {
    const random = this.#random;
    // As with faults, each run uses a subset, so that some runs repeat one procedure many times.
    const optional = [
      this.#shrink,
      this.#evict,
      this.#addDuplicate,
      this.#restart,
      this.#transfer,
      this.#restore,
      this.#recover,
    ];
    const enabled = optional.filter(() => random.next() < 0.5);
    for (;;) {
      yield randomInteger(random, 1, oneOf(random, [10, 100, 300]));
      if (this.#cluster.newestLeader() === undefined) continue;
      yield* oneOf(random, [this.#grow, this.#replace, this.#loseDisk, ...enabled]).call(this);
    }
  }

  /** Empties one voter after another under its old ID, and waits only until each looks ready. */
  *#rollOut(): Steps<never> {
    const cluster = this.#cluster;
    for (;;) {
      yield POLL_MS;
      const node = yield* this.#dispensableVoter();
      if (node === undefined || !this.#replacements.keepsID(cluster, node)) continue;
      this.#note(`rolls out ${node.id}`);
      this.#replacements.replace(cluster, node).start();
      const looksReady = this.#replacements.watchReturn(cluster, node);
      while (!looksReady()) yield POLL_MS;
    }
  }

  /** Adds or promotes one or two servers. */
  *#grow(): Steps {
    yield* this.#add(this.#oneOrTwoOf(this.#nonvoters()));
  }

  /** Removes every server but one. Some are emptied, and the others keep running. */
  *#shrink(): Steps {
    const last = oneOf(this.#random, this.#serversThat(isVoter));
    for (const node of this.#serversThat(isMember)) {
      if (node === last) continue;
      if (!(yield* this.#remove(node))) return;
      if (this.#random.next() < 0.5) this.#replaceDisk(node);
    }
  }

  /** Replaces a voter while it is down. It comes back with its data, unaware of its removal. */
  *#evict(): Steps {
    const node = yield* this.#dispensableVoter();
    if (node === undefined) return;
    const spares = this.#nonvoters();
    this.#note(`evicts ${node.id}`);
    this.#cluster.crash(node, 'power-loss', randomInteger(this.#random, 1, MAX_DOWN_MS));
    if (yield* this.#remove(node)) yield* this.#add(this.#oneOrTwoOf(spares));
  }

  /** Destroys a voter's disk. The machine may be back long before its old ID is removed. */
  *#loseDisk(): Steps {
    const node = yield* this.#dispensableVoter();
    if (node === undefined) return;
    this.#note(`loses the disk of voter ${node.id}`);
    const replacement = this.#replaceDisk(node);
    if (replacement === node) this.#replacements.watchReturn(this.#cluster, node);
    yield randomInteger(this.#random, 1, MAX_DOWN_MS);
    // Under its old ID, it needs no operator.
    if (replacement === node && this.#random.next() < 0.7) return;
    while (!(yield* this.#change('remove', [node], false))) yield RETRY_MS;
    yield* this.#add([replacement]);
  }

  /** Picks a voter that the cluster can do without, after growing the cluster if it is too small. */
  *#dispensableVoter(): Steps<SimNode | undefined> {
    if (this.#serversThat(isVoter).length < 3) yield* this.#grow();
    const voters = this.#serversThat(isVoter).filter((node) =>
      this.#replacements.canLose(this.#cluster, node),
    );
    return oneOf(this.#random, voters);
  }

  /** Removes one or two servers, empties their disks, and adds their replacements. */
  *#replace(): Steps {
    if (this.#serversThat(isVoter).length === 1) yield* this.#grow();
    const emptied: SimNode[] = [];
    for (const node of this.#oneOrTwoOf(this.#cluster.nodes)) {
      if (yield* this.#remove(node)) emptied.push(this.#replaceDisk(node));
    }
    yield* this.#add(emptied);
  }

  /** Starts an empty server with a copy of a voter's settings, and lets it ask to join. */
  *#addDuplicate(): Steps {
    const voter = oneOf(this.#random, this.#serversThat(isVoter));
    if (voter === undefined) return;
    this.#note(`starts a duplicate of ${voter.id}`);
    const duplicate = this.#joins.startDuplicate(voter);
    yield randomInteger(this.#random, 1, 200);
    yield* this.#onLeader(async (raft, leader) => {
      await this.#joins.addDuplicate(raft, leader, duplicate);
      return true;
    });
  }

  /** Restarts the members in turn, without waiting for them to catch up. */
  *#restart(): Steps {
    for (const node of this.#serversThat(isMember)) {
      this.#note(`restarts ${node.id}`);
      this.#cluster.crash(node, 'kill', randomInteger(this.#random, 1, 50));
      yield randomInteger(this.#random, 1, 200);
    }
  }

  *#transfer(): Steps {
    this.#note('transfers leadership');
    yield* this.#onLeader((raft) => succeeds(raft.leadershipTransfer()));
  }

  /** Restores a backup, and repeats the restore for as long as its outcome is unknown. */
  *#restore(): Steps {
    const { checker } = this.#cluster.world;
    do {
      this.#note('restores a backup');
      this.#backupNumber -= 1;
      yield* this.#onLeader(async (raft) => {
        const { index, restore } = await newUserState(raft, checker, this.#backupNumber);
        const isRestored = await succeeds(restore(UNLIMITED));
        if (isRestored) checker.facts.acknowledge(index);
        return isRestored;
      });
      yield RETRY_MS;
    } while (checker.facts.restoresInDoubt.size > 0);
  }

  /** Stops every server, recovers one as the sole voter, and empties the others. */
  *#recover(): Steps {
    const cluster = this.#cluster;
    for (const node of cluster.nodes) cluster.crash(node, 'power-loss', RETRY_MS);
    const survivor = findSurvivor(cluster, this.#random);
    if (survivor === undefined) return;
    this.#note(`recovers the cluster from ${survivor.id}`);
    // Without a cluster ID, only new addresses keep out the old cluster's delayed requests.
    if (!survivor.knowsCluster) for (const node of cluster.nodes) node.address += '-new';
    this.#recoveries.request(survivor);
    for (const node of cluster.nodes) if (node !== survivor) this.#replaceDisk(node);
    while (!survivor.isLeader) yield POLL_MS;
  }

  /** Adds servers concurrently, and retries if any of them is not added. */
  *#add(nodes: readonly SimNode[]): Steps {
    if (nodes.length === 0) return;
    if (this.#random.next() < 0.3) return yield* this.#addTwice(nodes);
    const kind = this.#random.next() < 0.8 ? 'add-voter' : 'add-nonvoter';
    const unchecked = this.#random.next() < 0.5;
    const { uncheckedVoters } = this.#cluster.world.checker.facts;
    if (unchecked && kind === 'add-voter') for (const { id } of nodes) uncheckedVoters.add(id);
    yield* this.#change(kind, nodes, unchecked);
  }

  /** Adds voters that each repeat their request to join. */
  *#addTwice(nodes: readonly SimNode[]): Steps {
    this.#note(`requests add-voter twice for ${nodes.map(({ id }) => id)}`);
    yield* this.#onLeader(async (raft, leader) => {
      await Promise.all(nodes.map((node) => this.#joins.addTwice(raft, leader, node)));
      return true;
    });
  }

  /** Returns true once the removal is committed. */
  *#remove(node: SimNode): Steps<boolean> {
    const voters = this.#serversThat(isVoter);
    if (voters.length === 1 && voters.includes(node)) return false;
    return yield* this.#change('remove', [node], false);
  }

  /** Requests a membership change for each server. Returns true if all of them were committed. */
  *#change(kind: MemberChangeKind, nodes: readonly SimNode[], unchecked: boolean): Steps<boolean> {
    const { checker } = this.#cluster.world;
    const change = async (raft: RaftNode, leader: SimNode, { id, address }: SimNode) => {
      const add = kind === 'add-voter' ? raft.addVoter : raft.addNonvoter;
      const future =
        kind === 'remove' ? raft.removeServer(id) : add.call(raft, id, address, 0, { unchecked });
      const isCommitted = await succeeds(future);
      if (isCommitted) checker.changed(leader, { kind, id, index: future.index() });
      return isCommitted;
    };
    const changeAll = async (raft: RaftNode, leader: SimNode): Promise<boolean> => {
      const results = await Promise.all(nodes.map((node) => change(raft, leader, node)));
      return !results.includes(false);
    };
    for (let left = randomInteger(this.#random, 1, MAX_ATTEMPTS); left > 0; left -= 1) {
      this.#note(`requests ${unchecked ? 'unchecked ' : ''}${kind} ${nodes.map(({ id }) => id)}`);
      if (yield* this.#onLeader(changeAll)) return true;
      yield RETRY_MS;
    }
    return false;
  }

  /** Returns a server's empty replacement, which sometimes starts only after it has been added. */
  #replaceDisk(old: SimNode): SimNode {
    const node = this.#replacements.replace(this.#cluster, old);
    node.start();
    if (this.#random.next() < 0.5) {
      this.#cluster.crash(node, 'kill', randomInteger(this.#random, 1, MAX_DOWN_MS));
    }
    return node;
  }

  /** Waits for a leader and makes a call in its process. Returns false if it fails or the process dies. */
  *#onLeader(call: (raft: RaftNode, leader: SimNode) => Promise<boolean>): Steps<boolean> {
    while (this.#cluster.newestLeader() === undefined) yield POLL_MS;
    const leader = this.#cluster.newestLeader();
    if (!leader?.process || !leader.raft) return false;
    const { process, raft } = leader;
    let result: boolean | null = null;
    process.deliver(0, async () => {
      result = await call(raft, leader);
    });
    while (result === null && process.isAlive) yield POLL_MS;
    return result ?? false;
  }

  /** Returns the servers that have a role in the leader's configuration. */
  #serversThat(hasRole: typeof isVoter): SimNode[] {
    const members = this.#cluster.newestLeader()?.raft?.getConfiguration().configuration();
    return this.#cluster.nodes.filter(({ id }) => members !== undefined && hasRole(members, id));
  }

  /** Returns the servers that could become voters, whether or not they are members. */
  #nonvoters(): SimNode[] {
    const voters = this.#serversThat(isVoter);
    return this.#cluster.nodes.filter((node) => !voters.includes(node));
  }

  #oneOrTwoOf(nodes: readonly SimNode[]): SimNode[] {
    const first = oneOf(this.#random, nodes);
    const second = this.#random.next() < 0.4 ? oneOf(this.#random, nodes) : first;
    return nodes.filter((node) => node === first || node === second);
  }

  #note(text: string): void {
    this.#cluster.world.write?.('--', `the operator ${text}`);
  }
}

async function succeeds(future: Future): Promise<boolean> {
  return (await future.error()) === null;
}
