import { RaftError, type RaftErrorCode } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { isWithin } from '../../internal/time/wait.ts';
import {
  type Server,
  type ServerAddress,
  type ServerID,
  ServerSuffrage,
  serverOf,
} from '../../raft/configuration.ts';
import { ErrNotLeader } from '../../raft/errors.ts';
import { type ApplyFuture, SettableFuture } from '../../raft/future.ts';
import type { Raft } from '../../raft/raft.ts';
import { RaftState } from '../../raft/state.ts';
import { openedFor } from '../commands/entry.ts';
import type { Rejection } from '../commands/session-runner.ts';
import type { VersionList } from '../commands/version-list.ts';
import { whyTooOld } from '../commands/version-table.ts';
import type { Introduction } from './founding.ts';
import type { VoterWatch } from './voter-watch.ts';

/** A server that wants to be a member. */
export interface Applicant {
  readonly id: ServerID;
  readonly address: ServerAddress;
  /**
   * False for a server without data that has not started its node. It asks to be removed first: as
   * a member, it may have voted and acknowledged entries that it has now lost.
   */
  readonly isRunning: boolean;
  /** False for one that must count for no majority. */
  readonly isVoter: boolean;
  /** The random name of its process. */
  readonly process: string;
  /** Its state machines, with the versions of its code. */
  readonly code: VersionList;
}

/** Commands that no leader would take, so trying again is of no use. */
const PERMANENT = new Set<RaftErrorCode>([
  'ERR_COMMAND_TOO_LARGE',
  'ERR_INVALID_COMMAND',
  'ERR_INVALID_ARGUMENT',
]);
/** Servers that are added at the same time: the leader opens connections to each of them. */
export const MAX_ADDING = 8;
/** The largest entry that opens a session: what it says stays in the state and in every snapshot. */
const MAX_OPEN_BYTES = 64 * 1024;
/** Limits in milliseconds. */
const READ_TIMEOUT_MS = 5000;
const CHANGE_TIMEOUT_MS = 10_000;

/** What a leader does for the other replicas, and for its own process. */
export class LeaderDuties {
  readonly voters: VoterWatch;
  readonly #raft: Raft;
  readonly #identify: (address: ServerAddress) => Promise<Introduction>;
  readonly #inForce: () => VersionList;
  /** Servers that are being added; a second request waits for the same. */
  readonly #adding = new Map<ServerID, Promise<void>>();

  /**
   * @param identify asks the replica at an address who it is
   * @param inForce the versions of the state machines that have had a command
   */
  constructor(
    raft: Raft,
    identify: (address: ServerAddress) => Promise<Introduction>,
    inForce: () => VersionList,
    voters: VoterWatch,
  ) {
    this.voters = voters;
    this.#inForce = inForce;
    this.#raft = raft;
    this.#identify = identify;
  }

  /** Proposes entries in this order. See `SessionRunnerOptions.propose`. */
  async propose(entries: readonly Uint8Array[]): Promise<Rejection | null> {
    for (const entry of entries) this.#checkSession(entry);
    const futures: ApplyFuture[] = [];
    for (const entry of entries) {
      const future = this.#raft.apply(entry);
      futures.push(future);
      // Raft has refused this entry at once. Sessions apply commands only in order, so the later
      // entries would be dropped; the sender sends them again.
      if (future instanceof SettableFuture && future.isSettled) break;
    }
    for (const [place, future] of futures.entries()) {
      const error = await future.error();
      if (error instanceof RaftError && PERMANENT.has(error.code)) return { place, error };
      if (error !== null) throw error;
    }
    return null;
  }

  /** The index up to which a replica must have applied the log for a linearizable read. */
  async readIndex(): Promise<number> {
    return this.#raft.readIndex(READ_TIMEOUT_MS);
  }

