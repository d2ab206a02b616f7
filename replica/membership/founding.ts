import type { ServerAddress, ServerID } from '../../raft/configuration.ts';

/** What a replica says of itself. */
export interface Introduction {
  readonly id: ServerID;
  /** A random name of its process. */
  readonly process: string;
  /** The peers that it was started with, as one text. */
  readonly peers: string;
  /** It has data of a cluster. */
  readonly hasData: boolean;
  /** The ID of its cluster; '' while that has none. */
  readonly clusterID: string;
  /** How many members vote, as far as it knows. */
  readonly voters: number;
  /** The leader's address; '' if it knows none. */
  readonly leader: ServerAddress;
  /** It saw the process that asks when the cluster was founded: that one was empty then, too. */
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
  /** Start without data, and wait for those of the leader. */
  | { readonly kind: 'start' }
  /** The cluster is older than this disk: its leader must remove this server before it may vote. */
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
   * Decides by what the other peers have answered. A cluster is founded only when all of them are
   * there and none has data: if some have lost their disks, the others still have what was written.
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
    if (known.some(({ hasData }) => hasData)) return this.#joinExisting(known);
    const problem = this.#problemWith(answers);
    if (problem !== null) {
      this.#emptyProcesses = null;
      return { kind: 'wait', reason: problem };
    }
    // Answers are of different moments. The same processes twice were all empty in between.
    const processes = JSON.stringify(known.map(({ process }) => process));
    const isConfirmed = processes === this.#emptyProcesses || known.length === 0;
    this.#emptyProcesses = processes;
    if (!isConfirmed) return { kind: 'wait', reason: '' };
    const [first] = [...this.#peers.keys()].sort();
    return first === this.#self.id ? { kind: 'found' } : { kind: 'start' };
  }

  /** Some have data: there is a cluster. */
  #joinExisting(known: readonly Introduction[]): FoundingStep {
    const isFounder = known.some(({ knowsYou }) => knowsYou);
    // Nothing was committed before the first leader gave the cluster its ID. A server that does not
    // answer may know more.
    const isComplete = known.length === this.#peers.size - 1;
    const isNew = isComplete && known.every(({ clusterID }) => clusterID === '');
    const unread = known.find(({ hasData, voters }) => hasData && voters === 0);
    if (isNew && !isFounder && unread !== undefined) {
      return { kind: 'wait', reason: `${unread.id} has not read its data yet` };
    }
    // Of two voters the other one has everything that was committed.
    const isPair = this.#peers.size === 2 && known.some(({ voters }) => voters === 2);
    return { kind: isFounder || isNew || isPair ? 'start' : 'replace' };
  }

  #problemWith(answers: ReadonlyMap<ServerID, IdentityAnswer>): string | null {
    for (const [id, address] of this.#peers) {
      if (id === this.#self.id) continue;
      const answer = answers.get(id);
      if (answer === undefined) return `${id} at ${address} has not answered`;
      if (answer instanceof Error) return `${id} does not answer: ${answer.message}${hint(answer)}`;
      if (answer.peers !== this.#self.peers) {
        return `${id} was started with other peers: ${answer.peers}, here ${this.#self.peers}`;
      }
    }
    return null;
  }
}

/** Replicas wait for each other before they are ready, so their names must resolve before, too. */
function hint({ message }: Error): string {
  if (!/ENOTFOUND|EAI_AGAIN/.test(message)) return '';
  return ' (in Kubernetes, the service needs publishNotReadyAddresses: true)';
}
