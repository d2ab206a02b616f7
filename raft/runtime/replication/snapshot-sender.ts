import { HeldReader } from '../../../internal/held-reader.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { encodeConfiguration, encodePeers } from '../../configuration-codec.ts';
import type { EffectOf } from '../../core/effect.ts';
import type { RPCOutcome } from '../../core/input.ts';
import { termOf } from '../../core/node-state.ts';
import type { Progress } from '../../core/state-parts.ts';
import { asError, DAMAGE_ADVICE, isDamage } from '../../errors.ts';
import { InstallSnapshotRequest, type InstallSnapshotResponse } from '../../ports/messages.ts';
import { newestSnapshot, type OpenSnapshot, type SnapshotMeta } from '../../ports/snapshot.ts';
import type { NodeContext } from '../context.ts';
import type { FullSnapshots } from '../durable/full-snapshots.ts';
import { isCurrent } from './peer-sender.ts';

/** Election timeouts without an answer, after which a follower gets no full snapshot. */
const SILENT_TIMEOUTS = 3;

/** Sends snapshots to followers that need deleted entries (§7). Go: `sendLatestSnapshot`. */
export class SnapshotSender {
  readonly #context: NodeContext;
  readonly #full: FullSnapshots | null;
  #sentBytes = 0;
  /** Full snapshots whose size is not known yet. */
  #counting = 0;

  /** @param full set if the snapshot store has only checkpoints */
  constructor(context: NodeContext, full: FullSnapshots | null = null) {
    this.#context = context;
    this.#full = full;
  }

  /** Size of the last snapshot sent; 0 before the first, and infinite while one is counted. */
  get sentBytes(): number {
    return this.#counting > 0 ? Number.POSITIVE_INFINITY : this.#sentBytes;
  }

  /** Sends the snapshot. The reply or the error becomes an input of the peer's lane. */
  async send(effect: EffectOf<'sendSnapshot'>): Promise<void> {
    const { peer, epoch, round } = effect;
    const { node, clock } = this.#context;
    const sentAtMs = clock.monotonicMs();
    let index = 0;
    const answered = (outcome: RPCOutcome<InstallSnapshotResponse>): void =>
      this.#context.stepPeer({
        kind: 'snapshotReply',
        peer,
        epoch,
        index,
        round,
        sentAtMs,
        outcome,
      });
    let reader: HeldReader | null = null;
    try {
      const opened = await (this.#full ? this.#make(this.#full, effect) : this.#open(effect));
      reader = new HeldReader(opened.reader);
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
      answered({ reply: await this.#install(peer, meta, request, reader) });
    } catch (error) {
      answered({ error: asError(error) });
    } finally {
      void reader?.release();
    }
  }

  /** Counting reads the whole database, so it is done only while the follower answers. */
  async #make(full: FullSnapshots, effect: EffectOf<'sendSnapshot'>): Promise<OpenSnapshot> {
    const { node, clock } = this.#context;
    const { peer } = effect;
    const isWanted = (): boolean =>
      isCurrent(this.#context, effect) &&
      clock.monotonicMs() - peer.lastContactMs <= SILENT_TIMEOUTS * node.config.electionTimeoutMs;
    this.#counting += 1;
    try {
      const opened = await full.open({ isWanted });
      this.#sentBytes = opened.meta.size;
      return opened;
    } finally {
      this.#counting -= 1;
    }
  }

  /**
   * The id of the snapshot that the core has named. If the store has dropped that for a later one,
   * the later one, provided that the core has its last entry. The newest in the store may be a
   * user's restore that can still fail, or one that the start could not read.
   */
  async #find(named: EffectOf<'sendSnapshot'>): Promise<string> {
    const { parts, node } = this.#context;
    // The list leaves out a snapshot with damaged metadata, which `#open` must report.
    const all = [...(await parts.snaps.list()), await newestSnapshot(parts.snaps)];
    const stored = all.filter((snapshot) => snapshot !== null);
    const found =
      stored.find(({ index, term }) => index === named.index && term === named.term) ??
      stored.find(({ index, term }) => index > named.index && term === termOf(node, index));
    if (found === undefined) throw new RaftError('ERR_NO_SNAPSHOT', 'no snapshots found');
    return found.id;
  }

  /** Opens a snapshot. A damaged one is never sent: the node stops and names it. */
  async #open(named: EffectOf<'sendSnapshot'>): Promise<OpenSnapshot> {
    const id = await this.#find(named);
    this.#context.node.log.info({ id }, 'opening snapshot');
    try {
      return await this.#context.parts.snaps.open(id);
    } catch (error) {
      if (!isDamage(error)) throw error;
      const text = `snapshot ${id} is damaged on disk: ${error.message}; ${DAMAGE_ADVICE}`;
      const fatal = new RaftError(error.code, text, { cause: error });
      this.#context.fail(fatal);
      throw fatal;
    }
  }

  /** Sends a snapshot and logs the result with its id. */
  async #install(
    to: Progress,
    { id, size }: SnapshotMeta,
    request: InstallSnapshotRequest,
    reader: HeldReader,
  ): Promise<InstallSnapshotResponse> {
    const { parts, node, clock, telemetry } = this.#context;
    const { id: peer } = to.server;
    const address = node.addresses.of(to.server);
    node.log.info({ peer, id, size }, 'installing snapshot on');
    const startMs = clock.monotonicMs();
    try {
      const reply = await parts.trans.installSnapshot(peer, address, request, reader);
      telemetry.took('raft.replication.installSnapshot', startMs, peer);
      if (!reply.success && reply.term <= request.term) {
        node.log.warn({ peer, id }, 'installSnapshot rejected to');
      }
      return reply;
    } catch (error) {
      node.log.error({ peer, id, error: asError(error) }, 'failed to install snapshot');
      throw error;
    }
  }
}
