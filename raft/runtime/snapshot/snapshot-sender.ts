import { onAbort } from '../../../internal/abort.ts';
import { markPrivateStream } from '../../../internal/memory/ownership.ts';
import { RaftError, type RaftErrorCode } from '../../../internal/raft-error.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import { TaskGroup } from '../../../internal/task-group.ts';
import { QUORATE } from '../../../internal/text.ts';
import { encodeConfiguration, encodePeers } from '../../configuration-codec.ts';
import type { EffectOf } from '../../core/shared/effect.ts';
import type { RPCOutcome } from '../../core/shared/input.ts';
import { hasOtherVoter, termOf } from '../../core/shared/node-state.ts';
import type { Progress } from '../../core/shared/state-parts.ts';
import {
  asError,
  CORRUPTION_ADVICE,
  ErrRaftShutdown,
  hasCode,
  isCorruptionError,
} from '../../errors.ts';
import { InstallSnapshotRequest, type InstallSnapshotResponse } from '../../ports/messages.ts';
import { newestSnapshot, type OpenSnapshot, type SnapshotMeta } from '../../ports/snapshot.ts';
import type { SnapshotEnd } from '../../ports/stable.ts';
import { isCurrent, isCurrentAndReachable } from '../replication/peer-sender.ts';
import type { NodeContext } from '../shared/context.ts';
import type { FullSnapshots } from './full-snapshots.ts';

const ONLY_VOTER_ADVICE = `this is the only voter: run "${QUORATE} snapshot" before you stop it`;

type OnRefused = (peer: Progress, sizeBytes: number) => void;

/** Sends snapshots to followers that need compacted entries (§7). Go: `sendLatestSnapshot`. */
export class SnapshotSender {
  readonly #context: NodeContext;
  readonly #onRefused: OnRefused;
  readonly #full: FullSnapshots | null;
  readonly #transfers = new TaskGroup();
  #sentBytes = 0;
  /** The number of full snapshots whose size is still being measured. */
  #measuring = 0;

  /**
   * @param full set if the snapshot store has only checkpoints
   * @param onRefused called when a running follower has not accepted a stored snapshot
   */
  constructor(
    context: NodeContext,
    full: FullSnapshots | null = null,
    onRefused: OnRefused = () => {},
  ) {
    this.#context = context;
    this.#full = full;
    this.#onRefused = onRefused;
  }

  /** Size of the last snapshot sent; 0 before the first, and Infinity while measuring one. */
  get sentBytes(): number {
    return this.#measuring > 0 ? Number.POSITIVE_INFINITY : this.#sentBytes;
  }

  /** Sends the snapshot. The reply or the error becomes an input of the peer's loop. */
  send(effect: EffectOf<'sendSnapshot'>): Promise<void> {
    return this.#transfers.add(this.#send(effect));
  }

  /** Resolves once no snapshot is open for a transfer. */
  idle(): Promise<void> {
    return this.#transfers.idle();
  }

