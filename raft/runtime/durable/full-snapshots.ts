import { crc32 } from '../../../internal/checksum/crc32.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { encodePeers } from '../../configuration-codec.ts';
import type { FullSnapshotOptions } from '../../durable/open-state.ts';
import { asError } from '../../errors.ts';
import { type OpenSnapshot, SnapshotVersionMax, snapshotName } from '../../ports/snapshot.ts';
import type { NodeContext } from '../context.ts';
import type { FsmLoop } from '../fsm/fsm-loop.ts';
import { configurationAt } from '../fsm/snapshot-configuration.ts';
import { inSlices, PIECE_BYTES, type SnapshotStream } from '../fsm/snapshot-stream.ts';
import type { DurableState } from './durable-state.ts';

/** A snapshot that nobody reads for this long is released: it takes more space with each write. */
export const IDLE_LIMIT_MS = 30_000;

type Chunks = AsyncIterable<Uint8Array>;

/** The length and the checksum of bytes. */
class Tally {
  size = 0;
  checksum = 0;

  add(chunk: Uint8Array): void {
    this.size += chunk.length;
    this.checksum = crc32(chunk, 0, chunk.length, this.checksum);
  }
}

/** Makes snapshots of an FSM with databases, for followers and backups. None is stored. */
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
   * Opens a snapshot of the present state. The protocol sends the size first, so this takes two
   * snapshots between the same batches, and resolves when it has counted one of them. That is only
   * an outline if the databases know a limit for their size.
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
    const chunksOf = (stream: SnapshotStream): Chunks => inSlices(convert(stream.chunks()), clock);
    const expectWanted = (): void => {
      if (!isWanted()) throw new RaftError('ERR_SNAPSHOT', 'the follower does not answer');
    };
    try {
      expectWanted();
      const { index, term, snapshot } = await this.#fsm.capture(async () => {
        const { maxBytes } = this.#durable;
        return { maxBytes, counted: await take(maxBytes !== null), read: await take(false) };
      });
      const { clusterID, ...members } = await configurationAt(this.#context, index);
      node.log.info({ index }, 'counting the bytes of a full snapshot');
      const tally = new Tally();
      for await (const chunk of chunksOf(snapshot.counted)) {
        expectWanted();
        tally.add(chunk);
      }
      await release(snapshot.counted, this.#context);
      const meta = {
        version: SnapshotVersionMax,
        id: snapshotName(term, index, clock.wallTime().getTime()),
        index,
        term,
        size: tally.size + (snapshot.maxBytes ?? 0),
        ...(clusterID !== '' && { clusterID }),
        configuration: members.configuration.clone(),
        configurationIndex: members.configurationIndex,
        peers: encodePeers(members.configuration, node.self),
      };
      const read = chunksOf(snapshot.read);
      const chunks = snapshot.maxBytes === null ? verified(read, tally) : padded(read, meta.size);
      return { meta, reader: readerOf(chunks, snapshot.read, this.#context) };
    } catch (error) {
      await Promise.all(streams.map((stream) => release(stream, this.#context)));
      throw error;
    }
  }
}

/** Fails in place of the last chunk unless the bytes are those that were counted. */
async function* verified(chunks: Chunks, counted: Tally): AsyncGenerator<Uint8Array, void> {
  const tally = new Tally();
  let last: Uint8Array | null = null;
  for await (const chunk of chunks) {
    tally.add(chunk);
    if (tally.size < counted.size) yield chunk;
    else if (tally.size > counted.size) break;
    else last ??= chunk;
  }
  if (tally.size !== counted.size || tally.checksum !== counted.checksum) {
    const text =
      'expected two snapshots of the same state to have the same bytes: snapshot() of a durable ' +
      'state machine must begin a read transaction before it returns, and read in a fixed order';
    throw new RaftError('ERR_FSM_ANSWER', text);
  }
  if (last !== null) yield last;
}

/** Adds zeros up to the size that was announced. */
async function* padded(chunks: Chunks, size: number): AsyncGenerator<Uint8Array, void> {
  let left = size;
  for await (const chunk of chunks) {
    left -= chunk.length;
    if (left < 0) throw new RaftError('ERR_FSM_ANSWER', `expected at most ${size} bytes, got more`);
    yield chunk;
  }
  for (; left > 0; left -= PIECE_BYTES) yield new Uint8Array(Math.min(left, PIECE_BYTES));
}

/** Ends `stream`. A failure is logged: the database may reuse no space from then on. */
async function release(
  stream: SnapshotStream,
  { node }: NodeContext,
  reason?: Error,
): Promise<void> {
  if (stream.hasEnded) return stream.end().catch(() => {}); // the first caller gets the failure
  try {
    await stream.end(reason);
  } catch (thrown) {
    node.log.error({ error: asError(thrown) }, 'failed to release a full snapshot');
  }
}

/** Ends `stream` when its reader ends, fails, leaves or is silent. */
function readerOf(
  chunks: AsyncIterator<Uint8Array>,
  stream: SnapshotStream,
  context: NodeContext,
): Chunks {
  const { clock, node } = context;
  const end = (reason?: Error): Promise<void> => release(stream, context, reason);
  const expire = (): void => {
    const text = `the snapshot was released, as nobody has read it for ${IDLE_LIMIT_MS} ms`;
    node.log.warn({ ms: IDLE_LIMIT_MS }, 'releasing a full snapshot that nobody reads');
    void end(new RaftError('ERR_SNAPSHOT', text));
  };
  const startTimer = () => (stream.hasEnded ? null : clock.setTimer(IDLE_LIMIT_MS, expire));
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
