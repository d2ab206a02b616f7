import type { Server, ServerAddress, ServerID, Timeout } from '../../../index.ts';
import { RaftError, type RaftErrorCode } from '../../../internal/raft-error.ts';
import { captureAsyncContext } from '../../../internal/time/async-context.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { asError, hasCode, inConfiguration, votersOf, wrapError } from '../../../raft/internal.ts';
import { isDisklessWorker } from '../../admin/diskless-workers.ts';
import { retry } from '../../forwarding/retry.ts';
import type { LocalNode } from '../local-node.ts';
import type { PeerRequests } from '../peers/peer-requests.ts';
import type { Phases } from './phases.ts';

/** The delay between attempts. */
const RETRY_INTERVAL_MS = 100;

/** How long a closing diskless worker tries to leave. If it fails, the leader evicts it later. */
const LEAVE_TIMEOUT_MS = 2000;

/** Errors that are not worth retrying. */
const PERMANENT = new Set<RaftErrorCode>([
  'ERR_INVALID_CONFIG',
  'ERR_INVALID_CONFIGURATION',
  'ERR_NO_QUORUM',
  'ERR_NOT_MEMBER',
]);

/** Errors that leave the outcome unknown: the change may still be applied. */
const OUTCOME_UNKNOWN: readonly RaftErrorCode[] = [
  'ERR_TIMEOUT',
  'ERR_ABORTED',
  'ERR_RAFT_SHUTDOWN',
];

/** Rethrows an error for the public API, wrapping definite rejections in `ERR_NOT_APPLIED`. */
export function throwMembershipError(error: unknown): never {
  if (OUTCOME_UNKNOWN.some((code) => hasCode(error, code))) throw error;
  throw wrapError('ERR_NOT_APPLIED', 'the membership change was rejected', error);
}

/** Options for {@link MembershipChanges}. */
export interface MembershipChangesOptions {
  readonly clock: Clock;
  /** Aborted when this replica closes. */
  readonly closing: AbortSignal;
  readonly phases: Pick<Phases, 'isReady' | 'waitingFor' | 'invite'>;
  readonly peerRequests: PeerRequests;
  readonly node: Readonly<LocalNode>;
}

/** Adds and removes cluster members. Works on any member, not only the leader. */
export class MembershipChanges {
  readonly #options: MembershipChangesOptions;
  readonly #detached = captureAsyncContext();

  constructor(options: MembershipChangesOptions) {
    this.#options = options;
  }

  /** See `Replica.join`. */
  async join(address: ServerAddress, timeout: Timeout): Promise<void> {
    const { phases } = this.#options;
    if (phases.isReady) {
      return this.#retry(timeout, `${address} did not join`, () => this.#invite(address));
    }
    phases.invite(address);
    await this.#retry(timeout, 'this replica did not join', async () => {
      if (!phases.isReady)
        throw new RaftError('ERR_NOT_STARTED', phases.waitingFor ?? 'it is still starting');
      // This replica may have become ready in a cluster that does not include the other one.
      const servers = this.#options.node.raft?.getConfiguration().configuration().servers ?? [];
      if (!servers.some((server) => server.address === address)) await this.#invite(address);
    });
  }

  /** See `Replica.leave`. */
  async leave(address: ServerAddress, timeout: Timeout): Promise<void> {
    const { peerRequests, node } = this.#options;
    const index = node.raft?.getConfiguration().index() ?? 0;
    const members = node.raft?.getConfiguration().configuration();
    const server = members?.servers.find((known) => known.address === address);
    if (members === undefined || server === undefined) {
      throw new RaftError('ERR_NOT_MEMBER', `no member has the address ${address}`);
    }
    if (votersOf(members).every(({ id }) => id === server.id)) {
      const text = `cannot remove ${server.id}, the last voter: close it to shut down the cluster`;
      throw new RaftError('ERR_INVALID_CONFIGURATION', text);
    }
    if (address === peerRequests.address) return this.#removeSelf(server, timeout);
    await this.#remove(server, timeout);
    await this.dismiss(server, index, timeout);
  }

  /** Removes this replica if it is a diskless worker, whose ID is never reused. Never rejects. */
  async leaveIfDiskless(id: ServerID): Promise<void> {
    const { node, peerRequests } = this.#options;
    if (!isDisklessWorker({ id }) || node.raft === null) return;
    await this.#remove({ id, address: peerRequests.address }, LEAVE_TIMEOUT_MS).catch(() => {});
  }

  /**
   * Stops another replica that was just removed. Non-voters and replicas with `discover` rejoin
   * automatically, so the replica is told to stop and then removed again, in case it rejoined in
   * between. A replica that does not respond is assumed to be down.
   *
   * @param index the index of the configuration from which it was removed
   */
  async dismiss(
    server: Pick<Server, 'id' | 'address'>,
    index: number,
    timeout: Timeout,
  ): Promise<void> {
    const wasNotified = await this.#options.peerRequests
      .tellToLeave(server, index)
      .catch(() => false);
    if (wasNotified) await this.#remove(server, timeout);
  }

  /**
   * Removing the last voter with older code raises the active version. If that replica applies its
   * own removal before the leader's response arrives, it stops as outdated, which counts as
   * success.
   */
  async #removeSelf(server: Server, timeout: Timeout): Promise<void> {
    try {
      await this.#remove(server, timeout);
    } catch (error) {
      const members = this.#options.node.raft?.getConfiguration().configuration();
      const isRemoved = members !== undefined && !inConfiguration(members, server.id);
      if (!isRemoved || !hasCode(asError(error).cause, 'ERR_MACHINE_VERSION')) throw error;
    }
  }

  #remove(server: Pick<Server, 'id' | 'address'>, timeout: Timeout): Promise<void> {
    const remove = (): Promise<void> => this.#options.peerRequests.remove(server);
    return this.#retry(timeout, `${server.id} was not removed`, remove);
  }

  /** Asks the replica at an address to join. Rejects until it is a member. */
  async #invite(address: ServerAddress): Promise<void> {
    const { peerRequests, node } = this.#options;
    const other = await peerRequests.invite(address).catch((error: unknown) => {
      if (!(error instanceof RaftError) || error.code !== 'ERR_CLUSTER_MISMATCH') throw error;
      throw new RaftError('ERR_INVALID_CONFIG', error.message, { cause: error });
    });
    const { raft } = node;
    const members = raft?.getConfiguration().configuration();
    const own = raft?.clusterID();
    // The ID alone proves nothing: a member with that ID may run at another address. The invited
    // replica has joined only when it also reports the ID of this cluster.
    const isSame = other.clusterID === own && other.suffrage !== 'none';
    if (isSame && members !== undefined && inConfiguration(members, other.id)) return;
    throw new RaftError('ERR_NOT_STARTED', `${other.id} has not joined yet`);
  }

  async #retry(timeout: Timeout, failure: string, attempt: () => Promise<void>): Promise<void> {
    const { clock, closing } = this.#options;
    const options = { clock, closing, timeout, everyMs: RETRY_INTERVAL_MS, failure };
    const rejection = await retry(options, async () => {
      try {
        await this.#detached(attempt);
        return null;
      } catch (thrown) {
        const error = asError(thrown);
        if (error instanceof RaftError && PERMANENT.has(error.code)) return error;
        throw error;
      }
    });
    if (rejection !== null) throw rejection;
  }
}