  async #send(effect: EffectOf<'sendSnapshot'>): Promise<void> {
    const { peer, epoch, round } = effect;
    const { node, clock } = this.#context;
    const sentAtMs = clock.monotonicMs();
    let index = 0;
    const onReply = (outcome: RPCOutcome<InstallSnapshotResponse>): void =>
      this.#context.stepPeer({
        kind: 'snapshotReply',
        peer,
        epoch,
        index,
        round,
        sentAtMs,
        receivedAtMs: clock.monotonicMs(),
        outcome,
      });
    let reader: ReleasableReader | null = null;
    let hasReadFailed = false;
    try {
      const opened = await (this.#full ? this.#openFull(this.#full, effect) : this.#open(effect));
      reader = new ReleasableReader(
        withReadErrorHandler(opened.reader, (error) => {
          // ERR_SNAPSHOT is not a local fault: the follower read a full snapshot too slowly.
          hasReadFailed = !hasCode(error, 'ERR_SNAPSHOT');
        }),
      );
      const { meta } = opened;
      index = meta.index;
      this.#sentBytes = meta.size;
      if (!isCurrent(this.#context, effect)) return;
      const { self } = node;
      const request = new InstallSnapshotRequest({
        rpcHeader: self.header,
        snapshotVersion: meta.version,
        term: peer.leadership.term,
        leader: self.encodePeer(self.id, self.address),
        lastLogIndex: meta.index,
        lastLogTerm: meta.term,
        peers: encodePeers(meta.configuration, self),
        configuration: encodeConfiguration(meta.configuration),
        configurationIndex: meta.configurationIndex,
        size: meta.size,
      });
      onReply({ reply: await this.#unlessStopped(this.#install(peer, meta, request, reader)) });
    } catch (error) {
      const isReachable = isCurrentAndReachable(this.#context, effect);
      const isLocalFailure = isReachable && (reader === null || hasReadFailed);
      // A full snapshot is always new.
      const isRefusal = isReachable && !isLocalFailure && this.#full === null;
      onReply({ error: asError(error) });
      if (isLocalFailure) this.#context.stepPeer({ kind: 'readFailed', peer });
      if (isRefusal) this.#onRefused(peer, this.#sentBytes);
    } finally {
      await reader?.release();
    }
  }

  /** Stops waiting for a response when the node stops, since a transport may not abort its RPCs. */
  #unlessStopped<T>(response: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const stopListening = onAbort(this.#context.stopSignal, () => reject(ErrRaftShutdown));
      void response.then(resolve, reject).finally(stopListening);
    });
  }

  /**
   * Opens a full snapshot. Measuring its size can read the whole database, so this gives up if the
   * follower stops responding.
   */
  async #openFull(full: FullSnapshots, effect: EffectOf<'sendSnapshot'>): Promise<OpenSnapshot> {
    this.#measuring += 1;
    try {
      const opened = await full.open({
        isWanted: () => isCurrentAndReachable(this.#context, effect),
      });
      this.#sentBytes = opened.meta.size;
      return opened;
    } finally {
      this.#measuring -= 1;
    }
  }

  /**
   * Returns the ID of the snapshot that the core requested. If that was pruned, falls back to a
   * newer snapshot whose last entry the core has. The store's newest snapshot is not always safe:
   * it may be a user restore that can still fail, or one that was unreadable at startup.
   */
  async #find(requested: EffectOf<'sendSnapshot'>): Promise<string> {
    const { dependencies, node } = this.#context;
    // `list` omits a snapshot with corrupt metadata, which `#open` must report.
    const all = [...(await dependencies.snaps.list()), await newestSnapshot(dependencies.snaps)];
    const stored = all.filter((snapshot) => snapshot !== null);
    const found =
      stored.find(({ index, term }) => index === requested.index && term === requested.term) ??
      stored.find(({ index, term }) => index > requested.index && term === termOf(node, index));
    if (found === undefined) throw new RaftError('ERR_NO_SNAPSHOT', 'no snapshots found');
    return found.id;
  }

  /** Opens a snapshot. If it is corrupt or missing, the error identifies it. */
  async #open(requested: EffectOf<'sendSnapshot'>): Promise<OpenSnapshot> {
    let id: string | null = null;
    try {
      id = await this.#find(requested);
      this.#context.node.logger.info({ id }, 'opening snapshot');
      return await this.#context.dependencies.snaps.open(id);
    } catch (error) {
      if (isCorruptionError(error))
        throw this.#handleLostSnapshot(error.code, `snapshot ${id} is corrupt on disk`, error);
      if (!isNotFound(error) || (await this.#isReplaced(requested, id))) throw error;
      const text = `the snapshot up to entry ${requested.index} is missing from its store`;
      throw this.#handleLostSnapshot('ERR_SNAPSHOT_NOT_FOUND', text, asError(error));
    }
  }

  /**
   * True if the store has a snapshot other than `missing` that is at least as new as the requested
   * one. Checking after the failure is race-free, because a store adds the new snapshot before it
   * prunes the old one.
   */
  async #isReplaced(requested: SnapshotEnd, missing: string | null): Promise<boolean> {
    const newest = await newestSnapshot(this.#context.dependencies.snaps).catch(
      (error: unknown) => {
        if (isNotFound(error)) return null;
        throw error;
      },
    );
    if (newest === null || newest.id === missing) return false;
    return (newest.term - requested.term || newest.index - requested.index) >= 0;
  }

  /** Stops the node, unless it is the only voter: its FSM may have the last copy of the state. */
  #handleLostSnapshot(code: RaftErrorCode, text: string, cause: Error): RaftError {
    const mayStop = hasOtherVoter(this.#context.node);
    const advice = mayStop ? CORRUPTION_ADVICE : ONLY_VOTER_ADVICE;
    const error = new RaftError(code, `${text}: ${cause.message}; ${advice}`, { cause });
    if (mayStop) this.#context.fail(error);
    return error;
  }

  /** Sends a snapshot and logs the result with its ID. */
  async #install(
    to: Progress,
    { id, size }: SnapshotMeta,
    request: InstallSnapshotRequest,
    reader: ReleasableReader,
  ): Promise<InstallSnapshotResponse> {
    const { dependencies, node, clock, telemetry } = this.#context;
    const { id: peer } = to.server;
    const address = node.addresses.of(to.server);
    node.logger.info({ peer, id, size }, 'installing snapshot on');
    const startMs = clock.monotonicMs();
    try {
      const reply = await dependencies.trans.installSnapshot(peer, address, request, reader);
      telemetry.measureSince('raft.replication.installSnapshot', startMs, peer);
      if (!reply.success && reply.term <= request.term) {
        node.logger.warn({ peer, id }, 'installSnapshot rejected to');
      }
      return reply;
    } catch (error) {
      node.logger.error({ peer, id, error: asError(error) }, 'failed to install snapshot');
      throw error;
    }
  }
}

function isNotFound(error: unknown): boolean {
  const codes = ['ERR_NO_SNAPSHOT', 'ERR_SNAPSHOT_NOT_FOUND', 'ENOENT'] as const;
  return codes.some((code) => hasCode(error, code));
}

/** Wraps a stream to report its read errors, so that they can be told apart from network errors. */
function withReadErrorHandler(
  source: AsyncIterable<Uint8Array>,
  onError: (error: unknown) => void,
): AsyncIterable<Uint8Array> {
  const held = new ReleasableReader(source);
  const iterator: AsyncIterator<Uint8Array> = {
    async next() {
      try {
        return await held[Symbol.asyncIterator]().next();
      } catch (error) {
        onError(error);
        throw error;
      }
    },
    return: () => held.release().then(() => ({ done: true, value: undefined })),
  };
  const watched = { [Symbol.asyncIterator]: () => iterator };
  markPrivateStream(watched, held);
  return watched;
}
