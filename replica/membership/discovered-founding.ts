import { utf8ToString } from '../../internal/bytes.ts';
import type { ServerAddress, ServerID } from '../../raft/configuration.ts';
import { readBytes, type StableStore } from '../../raft/ports/stable.ts';
import { Founding, type FoundingStep, type IdentityAnswer, type Introduction } from './founding.ts';

/**
 * What gossip says about the other replicas. It may be out of date, so a replica asks the others
 * directly before it founds or joins a cluster.
 */
export interface Discovery {
  /** How many replicas found a cluster; 0 if this one may only join. */
  readonly expect: number;
  /** The others, also those that seem to have failed. */
  others(): ReadonlyMap<ServerID, ServerAddress>;
  /** Whether one of the others seems to run. */
  isAlive(id: ServerID): boolean;
  /** Whether one of the others has been a member of a cluster. */
  hasCluster(): boolean;
  /** Tells the others that this replica is a member. */
  entered(clusterID: string): void;
}

/** What a {@link DiscoveredFounding} needs. */
export interface DiscoveredFoundingOptions {
  readonly address: ServerAddress;
  readonly discovery: Discovery;
  /** Keeps the list of founders. */
  readonly stable: StableStore;
  /** What this replica says of itself. */
  readonly introduce: () => Introduction;
}

/** Begins {@link Introduction.peers} of replicas that agree on a list of founders. */
const PREFIX = 'found by gossip:';
const KEY_FOUNDERS = new TextEncoder().encode('Founders');

function waitFor(reason: string): FoundingStep {
  return { kind: 'wait', reason };
}

/** The founders that a replica names; '' for none yet, `null` if it takes no part. */
function foundersOf({ peers }: Introduction): string | null {
  return peers.startsWith(PREFIX) ? peers.slice(PREFIX.length).trimStart() : null;
}

/**
 * A {@link Founding} without a list of peers: the empty replicas first agree on a list of founders.
 * The replica with the smallest ID proposes a list. If several lists are proposed, all replicas
 * move to the one that sorts first.
 *
 * Two lists that share a member never both become a cluster, whatever gossip says:
 * 1. Only the first member of a list founds it, and only while all members hold that list.
 * 2. Another member drops the list only after the first member has dropped it.
 * 3. No replica returns to a list that it has dropped.
 *
 * A replica stores its list before it tells the others. Otherwise it could agree to one list,
 * restart, and agree to another one while the first is being founded.
 */
export class DiscoveredFounding {
  readonly #options: DiscoveredFoundingOptions;
  /** IDs in order, with spaces in between; '' for none yet. */
  #list = '';
  #peers: ReadonlyMap<ServerID, ServerAddress> = new Map();
  #founding: Founding | null = null;

  constructor(options: DiscoveredFoundingOptions) {
    this.#options = options;
  }

  /** See {@link Introduction.peers}. */
  get text(): string {
    return `${PREFIX} ${this.#list}`;
  }

  /** The founders, each with the address at which it was last asked. */
  get peers(): ReadonlyMap<ServerID, ServerAddress> {
    return this.#peers;
  }

  /** Reads the list that this replica held before it was restarted. */
  async load(): Promise<void> {
    this.#list = utf8ToString(await readBytes(this.#options.stable, KEY_FOUNDERS));
  }

  /**
   * Decides the next step from the answers of the other replicas.
   *
   * @param others the replicas that were asked, with their addresses
   */
  async step(
    others: ReadonlyMap<ServerID, ServerAddress>,
    answers: ReadonlyMap<ServerID, IdentityAnswer>,
  ): Promise<FoundingStep> {
    const self = this.#options.introduce();
    const known = introductionsOf(answers);
    const hasData = known.some((answer) => answer.hasData);
    if (!hasData) {
      if (this.#options.discovery.hasCluster()) return waitFor('no member of the cluster answers');
      const list = nextList(self, this.#options.discovery.expect, answers);
      if (list !== this.#list) {
        await this.#options.stable.set(KEY_FOUNDERS, new TextEncoder().encode(list));
        this.#list = list;
        return waitFor('');
      }
    }
    const ids = this.#list.split(' ');
    const founders = new Map([...answers].filter(([id]) => ids.includes(id)));
    const isFounder = ids.includes(self.id);
    if (hasData) {
      const isFounded = introductionsOf(founders).some((answer) => answer.hasData);
      if (!isFounder || !isFounded) return { kind: 'replace' };
    } else if (!isFounder) return waitFor(this.#whyNotFounder(known.length + 1));
    const other = introductionsOf(founders).find((answer) => answer.peers !== self.peers);
    if (!hasData && other !== undefined) {
      return waitFor(`${other.id} has not agreed yet to found a cluster of ${this.#list}`);
    }
    const step = this.#foundingAmong(ids, self, others).step(founders);
    // Until the first member has founded the cluster, it may move to another list. This replica
    // must be able to follow it then, so it starts its node only after a founder has data.
    return step.kind === 'start' && !hasData ? waitFor('') : step;
  }

  #whyNotFounder(count: number): string {
    const { expect } = this.#options.discovery;
    if (this.#list !== '') return `${this.#list} have not founded the cluster yet`;
    return count < expect ? `${count} of ${expect} replicas are there` : '';
  }

  /** The same founding as before, unless the list or an address has changed. */
  #foundingAmong(
    ids: readonly ServerID[],
    self: Introduction,
    others: ReadonlyMap<ServerID, ServerAddress>,
  ): Founding {
    const addressOf = (id: ServerID): ServerAddress =>
      id === self.id ? this.#options.address : (others.get(id) ?? 'an unknown address');
    const peers = new Map(ids.map((id) => [id, addressOf(id)]));
    const isSame =
      peers.size === this.#peers.size &&
      [...peers].every(([id, address]) => this.#peers.get(id) === address);
    if (this.#founding === null || !isSame) this.#founding = new Founding(self, peers);
    this.#peers = peers;
    return this.#founding;
  }
}

function introductionsOf(answers: ReadonlyMap<ServerID, IdentityAnswer>): Introduction[] {
  const found: Introduction[] = [];
  for (const answer of answers.values()) if (!(answer instanceof Error)) found.push(answer);
  return found;
}

/** The list that an empty replica holds after other empty ones have answered. */
function nextList(
  self: Introduction,
  expect: number,
  answers: ReadonlyMap<ServerID, IdentityAnswer>,
): string {
  const lists = new Map<ServerID, string>();
  for (const [id, answer] of answers) {
    const list = answer instanceof Error || answer.id !== id ? null : foundersOf(answer);
    if (list !== null) lists.set(id, list);
  }
  const held = foundersOf(self) ?? '';
  const [smallest] = [...lists.values()].filter((list) => list !== '').sort();
  if (held === '') {
    if (smallest !== undefined) return smallest;
    const ids = [self.id, ...lists.keys()].sort();
    return ids[0] === self.id && ids.length >= expect ? ids.slice(0, expect).join(' ') : '';
  }
  if (smallest === undefined || smallest >= held) return held;
  const ids = held.split(' ');
  const [first = ''] = ids;
  const newer = lists.get(first) ?? '';
  // The first member may have founded this list, lost its disk, and then taken another list. A
  // member that does not answer may have the data of that cluster. So this replica follows the
  // first member only after all members have answered that they are empty.
  const areEmpty = ids.every((id) => id === self.id || lists.has(id));
  const isFree = first === self.id || !ids.includes(self.id);
  return isFree || (areEmpty && newer !== '' && newer < held) ? smallest : held;
}
