import type { Logger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { FIRST_ADMIN_KIND, shortened } from '../../operator/protocol/frames.ts';
import { RequestClient } from '../../operator/protocol/request-client.ts';
import { RequestServer } from '../../operator/protocol/request-server.ts';
import type { AdminServer } from '../../operator/requests/admin-server.ts';
import type { Server, ServerAddress, ServerID } from '../../raft/configuration.ts';
import type { Raft } from '../../raft/raft.ts';
import { RaftState } from '../../raft/state.ts';
import {
  isReader,
  type StreamConnection,
  type StreamLayer,
} from '../../transport/stream/stream-layer.ts';
import type { Rejection } from '../commands/session-runner.ts';
import { encodeVersions } from '../commands/version-list.ts';
import type { Introduction } from '../membership/introduction.ts';
import type { Applicant, LeaderDuties } from '../membership/leader-duties.ts';
import type { Admission } from '../membership/phase-types.ts';
import type { Tolerance, VoterReport } from '../membership/voter-watch.ts';
import type { ReplicaLimits } from '../replica-limits.ts';
import type { Greetings } from './greetings.ts';
import {
  addressOf,
  admissionOf,
  applicantOf,
  clusterIDOf,
  entriesOf,
  indexOf,
  introductionOf,
  type Removal,
  refusalOf,
  removalOf,
  reportOf,
  toleranceOf,
} from './peer-bodies.ts';
import { maxRequestBytes, RequestKind } from './replica-protocol.ts';

/** Limits for an answer, in milliseconds. */
const IDENTIFY_TIMEOUT_MS = 1000;
const READ_TIMEOUT_MS = 6000;
const PROPOSE_TIMEOUT_MS = 10_000;
const ADMIT_TIMEOUT_MS = 60_000;
/** How often a leader that takes long to answer is asked for a sign of life. */
const LIFE_INTERVAL_MS = 1000;

/** What {@link PeerRequests} need. */
export interface PeerRequestsOptions {
  readonly admin: AdminServer;
  readonly layer: StreamLayer;
  readonly greetings: Greetings;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits: ReplicaLimits;
  readonly introduce: () => Introduction;
  /** Why this replica has not started yet. */
  readonly waitsFor: () => string | null;
  /** A member at this address wants this replica to join. */
  readonly invited: (address: ServerAddress) => void;
  /** This replica was removed for good. */
  readonly removed: () => void;
}

/**
 * Sends requests to the other replicas, and answers theirs. A request for the leader goes to the
 * leader that this replica knows. A request that arrives here is never forwarded: two replicas that
 * take each other for the leader would send it back and forth.
 */
export class PeerRequests {
  readonly #options: PeerRequestsOptions;
  readonly #client: RequestClient;
  readonly #server: RequestServer;
  #duties: LeaderDuties | null = null;
  #raft: Raft | null = null;
  #clusterID = '';
  /** The request that all reads of this tick share. */
  #reading: Promise<number> | null = null;

  constructor(options: PeerRequestsOptions) {
    this.#options = options;
    this.#client = new RequestClient({
      ...options,
      greeter: options.greetings,
      introductionKind: RequestKind.Hello,
    });
    const { admin } = options;
    this.#server = new RequestServer({
      ...options,
      maxRequestBytes: (kind) =>
        kind < FIRST_ADMIN_KIND ? maxRequestBytes(kind) : admin.maxRequestBytes(kind),
      handle: (kind, body, stream) =>
        kind < FIRST_ADMIN_KIND
          ? this.#handle(kind, body, stream)
          : admin.handle(kind, body, stream),
    });
  }

  /** Where the others reach this replica. */
  get address(): ServerAddress {
    return this.#options.layer.addr();
  }

  /** What this replica does when it leads; `null` while its node has not started. */
  get duties(): LeaderDuties | null {
    return this.#duties;
  }

  /** Uses the node, which has started. */
  use(duties: LeaderDuties, raft: Raft): void {
    this.#duties = duties;
    this.#raft = raft;
    this.#options.greetings.use(() => this.#ownCluster());
  }

  /** Asks the replica at an address who it is. Rejects if it is not `id`, unless that is ''. */
  async identify(address: ServerAddress, id: ServerID = ''): Promise<Introduction> {
    return introductionOf(await this.#ask({ id, address }, RequestKind.Hello, null));
  }

  /** Asks the replica at an address for its report, and tells it how many voters may fail. */
  async reportOf(id: ServerID, address: ServerAddress, tolerance: Tolerance): Promise<VoterReport> {
    const body = { clusterID: this.#ownCluster(), ...tolerance };
    return reportOf(await this.#ask({ id, address }, RequestKind.Stats, body));
  }

  /** See `VoterWatch.confirmSeat`. */
  async confirmSeat(id: ServerID): Promise<Tolerance> {
    const leader = this.#leader();
    const duties = this.#dutiesAt(leader);
    if (duties !== null) return await duties.voters.confirmSeat(id);
    const body: Removal = { clusterID: this.#ownCluster(), id, address: this.address };
    return toleranceOf(await this.#askLeader(leader, RequestKind.Seat, body, PROPOSE_TIMEOUT_MS));
  }

  /** See `LeaderDuties.admit`. */
  async requestAdmission(leader: ServerAddress, applicant: Applicant): Promise<Admission> {
    const body = { ...applicant, code: encodeVersions(applicant.code) };
    return admissionOf(await this.#askLeader(leader, RequestKind.Admit, body, ADMIT_TIMEOUT_MS));
  }

  /** See `LeaderDuties.add`. */
  async requestJoin(leader: ServerAddress, applicant: Applicant): Promise<void> {
    const duties = this.#dutiesAt(leader);
    if (duties !== null) return await duties.add(applicant);
    const body = { ...applicant, code: encodeVersions(applicant.code) };
    await this.#askLeader(leader, RequestKind.Join, body, ADMIT_TIMEOUT_MS);
  }

  /** Asks the replica at an address to join this cluster, and who it is. */
  async invite(address: ServerAddress): Promise<Introduction> {
    return introductionOf(await this.#ask({ id: '', address }, RequestKind.Invite, this.address));
  }

  /** Tells a replica that it was removed for good. */
  async tellToLeave({ id, address }: Pick<Server, 'id' | 'address'>): Promise<boolean> {
    const removal: Removal = { clusterID: this.#ownCluster(), id, address };
    await this.#ask({ id, address }, RequestKind.Leave, removal);
    return true;
  }

  /** Asks the leader to remove a member. */
  async remove({ id, address }: Pick<Server, 'id' | 'address'>): Promise<void> {
    const leader = this.#leader();
    const duties = this.#dutiesAt(leader);
    const removal: Removal = { clusterID: this.#ownCluster(), id, address };
    if (duties !== null) await duties.remove(removal);
    else await this.#askLeader(leader, RequestKind.Remove, removal, PROPOSE_TIMEOUT_MS);
  }

  /** Asks the leader to propose entries. See `SessionRunnerOptions.propose`. */
  async propose(entries: readonly Uint8Array[]): Promise<Rejection | null> {
    const leader = this.#leader();
    const duties = this.#dutiesAt(leader);
    if (duties !== null) return duties.propose(entries);
    const body = [this.#ownCluster(), ...entries];
    const id = this.#idOfLeaderAt(leader);
    const answer = this.#client.call(leader, RequestKind.Propose, body, PROPOSE_TIMEOUT_MS, id);
    const refusal = refusalOf(await answer);
    if (refusal === null) return null;
    const error = new RaftError('ERR_INVALID_COMMAND', shortened(refusal.message));
    return { place: refusal.place, error };
  }

  /** The index at which a linearizable read may take place; all calls of a tick share a request. */
  readIndex(): Promise<number> {
    this.#reading ??= Promise.resolve().then(() => {
      this.#reading = null;
      return this.#askReadIndex();
    });
    return this.#reading;
  }

  /** Closes all connections. */
  async close(): Promise<void> {
    await Promise.all([this.#server.close(), this.#options.admin.close()]);
    await this.#client.close();
  }

  /** Sends a request that is answered at once. */
  #ask(to: Pick<Server, 'id' | 'address'>, kind: RequestKind, body: unknown): Promise<unknown> {
    return this.#client.call(to.address, kind, body, IDENTIFY_TIMEOUT_MS, to.id);
  }

  /**
   * Sends a request that may take long, and checks every second that the leader is alive.
   *
   * If the machine of the leader loses power after the request has arrived, nothing closes the
   * connection, and the request would wait for its whole timeout. The check uses the same
   * connection with a short timeout. When it gets no answer, the client closes the connection,
   * which fails the request, too.
   */
  async #askLeader(
    leader: ServerAddress,
    kind: RequestKind,
    body: unknown,
    timeoutMs: number,
  ): Promise<unknown> {
    const id = this.#idOfLeaderAt(leader);
    let isAnswered = false;
    const ask = (): void => void this.identify(leader, id).then(wait, wait);
    const wait = (): void => {
      if (!isAnswered) timer = this.#options.clock.setTimer(LIFE_INTERVAL_MS, ask);
    };
    let timer = this.#options.clock.setTimer(LIFE_INTERVAL_MS, ask);
    try {
      return await this.#client.call(leader, kind, body, timeoutMs, id);
    } finally {
      isAnswered = true;
      timer.cancel();
    }
  }

  async #askReadIndex(): Promise<number> {
    const leader = this.#leader();
    const duties = this.#dutiesAt(leader);
    if (duties !== null) return duties.readIndex();
    const cluster = this.#ownCluster();
    return indexOf(await this.#askLeader(leader, RequestKind.ReadIndex, cluster, READ_TIMEOUT_MS));
  }

  /** Where the leader is. */
  #leader(): ServerAddress {
    const leader = this.#raft?.leader() ?? '';
    if (leader !== '') return leader;
    const reason =
      this.#options.waitsFor() ?? 'there is no leader: a majority of the replicas must run';
    throw new RaftError('ERR_NO_LEADER', reason);
  }

  /** Who must answer at the address of a leader; '' if only other replicas have named it. */
  #idOfLeaderAt(address: ServerAddress): ServerID {
    const leader = this.#raft?.leaderWithID();
    return leader?.address === address ? leader.id : '';
  }

  /** The duties of this process, if it leads; `null` when somebody else must be asked. */
  #dutiesAt(leader: ServerAddress): LeaderDuties | null {
    const isHere = leader === this.address || this.#raft?.state() === RaftState.Leader;
    return isHere ? this.#duties : null;
  }

  async #handle(kind: number, body: unknown, stream: StreamConnection): Promise<unknown> {
    if (isReader(stream)) {
      throw new RaftError('ERR_NOT_ALLOWED', "a reader's certificate shows only the status");
    }
    if (kind === RequestKind.Greet) return this.#options.greetings.answer(body);
    if (kind === RequestKind.Hello) return this.#options.introduce();
    if (kind === RequestKind.Invite) {
      this.#options.invited(addressOf(body));
      return this.#options.introduce();
    }
    if (kind === RequestKind.Leave) return this.#leave(removalOf(body));
    const duties = this.#duties;
    const raft = this.#raft;
    if (duties === null || raft === null) {
      throw new RaftError('ERR_NOT_STARTED', 'this replica has not started');
    }
    if (kind === RequestKind.Stats || kind === RequestKind.Seat) {
      this.#checkCluster(Object(body).clusterID);
      if (kind === RequestKind.Seat) return duties.voters.confirmSeat(removalOf(body).id);
      duties.voters.learn(toleranceOf(body));
      return duties.voters.report();
    }
    if (kind === RequestKind.Join || kind === RequestKind.Admit) {
      const applicant = applicantOf(body);
      this.#checkCluster(applicant.clusterID);
      return kind === RequestKind.Join ? duties.add(applicant) : duties.admit(applicant);
    }
    if (kind === RequestKind.Remove) {
      const removal = removalOf(body);
      this.#checkCluster(removal.clusterID);
      return duties.remove(removal);
    }
    if (kind === RequestKind.ReadIndex) {
      this.#checkCluster(body);
      return duties.readIndex();
    }
    if (kind !== RequestKind.Propose) {
      throw new RaftError('ERR_MALFORMED_MESSAGE', `expected a known request, got ${kind}`);
    }
    const [cluster, ...entries] = Array.isArray(body) ? body : [];
    this.#checkCluster(cluster);
    const refusal = await duties.propose(entriesOf(entries));
    return refusal && { place: refusal.place, message: shortened(refusal.error.message) };
  }

  /** Stops this replica. Refuses a request for another server, which had this address before. */
  #leave({ clusterID, id }: Removal): void {
    this.#checkCluster(clusterID);
    const own = this.#options.introduce().id;
    if (id === own) return this.#options.removed();
    throw new RaftError('ERR_NOT_MEMBER', `expected a request for ${own}, got one for ${id}`);
  }

  /** The ID of this cluster, which never changes; '' until the node has started. */
  #ownCluster(): string {
    this.#clusterID ||= this.#raft?.clusterID() ?? '';
    return this.#clusterID;
  }

  /**
   * Throws for a request from another cluster. Its leader had this address, then moved, and its
   * followers still send here. With the read index of this cluster, they would miss their own
   * newest writes.
   */
  #checkCluster(body: unknown): void {
    const cluster = clusterIDOf(body);
    const own = this.#ownCluster();
    if (cluster === own) return;
    const text = `expected a request of cluster ${own}, got one of cluster ${cluster}`;
    throw new RaftError('ERR_OTHER_CLUSTER', text);
  }
}
