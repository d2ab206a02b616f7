import { crc32 } from '../../../internal/checksum/crc32.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { timeSliced } from '../../../internal/time/time-slicer.ts';
import { encodePeers } from '../../configuration-codec.ts';
import type { FullSnapshotOptions } from '../../durable/open-state.ts';
import { asError } from '../../errors.ts';
import { type OpenSnapshot, SnapshotVersionMax, snapshotName } from '../../ports/snapshot.ts';
import type { FsmLoop } from '../fsm/fsm-loop.ts';
import type { NodeContext } from '../shared/context.ts';
import type { DurableState } from './durable-state.ts';
import { findConfigurationAt } from './snapshot-configuration.ts';
import { type SnapshotStream, STREAM_CHUNK_BYTES } from './snapshot-stream.ts';

/** A snapshot left unread for this long is released, because it pins more space with each write. */
export const IDLE_TIMEOUT_MS = 30_000;

type Chunks = AsyncIterable<Uint8Array>;

/** The running length and checksum of a byte stream. */
class StreamDigest {
  size = 0;
  checksum = 0;

  add(chunk: Uint8Array): void {
    this.size += chunk.length;
    this.checksum = crc32(chunk, 0, chunk.length, this.checksum);
  }
}

/** Streams full snapshots of a durable FSM to followers and backups, without storing them. */
export class FullSnapshots {
  readonly #context: NodeContext;
  readonly #fsm: FsmLoop;
  readonly #durable: DurableState;

  constructor(context: NodeContext, fsm: FsmLoop, durable: DurableState) {
    this.#context = context;
    this.#fsm = fsm;
    this.#durable = durable;
  }

  /**
   * Opens a snapshot of the current state. The protocol sends the size first, so this takes two
   * snapshots at the same index: one to measure before resolving, and one to stream. If the
   * databases report an upper bound on their size, the measured snapshot omits their contents.
   */
  async open(options: FullSnapshotOptions = {}): Promise<OpenSnapshot> {
    const { convert = (chunks) => chunks, isWanted = () => true } = options;
    const { node, clock } = this.#context;
    const streams: SnapshotStream[] = [];
    const take = async (isOutline: boolean): Promise<SnapshotStream> => {
      const stream = await this.#durable.snapshot(isOutline);
      streams.push(stream);
      return stream;
    };
    const chunksOf = (stream: SnapshotStream): Chunks =>
      timeSliced(convert(stream.chunks()), clock);
    const throwIfUnwanted = (): void => {
      if (!isWanted()) throw new RaftError('ERR_SNAPSHOT', 'the follower is not responding');
    };
    try {
      throwIfUnwanted();
      const { index, term, snapshot } = await this.#fsm.capture(async () => {
        const { maxBytes } = this.#durable;
        return { maxBytes, counted: await take(maxBytes !== null), read: await take(false) };
      });
      const { clusterID, ...members } = await findConfigurationAt(this.#context, index);
      node.logger.info({ index }, 'measuring full snapshot size');
      const digest = new StreamDigest();
      for await (const chunk of chunksOf(snapshot.counted)) {
        throwIfUnwanted();
        digest.add(chunk);
      }
      await release(snapshot.counted, this.#context);
      const meta = {
        version: SnapshotVersionMax,
        id: snapshotName(term, index, clock.wallTime().getTime()),
        index,
        term,
        size: digest.size + (snapshot.maxBytes ?? 0),
        ...(clusterID !== '' && { clusterID }),
        configuration: members.configuration.clone(),
        configurationIndex: members.configurationIndex,
        peers: encodePeers(members.configuration, node.self),
      };
      const read = chunksOf(snapshot.read);
      const chunks = snapshot.maxBytes === null ? verified(read, digest) : padded(read, meta.size);
      return { meta, reader: autoReleasingReader(chunks, snapshot.read, this.#context) };
    } catch (error) {
      await Promise.all(streams.map((stream) => release(stream, this.#context)));
      throw error;
    }
  }
}

/** Withholds the last chunk and throws if the stream differs from the one that was measured. */
async function* verified(chunks: Chunks, counted: StreamDigest): AsyncGenerator<Uint8Array, void> {
  const digest = new StreamDigest();
  let last: Uint8Array | null = null;
  for await (const chunk of chunks) {
    digest.add(chunk);
    if (digest.size < counted.size) yield chunk;
    else if (digest.size > counted.size) break;
    else last ??= chunk;
  }
  if (digest.size !== counted.size || digest.checksum !== counted.checksum) {
    const text =
      'two snapshots of the same state differ: snapshot() of a durable state machine must ' +
      'begin a read transaction before it returns, and read in a deterministic order';
    throw new RaftError('ERR_INVALID_FSM_RESULT', text);
  }
  if (last !== null) yield last;
}

/** Pads the stream with zeros up to the announced size. */
async function* padded(chunks: Chunks, size: number): AsyncGenerator<Uint8Array, void> {
  let left = size;
  for await (const chunk of chunks) {
    left -= chunk.length;
    if (left < 0) {
      const text = `the snapshot exceeds its announced size of ${size} bytes`;
      throw new RaftError('ERR_INVALID_FSM_RESULT', text);
    }
    yield chunk;
  }
  for (; left > 0; left -= STREAM_CHUNK_BYTES)
    yield new Uint8Array(Math.min(left, STREAM_CHUNK_BYTES));
}

/** Releases `stream`. Logs a failure, because the database may no longer be able to reuse space. */
async function release(
  stream: SnapshotStream,
  { node }: NodeContext,
  reason?: Error,
): Promise<void> {
  if (stream.hasEnded) return stream.end().catch(() => {}); // the first caller gets the failure
  try {
    await stream.end(reason);
  } catch (thrown) {
    node.logger.error({ error: asError(thrown) }, 'failed to release a full snapshot');
  }
}

/** Returns a reader that releases `stream` on completion, error, early exit or idle timeout. */
function autoReleasingReader(
  chunks: AsyncIterator<Uint8Array>,
  stream: SnapshotStream,
  context: NodeContext,
): Chunks {
  const { clock, node } = context;
  const end = (reason?: Error): Promise<void> => release(stream, context, reason);
  const expire = (): void => {
    const text = `the snapshot was released because it was not read for ${IDLE_TIMEOUT_MS} ms`;
    node.logger.warn({ ms: IDLE_TIMEOUT_MS }, 'releasing idle full snapshot');
    void end(new RaftError('ERR_SNAPSHOT', text));
  };
  const startTimer = () => (stream.hasEnded ? null : clock.setTimer(IDLE_TIMEOUT_MS, expire));
  let idle = startTimer();
  stream.whenEnded(() => idle?.cancel());
  const iterator: AsyncIterator<Uint8Array> = {
    async next() {
      idle?.cancel();
      const next = await chunks.next().catch(async (error: unknown) => {
        await end();
        throw error;
      });
      if (next.done === true) await end();
      idle = startTimer();
      return next;
    },
    async return() {
      await end();
      return { done: true, value: undefined };
    },
  };
  return { [Symbol.asyncIterator]: () => iterator };
}
