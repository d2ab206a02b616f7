import {
  type ClosableReader,
  decodeConfiguration,
  encodeConfiguration,
  type OpenSnapshot,
  type Raft,
  type SnapshotStore,
  SnapshotVersionMax,
} from '../../../index.ts';
import { unknownVersion } from '../../../internal/checks.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { ClosingReader, ReleasableReader } from '../../../internal/releasable-reader.ts';
import { isBytes } from '../../../internal/type-guards.ts';
import { asError, openState } from '../../../raft/internal.ts';
import { ReceiveBuffer } from '../../../transport/portable.ts';

/** The subset of a web `ReadableStream` needed to read a snapshot. */
interface WebStream {
  /** Acquires a reader. */
  getReader(): {
    /** Reads the next chunk. */
    read(): Promise<{
      /** True at the end of the stream. */
      readonly done: boolean;
      /** The chunk's bytes. */
      readonly value?: Uint8Array | undefined;
    }>;
    /** Cancels the stream and any underlying download. */
    cancel(): Promise<void>;
  };
}

/**
 * A stream of the bytes produced by `replica.snapshot()`, such as the `body` of a `fetch` response.
 *
 * @experimental
 */
export type SnapshotStream = AsyncIterable<Uint8Array> | WebStream;

/** The header format version; see `docs/maintainers/formats.md`. */
const VERSION = 1;
const LENGTH_BYTES = 4;
const MAX_HEADER_BYTES = 1024 * 1024;
/** How long to wait for the replica to apply the requested index. */
const APPLY_TIMEOUT_MS = 10_000;

/**
 * Streams the node's latest snapshot, first taking a new one if it does not cover `index`. Rejects
 * with the same errors as `raft.snapshot()`.
 */
export async function snapshotUpTo(
  index: number,
  raft: Raft | null,
  store: SnapshotStore,
): Promise<ClosableReader> {
  if (raft === null) throw new RaftError('ERR_NOT_STARTED', 'this replica has not started');
  const [newest] = await store.list();
  if (newest === undefined || newest.index < index) {
    await raft.waitForApplied(index, APPLY_TIMEOUT_MS);
    await raft.snapshot();
  }
  return encodeSnapshot(await openState(raft.access, store));
}

/** Encodes a snapshot and its metadata as one stream. */
export function encodeSnapshot({ meta, reader }: OpenSnapshot): ClosableReader {
  const state = new ReleasableReader(reader);
  return new ClosingReader(withHeader(meta, state), () => state.release());
}

async function* withHeader(
  meta: OpenSnapshot['meta'],
  state: ReleasableReader,
): AsyncGenerator<Uint8Array, void> {
  const { index, term, configurationIndex, size, clusterID = '' } = meta;
  const configuration = encodeConfiguration(meta.configuration);
  const fields = [VERSION, index, term, configurationIndex, configuration, size, clusterID];
  const header = msgpackCodec.encode(fields);
  const bytes = new Uint8Array(LENGTH_BYTES + header.length);
  new DataView(bytes.buffer).setUint32(0, header.length);
  bytes.set(header, LENGTH_BYTES);
  yield bytes;
  yield* state;
}

/**
 * Decodes the output of {@link encodeSnapshot}. Rejects with `ERR_MALFORMED_SNAPSHOT`, or with
 * `ERR_UNSUPPORTED_SNAPSHOT` if a newer release wrote the stream.
 */
export async function decodeSnapshot(stream: SnapshotStream): Promise<OpenSnapshot> {
  const chunks = iterateChunks(stream);
  const buffer = new ReceiveBuffer();
  const read = async (length: number): Promise<Uint8Array> => {
    while (buffer.length < length) {
      const { done, value } = await chunks.next();
      if (done === true) throw malformed(`only ${buffer.length} bytes`);
      buffer.push(value);
    }
    return buffer.takeBytes(length);
  };
  const next = async (): Promise<IteratorResult<Uint8Array, undefined>> => {
    if (buffer.length === 0) return chunks.next();
    return { done: false, value: buffer.takeBytes(buffer.length) };
  };
  const reader = { [Symbol.asyncIterator]: () => ({ ...chunks, next }) };
  try {
    const { buffer: first, byteOffset } = await read(LENGTH_BYTES);
    const length = new DataView(first, byteOffset).getUint32(0);
    if (length > MAX_HEADER_BYTES) throw malformed('an oversized header');
    const meta = decodeHeader(await read(length));
    return { meta, reader };
  } catch (error) {
    void new ReleasableReader(reader).release();
    throw error;
  }
}

function decodeHeader(header: Uint8Array): OpenSnapshot['meta'] {
  let version: unknown;
  try {
    const fields = msgpackCodec.decode(header);
    const [first, index, term, configurationIndex, configuration, size, clusterID] = Array.isArray(
      fields,
    )
      ? fields
      : [];
    version = first;
    const numbers = [index, term, configurationIndex, size];
    const isValid = numbers.every(Number.isSafeInteger) && typeof clusterID === 'string';
    if (version === VERSION && isValid && isBytes(configuration)) {
      const members = decodeConfiguration(configuration);
      const meta = { index, term, configurationIndex, configuration: members, size, clusterID };
      return { ...meta, version: SnapshotVersionMax, id: '', peers: null };
    }
  } catch (thrown) {
    throw malformed(asError(thrown).message);
  }
  if (typeof version !== 'number' || version <= VERSION) throw malformed('an invalid header');
  const format = 'the stream of replica.snapshot()';
  throw unknownVersion('ERR_UNSUPPORTED_SNAPSHOT', format, VERSION, version);
}

interface Chunks {
  next(): Promise<IteratorResult<Uint8Array, undefined>>;
  /** Cancels the stream, even if it was never read. */
  return(): Promise<IteratorResult<Uint8Array, undefined>>;
}

function iterateChunks(stream: SnapshotStream): Chunks {
  const end = { done: true, value: undefined } as const;
  if (!('getReader' in stream)) {
    const iterator = stream[Symbol.asyncIterator]();
    return {
      next: async () => iterator.next(),
      return: async () => {
        await iterator.return?.();
        return end;
      },
    };
  }
  // Not all browsers can iterate over a ReadableStream.
  const reader = stream.getReader();
  return {
    next: async () => {
      const { done, value } = await reader.read();
      return done || value === undefined ? end : { done: false, value };
    },
    return: async () => {
      await reader.cancel();
      return end;
    },
  };
}

function malformed(got: string): RaftError {
  return new RaftError(
    'ERR_MALFORMED_SNAPSHOT',
    `expected the output of replica.snapshot(), got ${got}`,
  );
}
