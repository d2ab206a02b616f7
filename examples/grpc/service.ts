import type { MethodDefinition } from '@grpc/grpc-js';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
  InstallSnapshotResponse,
  type Log,
  LogType,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
  RequestVoteRequest,
  RequestVoteResponse,
  TimeoutNowRequest,
  TimeoutNowResponse,
  Timestamp,
} from 'quorate';
import { messageTypes } from './protocol.ts';

/** A message of a snapshot's stream: the request comes first, then the data. */
export type SnapshotPart = Partial<InstallSnapshotRequest> & { readonly data?: Uint8Array };

type WireEntry = Partial<Omit<Log, 'appendedAt'>> & {
  readonly appendedAt?: { readonly seconds?: number; readonly nanos?: number };
};

function toWireEntry(log: Log): WireEntry {
  const { unixSeconds: seconds, nanoseconds: nanos } = log.appendedAt;
  return { ...log, appendedAt: { seconds, nanos } };
}

/** Protobuf leaves out fields that are zero. */
function fromWireEntry(entry: WireEntry): Log {
  const { index = 0, term = 0, type = 0, data = null, extensions = null, appendedAt } = entry;
  if (!Object.values(LogType).includes(type)) throw new Error(`expected a LogType, got ${type}`);
  const time = new Timestamp(appendedAt?.seconds ?? 0, appendedAt?.nanos ?? 0);
  return { index, term, type, data, extensions, appendedAt: time };
}

/** Refuses numbers that were rounded, and copies bytes out of gRPC's buffer. */
function checkAndCopy(fields: object): void {
  for (const [name, value] of Object.entries(fields)) {
    if (value instanceof Uint8Array) Reflect.set(fields, name, new Uint8Array(value));
    else if (typeof value === 'object') checkAndCopy(value);
    else if (typeof value === 'number' && !Number.isSafeInteger(value)) {
      throw new RangeError(`${name}: expected 2^53-1 at most, got ${value}`);
    }
  }
}

/** Encodes and decodes the message type `name`; `make` gets the decoded fields. */
function codec<Message extends object>(name: string, make: (fields: object) => Message) {
  const type = messageTypes.lookupType(name);
  return {
    encode(message: Message): Buffer {
      const entries = message instanceof AppendEntriesRequest ? message.entries : null;
      return Buffer.from(type.encode({ ...message, entries: entries?.map(toWireEntry) }).finish());
    },
    decode(bytes: Buffer): Message {
      const fields = type.toObject(type.decode(bytes), { longs: Number });
      checkAndCopy(fields);
      const { rpcHeader, entries } = fields;
      return make({
        ...fields,
        rpcHeader: { protocolVersion: 0, id: null, addr: null, ...rpcHeader },
        entries: entries?.map(fromWireEntry),
      });
    },
  };
}

function method<Request extends object, Reply extends object>(
  name: string,
  makeRequest: (fields: object) => Request,
  makeReply: (fields: object) => Reply,
): MethodDefinition<Request, Reply> {
  const request = codec(`${name}Request`, makeRequest);
  const reply = codec(`${name}Response`, makeReply);
  return {
    path: `/RaftTransport/${name}`,
    requestStream: false,
    responseStream: false,
    requestSerialize: request.encode,
    requestDeserialize: request.decode,
    responseSerialize: reply.encode,
    responseDeserialize: reply.decode,
  };
}

const appendEntries = method(
  'AppendEntries',
  (fields) => new AppendEntriesRequest(fields),
  (fields) => new AppendEntriesResponse(fields),
);

/** The gRPC service `RaftTransport`, whose messages are quorate's classes. */
export const service = {
  appendEntries,
  appendEntriesPipeline: {
    ...appendEntries,
    path: '/RaftTransport/AppendEntriesPipeline',
    requestStream: true,
    responseStream: true,
  },
  requestVote: method(
    'RequestVote',
    (fields) => new RequestVoteRequest(fields),
    (fields) => new RequestVoteResponse(fields),
  ),
  requestPreVote: method(
    'RequestPreVote',
    (fields) => new RequestPreVoteRequest(fields),
    (fields) => new RequestPreVoteResponse(fields),
  ),
  timeoutNow: method(
    'TimeoutNow',
    (fields) => new TimeoutNowRequest(fields),
    (fields) => new TimeoutNowResponse(fields),
  ),
  installSnapshot: {
    ...method(
      'InstallSnapshot',
      (fields): SnapshotPart => fields,
      (fields) => new InstallSnapshotResponse(fields),
    ),
    requestStream: true,
  },
};

/** The largest part of a snapshot. A server of Go refuses messages above 4 MiB by default. */
const PART_BYTES = 64 * 1024;

/**
 * The messages that send a snapshot. If `data` fails or has the wrong size, they end before the
 * last byte, so that the receiver does not take the snapshot for whole.
 */
export async function* toParts(
  request: InstallSnapshotRequest,
  data: AsyncIterable<Uint8Array>,
  onFailure: (error: unknown) => void,
): AsyncGenerator<SnapshotPart> {
  let read = 0;
  let last: SnapshotPart | null = null;
  try {
    yield request;
    for await (const chunk of data) {
      read += chunk.length;
      if (read > request.size) break;
      for (let at = 0; at < chunk.length; at += PART_BYTES) {
        if (last !== null) yield last;
        last = { data: new Uint8Array(chunk.subarray(at, at + PART_BYTES)) };
      }
    }
    if (read !== request.size) throw new Error(`expected ${request.size} bytes, got ${read}`);
    if (last !== null) yield last;
  } catch (error) {
    onFailure(error);
  }
}

/** The request and the bytes of a snapshot that arrives. */
export async function fromParts(stream: AsyncIterable<SnapshotPart>) {
  const parts = stream[Symbol.asyncIterator]();
  const first = await parts.next();
  if (first.done) throw new Error('expected an InstallSnapshotRequest, got the end of the stream');
  // Leaving `reader` must not destroy the stream: the reply is still to be sent on it.
  async function* reader(): AsyncGenerator<Uint8Array> {
    for (let part: IteratorResult<SnapshotPart> = first; !part.done; part = await parts.next()) {
      if (part.value.data !== undefined) yield part.value.data;
    }
  }
  return { request: new InstallSnapshotRequest(first.value), reader: reader() };
}
