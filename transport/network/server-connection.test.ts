import { beforeEach, describe, expect, it } from 'vitest';
import { concatBytes, utf8 } from '../../internal/bytes.ts';
import type { LogFields } from '../../internal/log/logger.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { Encoder } from '../../internal/msgpack/encode.ts';
import { systemClock } from '../../internal/time/clock.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
  InstallSnapshotResponse,
  type RPCReply,
  TimeoutNowRequest,
  TimeoutNowResponse,
} from '../../raft/ports/messages.ts';
import type { RPC } from '../../raft/ports/transport.ts';
import { Inbox } from '../inbox.ts';
import type { StreamConnection } from '../stream/stream-layer.ts';
import { TRANSPORT_LIMITS } from '../transport-limits.ts';
import { ConnectionLimiter } from './connection-limiter.ts';
import { silentNetInstruments } from './net-telemetry.ts';
import { ServerConnection } from './server-connection.ts';
import { encodeRequest, writeRPCReply } from './wire.ts';

/** A fake stream that records writes and flow control calls. */
class FakeStream implements StreamConnection {
  readonly localAddress = 'local:1';
  readonly remoteAddress = 'remote:1';
  readonly closed = Promise.resolve();
  readonly writes: Uint8Array[] = [];
  readonly events: string[] = [];
  isWritable = true;
  start(): void {}
  write(chunk: Uint8Array): boolean {
    this.writes.push(chunk);
    return this.isWritable;
  }
  pause(): void {
    this.events.push('pause');
  }
  resume(): void {
    this.events.push('resume');
  }
  end(): void {
    this.events.push('end');
  }
  destroy(): void {
    this.events.push('destroy');
  }
}

let stream: FakeStream;
let inbox: Inbox;
let errors: [LogFields, string][];
let heartbeats: ((rpc: RPC) => void) | null;
let connection: ServerConnection;

function serve(capacity = 1000): void {
  inbox = new Inbox(capacity);
  const all = { maxConnections: 10, maxBytes: 1e9, silenceMs: 10_000 };
  const limiter = new ConnectionLimiter(all, systemClock, silentLogger);
  connection = new ServerConnection(stream, {
    inbox,
    limiter,
    limits: TRANSPORT_LIMITS,
    clock: systemClock,
    logger: {
      ...silentLogger,
      error: (fields: LogFields, message: string) => errors.push([fields, message]),
    },
    timeFormat: 'binary',
    sharesEntries: () => true,
    heartbeatHandler: () => heartbeats,
    instruments: () => silentNetInstruments,
  });
}

beforeEach(() => {
  stream = new FakeStream();
  errors = [];
  heartbeats = null;
  serve();
});

function append(term: number, prevLogEntry = 1): Uint8Array {
  return encodeRequest(new AppendEntriesRequest({ term, prevLogEntry }));
}

function snapshotOf(size: number): Uint8Array {
  return encodeRequest(new InstallSnapshotRequest({ size }));
}

/** Drains and returns the requests delivered to the inbox. */
function takeRequests(): RPC[] {
  const all: RPC[] = [];
  for (let next = inbox.tryReceive(); next !== undefined; next = inbox.tryReceive()) {
    all.push(next.value);
  }
  return all;
}

function takeRequest(): RPC {
  return takeRequests()[0] ?? expect.fail('no request was delivered');
}

function terms(rpcs: readonly RPC[]): unknown[] {
  return rpcs.map(({ command }) => ('term' in command ? command.term : command.kind));
}

function encodeReplies(...replies: readonly (RPCReply | Error)[]): Uint8Array {
  const to = new Encoder();
  for (const reply of replies) {
    const isError = reply instanceof Error;
    writeRPCReply(to, { error: isError ? reply : null, response: isError ? null : reply });
  }
  return to.finish();
}

const ok = (term: number) => new AppendEntriesResponse({ term });
const turn = () => new Promise((resolve) => setImmediate(() => setImmediate(resolve)));

