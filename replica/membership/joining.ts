import type { Logger } from '../../internal/log/logger.ts';
import { RaftError, type RaftErrorCode } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { type ServerAddress, type ServerID, votersOf } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import type { StableStore } from '../../raft/ports/stable.ts';
import type { Raft } from '../../raft/raft.ts';
import type { VersionList } from '../commands/version-list.ts';
import { repeat } from '../repeat.ts';
import { DiscoveredFounding, type Discovery } from './discovered-founding.ts';
import { Founding, type FoundingStep, type IdentityAnswer, type Introduction } from './founding.ts';
import type { Applicant } from './leader-duties.ts';

/** Time between two rounds of questions to the other replicas. */
const ROUND_MS = 250;
/** How often a member looks whether it still has a leader. */
const LOOK_MS = 1000;

/** Who asks for an {@link Introduction}. */
export interface Asker {
  /** The random name of its process. */
  readonly process: string;
}

/** The leader refuses the code of this replica, and would do so at every attempt. */
const TOO_OLD = new Set<RaftErrorCode>(['ERR_MACHINE_VERSION', 'ERR_UNKNOWN_MACHINE']);

/** What a {@link Joining} needs. */
export interface JoiningOptions {
  readonly id: ServerID;
  /** False if it must count for no majority. */
  readonly isVoter: boolean;
  /** All replicas, with this one. */
  readonly peers: ReadonlyMap<ServerID, ServerAddress>;
  /** Replicas whose cluster this one joins; `null` if it may found one. */
  readonly join: readonly ServerAddress[] | null;
  /** How this replica finds the others, if `peers` has only this one; or `null`. */
  readonly discovery: Discovery | null;
  readonly stable: StableStore;
  /** The random name of this process. */
  readonly process: string;
  /** There is data of a cluster on the disk. */
  readonly hasData: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborted when this replica closes. */
  readonly closing: AbortSignal;
  /** The node, `null` until it has started. */
  readonly raft: () => Raft | null;
  /** Starts the node, and founds a cluster of these replicas before, unless `null`. */
  readonly start: (founders: ReadonlyMap<ServerID, ServerAddress> | null) => Promise<void>;
  /** Asks the replica at an address who it is. */
  readonly identify: (address: ServerAddress) => Promise<Introduction>;
  /** Asks the leader at an address to make this replica a member. */
  readonly apply: (leader: ServerAddress, applicant: Applicant) => Promise<void>;
  /** The state machines of this replica, with the versions of its code. */
  readonly code: VersionList;
}

/** Brings a replica into its cluster: founds it, joins it, or comes back after a lost disk. */
export class Joining {
  readonly #options: JoiningOptions;
  readonly #address: ServerAddress;
  readonly #peersText: string;
  /** `null` if this replica has a list of peers, or never founds a cluster. */
  readonly #discovered: DiscoveredFounding | null;
  /** The last member that has asked this replica to join. */
  #inviter: ServerAddress | null = null;
  /** Processes that were empty when the cluster was founded. */
  #founders: ReadonlySet<string> = new Set();
  #waitsFor: string | null = null;