  /** Makes a server a member at its address, or removes one that has lost its disk. */
  async admit(applicant: Applicant): Promise<void> {
    if (this.#raft.state() !== RaftState.Leader) throw ErrNotLeader;
    const { id, address, isRunning, isVoter } = applicant;
    const known = serverOf(this.#raft.getConfiguration().configuration(), id);
    const hasVote = known?.suffrage === ServerSuffrage.Voter;
    if (isRunning && known?.address === address && hasVote === isVoter) return;
    // It would get its vote and then stop, and the majority would be one voter short.
    const tooOld = whyTooOld(id, applicant.code, this.#inForce());
    if (tooOld !== null) throw tooOld;
    if (known !== undefined) await this.#expectSilence(known, applicant);
    if (isRunning) await this.#freeAddress(applicant);
    if (isRunning && hasVote && !isVoter) await this.#raft.demoteVoter(id, 0, CHANGE_TIMEOUT_MS);
    if (isRunning) await (this.#adding.get(id) ?? this.#add(applicant));
    else if (known !== undefined) await this.#raft.removeServer(id, 0, CHANGE_TIMEOUT_MS);
    // An earlier request may have removed it by an entry that is not committed yet. If this leader
    // failed now, the server would be a voter again. The barrier waits for that commit.
    else await this.#raft.barrier(CHANGE_TIMEOUT_MS);
  }

  /**
   * Removes a member. Refuses if the member has another address by now: the caller chose it by its
   * old address, and may have meant another server.
   */
  async remove({ id, address }: Pick<Server, 'id' | 'address'>): Promise<void> {
    if (this.#raft.state() !== RaftState.Leader) throw ErrNotLeader;
    const members = this.#raft.getConfiguration();
    const known = serverOf(members.configuration(), id);
    if (known !== undefined && known.address !== address) {
      throw new RaftError('ERR_NOT_MEMBER', `${id} is at ${known.address} now, not at ${address}`);
    }
    await this.#raft.removeServer(id, members.index(), CHANGE_TIMEOUT_MS);
  }

  /**
   * Throws for an entry that opens a session for a server which is no member. The session would
   * stay until the members change, and block the commands of each state machine that it does not
   * name. A server that is about to join tries again.
   */
  #checkSession(entry: Uint8Array): void {
    const server = openedFor(entry);
    if (server === null) return;
    if (entry.length > MAX_OPEN_BYTES) {
      const text = `expected at most ${MAX_OPEN_BYTES} bytes to name the state machines`;
      throw new RaftError('ERR_COMMAND_TOO_LARGE', `${text} of a replica, got ${entry.length}`);
    }
    if (serverOf(this.#raft.getConfiguration().configuration(), server) !== undefined) return;
    throw new RaftError('ERR_NOT_MEMBER', `${server} is no member of this cluster`);
  }

  /**
   * Throws if another process with the id of the applicant answers at the address of the member.
   */
  async #expectSilence({ id, address }: Server, applicant: Applicant): Promise<void> {
    let found: Introduction;
    try {
      found = await this.#identify(address);
    } catch {
      return;
    }
    // A replica asks to be removed only while it has no data, or damaged data. Otherwise the
    // request is an old one, or somebody else has sent it in its name.
    const isApplicant =
      found.process === applicant.process &&
      (applicant.isRunning || !found.hasData || found.isDamaged);
    if (found.id !== id || isApplicant) return;
    const text = `${id} runs already at ${address}, and cannot run at ${applicant.address} too`;
    throw new RaftError('ERR_ID_IN_USE', `${text}: give each replica an id of its own`);
  }

  /**
   * Frees the address of the applicant if another member is listed with it. That member has moved
   * or died, and then the applicant got its address. Two members cannot share an address, so the
   * former one gets an address that does not resolve, until it reports its new one.
   *
   * It keeps its vote: it may have acknowledged entries that only a bare majority has, and may come
   * back with them.
   */
  async #freeAddress({ id, address, process }: Applicant): Promise<void> {
    const members = this.#raft.getConfiguration();
    const { servers } = members.configuration();
    const former = servers.find((server) => server.address === address && server.id !== id);
    if (former === undefined || (await this.#identify(address)).process !== process) return;
    const nowhere = `${encodeURIComponent(former.id)}.moved.invalid:0`;
    const how = { timeout: CHANGE_TIMEOUT_MS, unchecked: true };
    const isVoter = former.suffrage === ServerSuffrage.Voter;
    await (isVoter
      ? this.#raft.addVoter(former.id, nowhere, members.index(), how)
      : this.#raft.addNonvoter(former.id, nowhere, members.index(), how));
  }

  #add(applicant: Applicant): Promise<void> {
    if (this.#adding.size >= MAX_ADDING) {
      const text = `expected at most ${MAX_ADDING} servers that join at the same time, got more`;
      throw new RaftError('ERR_TOO_MANY_SERVERS', text);
    }
    const { id, address, isVoter } = applicant;
    const add = async (): Promise<void> => {
      if (isVoter) await this.voters.addVoter(applicant);
      else await this.#raft.addNonvoter(id, address, 0, CHANGE_TIMEOUT_MS);
    };
    const adding = add().finally(() => this.#adding.delete(id));
    this.#adding.set(id, adding);
    return adding;
  }
}

/** Lets another replica lead, so that nobody has to wait for an election; returns any error. */
export async function transferIfLeader(
  raft: Raft | null,
  clock: Clock,
  limitMs: number,
): Promise<Error | null> {
  if (raft?.state() !== RaftState.Leader) return null;
  const transfer = raft.leadershipTransfer().error();
  return (await isWithin(clock, limitMs, transfer)) ? transfer : null;
}