describe('ServerConnection requests', () => {
  it('delivers requests concurrently and writes responses in request order', async () => {
    connection.received(concatBytes([append(1), append(2), append(3)]));
    const [first, second, third] = takeRequests();
    third?.respond(ok(3), null);
    second?.respond(ok(2), null);
    await turn();
    expect(stream.writes).toEqual([]);
    first?.respond(ok(1), null);
    await turn();
    expect(stream.writes).toEqual([encodeReplies(ok(1), ok(2), ok(3))]);
  });

  it('reads ahead at most 64 requests', async () => {
    connection.received(concatBytes(Array.from({ length: 70 }, (_, i) => append(i))));
    const requests = takeRequests();
    expect(requests).toHaveLength(64);
    requests[1]?.respond(ok(1), null);
    await turn();
    expect(takeRequests()).toHaveLength(0);
    requests[0]?.respond(ok(0), null);
    await turn();
    expect(terms(takeRequests())).toEqual([64, 65]);
  });

  it('reads ahead up to 4 MiB, then pauses the stream', async () => {
    const data = new Uint8Array(1_500_000);
    const entry = { index: 1, term: 1, type: 0, extensions: null } as const;
    const appendedAt = systemClock.wallTime();
    const request = (term: number) =>
      encodeRequest(new AppendEntriesRequest({ term, entries: [{ ...entry, data, appendedAt }] }));
    for (let term = 1; term <= 4; term += 1) connection.received(request(term));
    const requests = takeRequests();
    expect(terms(requests)).toEqual([1, 2, 3]);
    expect(stream.events).toEqual(['pause']);
    requests[0]?.respond(ok(1), null);
    await turn();
    expect(terms(takeRequests())).toEqual([4]);
    expect(stream.events).toEqual(['pause', 'resume']);
  });

  it('stops delivering requests while the peer is not reading responses', async () => {
    stream.isWritable = false;
    connection.received(append(1));
    takeRequest().respond(ok(1), null);
    await turn();
    connection.received(append(2));
    expect(takeRequests()).toEqual([]);
    connection.drained();
    expect(terms(takeRequests())).toEqual([2]);
  });

  it('writes an error response', async () => {
    connection.received(append(1));
    takeRequest().respond(null, new Error('no'));
    await turn();
    expect(stream.writes).toEqual([encodeReplies(new Error('no'))]);
  });

  it('closes the connection when a response cannot be encoded', async () => {
    connection.received(append(1));
    takeRequest().respond(ok(-1), null);
    await turn();
    expect(errors.map(([, message]) => message)).toEqual(['failed to flush response']);
    expect(stream.events).toContain('destroy');
  });
});

describe('ServerConnection heartbeats', () => {
  const beat = encodeRequest(new AppendEntriesRequest({ term: 1, leader: utf8('leader') }));

  it('bypasses the consumer when a heartbeat handler is set', async () => {
    heartbeats = (rpc) => rpc.respond(ok(9), null);
    connection.received(concatBytes([beat, append(2)]));
    await turn();
    expect(stream.writes).toEqual([encodeReplies(ok(9))]);
    expect(terms(takeRequests())).toEqual([2]);
  });

  it('delivers to the consumer when no heartbeat handler is set', () => {
    connection.received(beat);
    expect(terms(takeRequests())).toEqual([1]);
  });

  it.each(['throws', 'rejects'])('responds with the error when the handler %s', async (how) => {
    heartbeats = () => {
      if (how === 'rejects') return Promise.reject(new Error('handler'));
      throw new Error('handler');
    };
    connection.received(beat);
    await turn();
    expect(stream.writes).toEqual([encodeReplies(new Error('handler'))]);
    expect(errors).toEqual([]);
  });
});

describe('ServerConnection snapshots', () => {
  const done = new InstallSnapshotResponse({ success: true });

  async function read(rpc: RPC): Promise<string> {
    const parts = await Array.fromAsync(rpc.reader ?? expect.fail('no reader'));
    return Buffer.from(concatBytes(parts)).toString();
  }

  it('suspends read-ahead during a snapshot and resumes with the next request', async () => {
    connection.received(concatBytes([append(1), snapshotOf(5), utf8('sta')]));
    const [first, snapshot] = takeRequests();
    const state = read(snapshot ?? expect.fail('no snapshot'));
    connection.received(concatBytes([utf8('te'), append(2)]));
    expect(await state).toBe('state');
    expect(takeRequests()).toEqual([]);
    snapshot?.respond(done, null);
    first?.respond(ok(1), null);
    await turn();
    expect(stream.writes).toEqual([encodeReplies(ok(1), done)]);
    expect(terms(takeRequests())).toEqual([2]);
  });

  it('discards the rest of a snapshot after an early response, then reads the next request', async () => {
    connection.received(concatBytes([snapshotOf(10), utf8('12345')]));
    const rpc = takeRequest();
    rpc.respond(done, null);
    await turn();
    expect(stream.writes).toEqual([encodeReplies(done)]);
    connection.received(utf8('678'));
    connection.received(concatBytes([utf8('90'), append(2)]));
    await turn();
    expect(terms(takeRequests())).toEqual([2]);
    await expect(read(rpc)).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_CLOSED' });
  });

  it('pauses the stream while snapshot data is not being read', async () => {
    connection.received(snapshotOf(3_000_000));
    const rpc = takeRequest();
    connection.received(new Uint8Array(1_200_000));
    expect(stream.events).toEqual(['pause']);
    const reader = (rpc.reader ?? expect.fail('no reader'))[Symbol.asyncIterator]();
    expect((await reader.next()).value).toHaveLength(1_200_000);
    expect(stream.events).toEqual(['pause', 'resume']);
  });

  it('yields buffered snapshot chunks without copying or merging them', async () => {
    const chunks = [1, 2, 3].map((byte) => new Uint8Array(1000).fill(byte));
    connection.received(snapshotOf(2500));
    for (const chunk of chunks) connection.received(chunk);
    const { reader } = takeRequest();
    const read = await Array.fromAsync(reader ?? []);
    expect(read.map(({ length }) => length)).toEqual([1000, 1000, 500]);
    expect(read.every(({ buffer }, at) => buffer === chunks[at]?.buffer)).toBe(true);
  });

  it('pauses sooner for tiny chunks by counting per-chunk overhead', () => {
    connection.received(snapshotOf(1024 * 1024));
    for (let i = 0; i < 2000; i += 1) connection.received(Uint8Array.of(i));
    expect(stream.events).toEqual([]);
    for (let i = 0; i < 100; i += 1) connection.received(Uint8Array.of(i));
    expect(stream.events).toEqual(['pause']);
  });

  it('yields a short read for a truncated snapshot and closes after responding', async () => {
    connection.received(concatBytes([snapshotOf(10), utf8('1234')]));
    const rpc = takeRequest();
    const state = read(rpc);
    connection.ended();
    expect(await state).toBe('1234');
    rpc.respond(null, new Error('short'));
    await turn();
    expect(stream.events).toContain('end');
    expect(errors).toEqual([]);
  });

  it('rejects a pending snapshot read once the response is sent', async () => {
    connection.received(snapshotOf(10));
    const rpc = takeRequest();
    const state = read(rpc);
    rpc.respond(done, null);
    await expect(state).rejects.toThrow('cannot read snapshot data after responding to the RPC');
  });

  it('completes an empty snapshot immediately', async () => {
    connection.received(concatBytes([snapshotOf(0), append(2)]));
    const rpc = takeRequest();
    expect(await read(rpc)).toBe('');
    rpc.respond(done, null);
    await turn();
    expect(terms(takeRequests())).toEqual([2]);
  });
});

