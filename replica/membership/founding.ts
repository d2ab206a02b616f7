import type { ServerAddress, ServerID } from '../../raft/configuration.ts';
import { hasCause } from '../../raft/errors.ts';
import type { NodeStatus } from '../../raft/node-status.ts';

/** What a replica says of itself. */
export interface Introduction
  extends Pick<NodeStatus, 'id' | 'clusterName' | 'clusterID' | 'hasData'> {
  /** A random name of its process. */
  readonly process: string;
  /** The peers that it was started with, as one text. */
  readonly peers: string;
  /** Its data is damaged, and it asks the leader to remove it. */
  readonly isDamaged: boolean;
  /** Where its backup to found a cluster with comes from; '' if it has none. */
  readonly backupSource: string;
  /** How many members vote, as far as it knows. */
  readonly voters: number;
  /** Empty if it knows no leader. */
  readonly leaderAddress: ServerAddress;
  /**
   * True if the asking process was among the empty ones when this replica agreed to found the
   * cluster. That process is then a founder that starts late, and has lost no data.
   */
  readonly knowsYou: boolean;
}

/** The answer of one peer, or why there is none. */
export type IdentityAnswer = Introduction | Error;

/** What an empty replica has to do. */
export type FoundingStep =
  /** Ask again later; `reason` is for the log. */
  | { readonly kind: 'wait'; readonly reason: string }
  /** Nobody has data: write the first configuration, then start. */
  | { readonly kind: 'found' }
  /** Nobody has data: found a cluster of this replica alone from its backup. The others join. */
  | { readonly kind: 'restore' }
  /** Start without data, and wait for those of the leader. */
  | { readonly kind: 'start' }
  /**
   * The cluster existed before this disk, so this server may have voted and acknowledged entries
   * that it has lost. The leader must remove it before it starts and joins as a new member.
   */
  | { readonly kind: 'replace' };

/** A replica without data, which must find out whether there is a cluster. */
export class Founding {
  readonly #self: Introduction;
  readonly #peers: ReadonlyMap<ServerID, ServerAddress>;
  /** The processes that were all empty in the last round. */
  #emptyProcesses: string | null = null;

  /** @param peers all replicas, with this one */
  constructor(self: Introduction, peers: ReadonlyMap<ServerID, ServerAddress>) {
    this.#self = self;
    this.#peers = peers;
  }

  /**
   * Decides the next step from the answers of the other peers. A cluster is founded only when all
   * peers answer and none has data: the peers that answer may have lost their disks, while a silent
   * one still has the data of the cluster.
   */
  step(answers: ReadonlyMap<ServerID, IdentityAnswer>): FoundingStep {
    const known: Introduction[] = [];
    for (const [id, answer] of answers) {
      if (answer instanceof Error) continue;
      if (answer.id !== id) {
        return {
          kind: 'wait',
          reason: `${this.#peers.get(id)} should be ${id}, but is ${answer.id}`,
        };
      }
      known.push(answer);
    }
    const members = known.filter(({ clusterID }) => clusterID !== '');
    if (new Set(members.map(({ clusterID }) => clusterID)).size > 1) {
      const places = members.map(({ id, clusterID }) => `${id} to ${clusterID}`);
      return {
        kind: 'wait',
        reason: `the peers belong to several clusters: ${places.join(', ')}`,
      };
    }
    if (known.some(hasDataOfCluster)) return this.#joinExisting(known);
    const others = [...this.#peers.keys()].filter((id) => id !== this.#self.id);
    const problems = others.flatMap((id) => this.#problemWith(id, answers.get(id)) ?? []);
    if (problems.length > 0) {
      this.#emptyProcesses = null;
      return { kind: 'wait', reason: problems.join('; ') };
    }
    // The peers answer at different times: one may answer "empty" and get data, before another
    // loses its disk and answers "empty", too. A process never loses data while it runs. So if the
    // same processes answer "empty" in two rounds, all were empty between the rounds.
    const processes = JSON.stringify(known.map(({ process }) => process));
    const isConfirmed = processes === this.#emptyProcesses || known.length === 0;
    this.#emptyProcesses = processes;
    if (!isConfirmed) return { kind: 'wait', reason: '' };
    const withBackup = [this.#self, ...known].filter(({ backupSource }) => backupSource !== '');
    if (new Set(withBackup.map(({ backupSource }) => backupSource)).size > 1) {
      const sources = withBackup.map(({ id, backupSource }) => `${id} has ${backupSource}`);
      return { kind: 'wait', reason: `expected one backup to restore, but ${sources.join(', ')}` };
    }
    const [restorer] = withBackup.map(({ id }) => id).sort();
    if (restorer === this.#self.id) return { kind: 'restore' };
    if (restorer !== undefined) return { kind: 'wait', reason: `${restorer} restores its backup` };
    const [first] = [...this.#peers.keys()].sort();
    return first === this.#self.id ? { kind: 'found' } : { kind: 'start' };
  }

  /** Some have data: there is a cluster. */
  #joinExisting(known: readonly Introduction[]): FoundingStep {
    const isFounder = known.some(({ knowsYou }) => knowsYou);
    // The first leader gives the cluster its ID before it commits a command. If no peer knows an
    // ID, this replica cannot have lost a committed command. All peers must say so: a silent one
    // may know the ID.
    const isComplete = known.length === this.#peers.size - 1;
    const isNew = isComplete && known.every(({ clusterID }) => clusterID === '');
    const unread = known.find(({ hasData, voters }) => hasData && voters === 0);
    if (isNew && !isFounder && unread !== undefined) {
      return { kind: 'wait', reason: `${unread.id} has not read its data yet` };
    }
    // With two voters, every committed entry is on both, so the other one has all that this one
    // lost. It could not remove this replica anyway: alone, it is no majority.
    const isPair = this.#peers.size === 2 && known.some(({ voters }) => voters === 2);
    return { kind: isFounder || isNew || isPair ? 'start' : 'replace' };
  }

  #problemWith(id: ServerID, answer: IdentityAnswer | undefined): string | null {
    if (answer === undefined) return `${id} at ${this.#peers.get(id)} has not answered`;
    if (answer instanceof Error) return `${id} does not answer: ${answer.message}${hint(answer)}`;
    if (answer.peers !== this.#self.peers) {
      return `${id} was started with other peers: ${answer.peers}, here ${this.#self.peers}`;
    }
    return null;
  }
}

/**
 * A peer sees all empty, starts its node and waits for the first by name to found the cluster. A
 * server of another cluster then sends it a term. That term is no data: if it were, the first by
 * name would not found, and all would wait for ever.
 */
function hasDataOfCluster({ hasData, knowsYou, voters, clusterID }: Introduction): boolean {
  return hasData && !(knowsYou && voters === 0 && clusterID === '');
}

/**
 * Advice for a name that does not resolve. By default Kubernetes publishes the name of a pod when
 * it is ready, but a replica is ready only after it has reached the others by their names.
 */
function hint(error: Error): string {
  if (!hasCause(error, ['ENOTFOUND', 'EAI_AGAIN'])) return '';
  return ' (in Kubernetes, the service needs publishNotReadyAddresses: true)';
}