  constructor(options: JoiningOptions) {
    this.#options = options;
    this.#address = options.peers.get(options.id) ?? '';
    const sorted = [...options.peers].sort(([a], [b]) => (a < b ? -1 : 1));
    this.#peersText = sorted.map(([id, address]) => `${id}=${address}`).join(' ');
    const { discovery, stable } = options;
    const introduce = (): Introduction => this.introduce({ process: '' });
    this.#discovered =
      discovery !== null && this.#founds
        ? new DiscoveredFounding({ address: this.#address, discovery, stable, introduce })
        : null;
  }

  /** True if it founds a cluster when it is empty, and so are the others. */
  get #founds(): boolean {
    const { join, discovery } = this.#options;
    return join === null && (discovery === null || discovery.expect > 0);
  }

  /** Why this replica has not started yet; `null` when it has. */
  get waitsFor(): string | null {
    return this.#waitsFor;
  }

  /**
   * Adds an address at which to look for a cluster. Throws if this replica waits to found one: if
   * it joined another cluster, its fellow founders would wait for it for ever.
   */
  invite(address: ServerAddress): void {
    const { hasData, id } = this.#options;
    if (this.#founds && !hasData && this.#options.raft() === null) {
      const text = `${id} waits to found a cluster: start it with join to make it a member of one`;
      throw new RaftError('ERR_INVALID_CONFIG', text);
    }
    this.#inviter = address;
  }

  /** What this replica says of itself. */
  introduce(asker: Asker): Introduction {
    const raft = this.#options.raft();
    const configuration = raft?.getConfiguration().configuration();
    const clusterID = raft?.clusterID() ?? '';
    const hasStarted = raft !== null && (raft.lastIndex() > 0 || raft.currentTerm() > 0);
    return {
      id: this.#options.id,
      process: this.#options.process,
      peers: this.#discovered?.text ?? this.#peersText,
      hasData: this.#options.hasData || hasStarted,
      clusterID,
      voters: configuration === undefined ? 0 : votersOf(configuration).length,
      leader: raft?.leader() ?? '',
      knowsYou: this.#founders.has(asker.process),
    };
  }

  /** Starts the node as soon as that is safe, and makes it a member. */
  async enter(): Promise<void> {
    if (this.#options.hasData) await this.#options.start(null);
    else await this.#enterEmpty();
    this.#waitsFor = null;
    await this.#untilAdmitted(true);
    this.#waitsFor = null;
  }

  /**
   * Joins again after the leader has removed this replica for being unreachable. The leader sends
   * nothing to a removed server, so this replica only sees that it has no leader. Each time that
   * happens, it asks to be admitted.
   *
   * @param isEnough true when no more watching is needed; it also ends when this replica closes
   */
  async rejoin(isEnough: () => boolean): Promise<void> {
    for (;;) {
      await this.#repeat(async () => {
        if (!isEnough() && this.#options.raft()?.leader() !== '') throw this.#waits('');
      }, LOOK_MS);
      if (isEnough()) return;
      await this.#untilAdmitted(true);
      this.#waitsFor = null;
    }
  }

  async #enterEmpty(): Promise<void> {
    const { join, discovery, peers } = this.#options;
    const discovered = this.#discovered;
    if (discovered === null && (join !== null || discovery !== null)) {
      await this.#untilAdmitted(false);
      return this.#take({ kind: 'replace' }, peers);
    }
    if (discovered !== null) await discovered.load();
    const founding = new Founding(this.introduce({ process: '' }), peers);
    const step = await this.#repeat(async () => {
      const others = discovery?.others() ?? peers;
      const answers = await this.#meetAll(others);
      const next =
        discovered === null ? founding.step(answers) : await discovered.step(others, answers);
      if (next.kind === 'wait') throw this.#waits(next.reason);
      // Only one attempt: if it fails, the next round asks all peers again. They may have lost
      // their data meanwhile, and then no leader will come, and a cluster must be founded.
      const refusal = next.kind === 'replace' ? await this.#askLeader(false) : null;
      this.#founders = emptyProcesses(answers);
      return refusal ?? next;
    });
    if (step instanceof RaftError) throw step;
    await this.#take(step, discovered?.peers ?? peers);
  }

  async #take(
    step: Exclude<FoundingStep, { kind: 'wait' }>,
    founders: ReadonlyMap<ServerID, ServerAddress>,
  ): Promise<void> {
    const { logger } = this.#options;
    const isFounder = step.kind === 'found';
    if (isFounder) {
      logger.info({ replicas: [...founders.keys()] }, 'all replicas are there and empty: founding');
    } else if (step.kind === 'replace') {
      logger.warn({}, 'no data here, but there is a cluster: joining it as a new member');
    }
    await this.#options.start(isFounder ? founders : null);
  }

  /** Asks the leader to add this replica or, before the node runs, to remove its former self. */
  async #untilAdmitted(isRunning: boolean): Promise<void> {
    const conflict = await this.#repeat(() => this.#askLeader(isRunning));
    if (conflict !== null) throw conflict;
  }

  /** Asks the leader once. Returns the error for which this replica must stop, or `null`. */
  async #askLeader(isRunning: boolean): Promise<RaftError | null> {
    const { id, process, isVoter, code } = this.#options;
    const leader = await this.#findLeader();
    try {
      await this.#options.apply(leader, {
        id,
        address: this.#address,
        isRunning,
        isVoter,
        process,
        code,
      });
      return null;
    } catch (error) {
      // While this replica was away, another process joined with the same id. If this one went on
      // with its old data, two processes would vote under one id.
      if (isRunning && error instanceof RaftError && error.code === 'ERR_ID_IN_USE') return error;
      if (error instanceof RaftError && TOO_OLD.has(error.code)) return error;
      throw this.#waits(`the leader has not admitted it: ${asError(error).message}`);
    }
  }

  /** All addresses, except its own, at which this replica may find a member. */
  #contacts(): ReadonlySet<ServerAddress> {
    const { join, peers, discovery } = this.#options;
    const members = this.#options.raft()?.getConfiguration().configuration().servers ?? [];
    const addresses = new Set([...(join ?? []), ...peers.values()]);
    if (this.#inviter !== null) addresses.add(this.#inviter);
    for (const { address } of members) addresses.add(address);
    for (const address of discovery?.others().values() ?? []) addresses.add(address);
    addresses.delete(this.#address);
    return addresses;
  }

  async #findLeader(): Promise<ServerAddress> {
    const raft = this.#options.raft();
    const known = raft?.leader() ?? '';
    if (known !== '') return known;
    const addresses = this.#contacts();
    if (addresses.size === 0 && this.#options.discovery === null && raft === null) {
      throw this.#waits(`it knows no other replica: call join('${this.#address}') on a member`);
    }
    const answers = await Promise.all([...addresses].map((address) => this.#identify(address)));
    const leaders = new Map<string, ServerAddress>();
    const own = raft?.clusterID() ?? '';
    for (const answer of answers) {
      if (answer instanceof Error || answer.leader === '') continue;
      // After a member has moved, a server of another cluster may have got its address.
      if (own !== '' && answer.clusterID !== own) continue;
      if (!leaders.has(answer.clusterID)) leaders.set(answer.clusterID, answer.leader);
    }
    // Members of a new cluster learn its ID one after the other. An answer without an ID is
    // therefore no sign of a second cluster.
    if (leaders.size > 1) leaders.delete('');
    const [leader, other] = leaders.values();
    if (other !== undefined) {
      throw this.#waits(`there are two clusters, led by ${leader} and ${other}: stop one of them`);
    }
    if (leader !== undefined) return leader;
    const silent = answers.find((answer) => answer instanceof Error);
    const why = silent === undefined ? '' : ` (${silent.message})`;
    throw this.#waits(`there is no leader: a majority of the replicas must run${why}`);
  }

  async #meetAll(
    peers: ReadonlyMap<ServerID, ServerAddress>,
  ): Promise<ReadonlyMap<ServerID, IdentityAnswer>> {
    const others = [...peers].filter(([id]) => id !== this.#options.id);
    const answers = others.map(async ([id, address]): Promise<[ServerID, IdentityAnswer]> => {
      return [id, await this.#identify(address)];
    });
    return new Map(await Promise.all(answers));
  }

  #identify(address: ServerAddress): Promise<IdentityAnswer> {
    return this.#options.identify(address).catch(asError);
  }

  /** Repeats until success, for as long as this replica is open. */
  #repeat<T>(attempt: () => Promise<T>, everyMs = ROUND_MS): Promise<T> {
    const { clock, closing } = this.#options;
    const failure = 'this replica did not become a member';
    return repeat({ clock, closing, timeout: 0, everyMs, failure }, attempt);
  }

  /** The error for an attempt that has to be repeated; logged when the reason is new. */
  #waits(reason: string): RaftError {
    if (reason !== '' && reason !== this.#waitsFor) {
      this.#waitsFor = reason;
      this.#options.logger.info({ reason }, 'waiting for other replicas');
    }
    return new RaftError('ERR_NOT_STARTED', `this replica waits: ${reason}`);
  }
}

/** The processes that have answered, if none of them has data. */
function emptyProcesses(answers: ReadonlyMap<ServerID, IdentityAnswer>): ReadonlySet<string> {
  const processes = new Set<string>();
  for (const answer of answers.values()) {
    if (answer instanceof Error) continue;
    if (answer.hasData) return new Set();
    processes.add(answer.process);
  }
  return processes;
}