describe('ServerConnection closing', () => {
  const lines = () => errors.map(([{ error }, message]) => [message, String(error)]);

  it.each([
    ['an unknown RPC type', [9, 0x80], 'unknown rpc type 9'],
    ['a body that is not a struct', [0, 0xa1], 'expected a struct as a map or an array, got 0xa1'],
    [
      'an invalid msgpack type byte',
      [0, 0x81, 0xc1],
      'expected the first byte of a value, got 0xc1',
    ],
    ['an oversized length prefix', [0, 0xdd, 255, 255, 255, 255], 'expected a message of at most'],
    ['a field of the wrong type', [0, 0x81, 0xa4, 84, 101, 114, 109, 0xa0], 'Term: expected a'],
  ])('closes and logs one error on %s', (_what, garbage, text) => {
    connection.received(new Uint8Array([...garbage, ...append(1)]));
    connection.received(append(2));
    expect(lines()).toEqual([['failed to decode incoming command', expect.stringContaining(text)]]);
    expect(stream.events).toEqual(['destroy']);
    expect(takeRequests()).toEqual([]);
  });

  it('logs nothing on EOF between requests', () => {
    connection.ended();
    expect(stream.events).toEqual(['end']);
    expect(errors).toEqual([]);
  });

  it('logs one error on EOF in the middle of a request', () => {
    connection.received(append(1).slice(0, -1));
    connection.ended();
    expect(lines()).toEqual([
      ['failed to decode incoming command', expect.stringContaining('unexpected EOF')],
    ]);
  });

  it('sends pending responses after the peer half-closes', async () => {
    connection.received(append(1));
    connection.ended();
    expect(stream.events).toEqual([]);
    takeRequest().respond(ok(1), null);
    await turn();
    expect(stream.writes).toEqual([encodeReplies(ok(1))]);
    expect(stream.events).toEqual(['end']);
  });

  it('withdraws a request blocked on a full inbox at EOF', () => {
    serve(1);
    connection.received(concatBytes([append(1), append(2), append(3)]));
    connection.ended();
    expect(terms(takeRequests())).toEqual([1]);
  });

  it('withdraws a blocked request when destroyed', () => {
    serve(0);
    connection.received(append(1));
    connection.destroy();
    expect(takeRequests()).toEqual([]);
    expect(stream.events).toEqual(['destroy']);
  });

  it('sends pending responses but accepts no new requests while draining', async () => {
    connection.received(encodeRequest(new TimeoutNowRequest({})));
    connection.drain();
    connection.received(append(2));
    const rpc = takeRequest();
    expect(stream.events).toEqual([]);
    rpc.respond(new TimeoutNowResponse(), null);
    await turn();
    expect(stream.writes).toEqual([encodeReplies(new TimeoutNowResponse())]);
    expect(stream.events).toEqual(['end']);
    expect(takeRequests()).toEqual([]);
  });

  it('drops responses after being destroyed', async () => {
    connection.received(append(1));
    const rpc = takeRequest();
    connection.destroy();
    rpc.respond(ok(1), null);
    await turn();
    expect(stream.writes).toEqual([]);
  });

  it('logs only the first error from a broken connection', () => {
    connection.failed(new Error('read ECONNRESET'));
    connection.failed(new Error('again'));
    expect(lines()).toEqual([['failed to decode incoming command', 'Error: read ECONNRESET']]);
  });
});
