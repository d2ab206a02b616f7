import { describe, expect, it, vi } from 'vitest';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { concatBytes } from '../../internal/bytes.ts';
import { Decoder } from '../../internal/msgpack/decode.ts';
import { Encoder } from '../../internal/msgpack/encode.ts';
import { MsgpackError } from '../../internal/msgpack/error.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import type { Log } from '../../raft/ports/log.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
  RequestPreVoteRequest,
  RequestVoteRequest,
  RequestVoteResponse,
  type RPCRequest,
  TimeoutNowRequest,
} from '../../raft/ports/messages.ts';
import { writeAll } from '../stream/stream-layer.ts';
import { ReceiveBuffer } from './receive-buffer.ts';
import {
  decodeRequest,
  encodeParts,
  encodeRequest,
  readAppendEntriesResponse,
  readRequestVoteResponse,
  readRPCReply,
  VALUES_PER_REPLY,
  writeRPCReply,
} from './wire.ts';
import { readLog } from './wire-entries.ts';

const bytes = (...values: number[]) => new Uint8Array(values);
const rpcHeader = { protocolVersion: 3, id: bytes(1, 2), addr: bytes(3) };

function entry(index: number, data: Uint8Array | null): Log {
  const appendedAt = new Timestamp(1_700_000_000, 5, 3600);
  return { index, term: 2, type: 0, data, extensions: null, appendedAt };
}

const requests: RPCRequest[] = [
  new AppendEntriesRequest({
    rpcHeader,
    term: 300,
    leader: bytes(),
    prevLogEntry: 70_000,
    prevLogTerm: 2,
    leaderCommitIndex: 2 ** 40,
    entries: [entry(1, bytes(1, 2, 3)), entry(2, null), entry(3, new Uint8Array(300).fill(7))],
  }),
  new AppendEntriesRequest({ rpcHeader, term: 1, entries: [] }),
  new RequestVoteRequest({ rpcHeader, term: 9, candidate: bytes(4), leadershipTransfer: true }),
  new RequestPreVoteRequest({ rpcHeader, term: 9, lastLogIndex: 200 }),
  new InstallSnapshotRequest({ rpcHeader, term: 9, peers: bytes(0x90), size: 40_000 }),
  new TimeoutNowRequest({ rpcHeader }),
  new TimeoutNowRequest({ rpcHeader: { ...rpcHeader, clusterID: bytes(5, 6) } }),
  new AppendEntriesRequest({ rpcHeader: { ...rpcHeader, clusterID: bytes(5, 6) }, term: 1 }),
  new AppendEntriesRequest({ rpcHeader: { ...rpcHeader, needsClusterID: true }, term: 1 }),
  new AppendEntriesRequest({ rpcHeader, term: 1, restoring: true }),
  new RequestVoteRequest({ rpcHeader: { ...rpcHeader, knownServers: bytes(7) }, term: 1 }),
  new RequestPreVoteRequest({ rpcHeader: { ...rpcHeader, knownServers: bytes(7) }, term: 1 }),
];

function frame(request: RPCRequest): { type: number; struct: Uint8Array } {
  const encoded = encodeRequest(request);
  return { type: encoded[0] ?? -1, struct: encoded.slice(1) };
}

describe('request codec', () => {
  it.each([true, false])('writes the Restoring key only if it is set: %s', (restoring) => {
    const encoded = encodeRequest(new AppendEntriesRequest({ rpcHeader, term: 1, restoring }));
    expect(new TextDecoder().decode(encoded).includes('Restoring')).toBe(restoring);
  });

  it('matches the keys that follow an omitted field without decoding them', () => {
    const { type, struct } = frame(new AppendEntriesRequest({ rpcHeader, term: 7 }));
    const decoder = new Decoder(struct);
    const text = vi.spyOn(decoder, 'text');
    expect(decodeRequest(type, decoder)).toMatchObject({ term: 7 });
    expect(text).not.toHaveBeenCalled();
  });

  it.each(requests.map((r) => [r.kind, r] as const))('round-trips %s', (_k, r) => {
    const { type, struct } = frame(r);
    const buffer = new ReceiveBuffer();
    buffer.push(struct);
    const decoder = buffer.takeValues(1) ?? expect.fail('not complete');
    expect(decodeRequest(type, decoder)).toEqual(r);
  });

  it.each(requests.map((r) => [r.kind, r] as const))('decodes %s split at any byte', (_kind, r) => {
    const { type, struct } = frame(r);
    const trailing = bytes(0x99, 0x98);
    for (let cut = 0; cut <= struct.length; cut += 1) {
      const buffer = new ReceiveBuffer();
      buffer.push(struct.slice(0, cut));
      let decoder = buffer.takeValues(1);
      if (cut < struct.length) expect(decoder).toBeNull();
      else expect(decodeRequest(type, decoder ?? expect.fail('not complete'))).toEqual(r);
      buffer.push(new Uint8Array([...struct.slice(cut), ...trailing]));
      if (cut < struct.length) {
        decoder = buffer.takeValues(1);
        expect(decodeRequest(type, decoder ?? expect.fail('not complete'))).toEqual(r);
      }
      expect(buffer.takeBytes(9)).toEqual(trailing);
    }
  });

  it('rejects a negative snapshot size', () => {
    const to = new Encoder();
    to.mapHeader(1);
    to.string('Size');
    to.int(-1);
    const buffer = new ReceiveBuffer();
    buffer.push(to.finish());
    const decoder = buffer.takeValues(1) ?? expect.fail('not complete');
    expect(() => decodeRequest(2, decoder)).toThrow('Size: expected 0 bytes or more, got -1');
  });

  it('rejects an unknown log type or too many entries', () => {
    const request = (entries: (to: Encoder) => void): Decoder => {
      const to = new Encoder();
      to.mapHeader(1);
      to.string('Entries');
      entries(to);
      const buffer = new ReceiveBuffer();
      buffer.push(to.finish());
      return buffer.takeValues(1) ?? expect.fail('not complete');
    };
    const badType = request((to) => {
      to.arrayHeader(1);
      to.arrayHeader(3);
      for (const value of [1, 1, 6]) to.uint(value);
    });
    expect(() => decodeRequest(0, badType)).toThrow(
      'Entries: Type: expected a log type of 0 to 5, got 6',
    );
    const tooMany = request((to) => {
      to.arrayHeader(65_537);
      for (let i = 0; i < 65_537; i += 1) to.nil();
    });
    expect(() => decodeRequest(0, tooMany)).toThrow('Entries: expected at most 65536 elements');
  });

  it('rejects an unknown RPC type', () => {
    expect(() => decodeRequest(5, new Decoder(bytes(0x80)))).toThrow('unknown rpc type 5');
  });

  it('copies entry data only once when encoding', () => {
    const data = new Uint8Array(100_000);
    const request = new AppendEntriesRequest({
      rpcHeader,
      entries: Array.from({ length: 8 }, (_, i) => entry(i, data)),
    });
    const set = vi.spyOn(Uint8Array.prototype, 'set');
    try {
      encodeRequest(request);
      const moved = set.mock.calls.reduce((sum, [source]) => sum + source.length, 0);
      expect(moved).toBeLessThan(8 * data.length + 10_000);
    } finally {
      set.mockRestore();
    }
  });
});

describe('request decoding', () => {
  it('copies a large chunked request a bounded number of times', () => {
    const { type, struct } = frame(
      new AppendEntriesRequest({ rpcHeader, entries: [entry(1, new Uint8Array(8 * 1024 * 1024))] }),
    );
    const buffer = new ReceiveBuffer();
    const set = vi.spyOn(Uint8Array.prototype, 'set');
    try {
      let decoder: Decoder | null = null;
      for (let at = 0; at < struct.length; at += 65_536) {
        buffer.push(struct.subarray(at, at + 65_536));
        decoder = buffer.takeValues(1);
      }
      const moved = set.mock.calls.reduce((sum, [source]) => sum + source.length, 0);
      expect(moved).toBeLessThan(4 * struct.length);
      const request = decodeRequest(type, decoder ?? expect.fail('not complete'));
      expect(request.kind === 'AppendEntriesRequest' && request.entries?.[0]?.data?.length).toBe(
        8 * 1024 * 1024,
      );
    } finally {
      set.mockRestore();
    }
  });

  it('copies entry data into buffers of exactly the right size', () => {
    const { type, struct } = frame(
      new AppendEntriesRequest({ entries: [entry(1, bytes(1, 2, 3)), entry(2, bytes())] }),
    );
    const buffer = new ReceiveBuffer();
    buffer.push(struct);
    const request = decodeRequest(type, buffer.takeValues(1) ?? expect.fail('not complete'));
    struct.fill(0xff);
    expect(request.kind === 'AppendEntriesRequest' && request.entries?.[0]?.data).toEqual(
      bytes(1, 2, 3),
    );
    const data = request.kind === 'AppendEntriesRequest' ? request.entries?.[0]?.data : null;
    expect(data?.buffer.byteLength).toBe(3);
  });
});

describe('encodeParts cache', () => {
  const logs = [entry(1, bytes(1, 2)), entry(2, null), entry(3, bytes(3))];
  const leader = bytes(7);
  const requestWith = (entries: readonly Log[] | null, changed: object = {}): RPCRequest =>
    new AppendEntriesRequest({ rpcHeader, term: 3, leader, entries, ...changed });
  const encode = (request: RPCRequest, format: 'binary' | 'compact' = 'binary') =>
    concatBytes([...encodeParts(request, format)]);

  it('shares the data and the encoding of 4 KiB entries between followers', () => {
    const data = new Uint8Array(4096);
    const entries = [entry(1, data)];
    const parts = encodeParts(requestWith(entries), 'binary');
    expect(parts).toContain(data);
    expect(encodeParts(requestWith(entries), 'binary')).toBe(parts);
  });

  it('encodes an identical request once for all followers', () => {
    const encode = () => encodeParts(requestWith([...logs], { leader: bytes(7) }), 'binary');
    expect(encode()).toBe(encode());
  });

  it.each<[string, RPCRequest, 'compact' | undefined]>([
    [
      'a different header',
      requestWith(logs, { rpcHeader: { ...rpcHeader, id: bytes(8) } }),
      undefined,
    ],
    ['a different term', requestWith(logs, { term: 4 }), undefined],
    ['a different leader', requestWith(logs, { leader: bytes(8) }), undefined],
    ['a different prevLogEntry', requestWith(logs, { prevLogEntry: 1 }), undefined],
    ['a different prevLogTerm', requestWith(logs, { prevLogTerm: 1 }), undefined],
    ['a different commit index', requestWith(logs, { leaderCommitIndex: 1 }), undefined],
    ['one more entry', requestWith([...logs, entry(4, null)]), undefined],
    ['one fewer entry', requestWith(logs.slice(0, 2)), undefined],
    [
      'a different middle entry',
      requestWith([...logs.slice(0, 1), entry(2, bytes(5)), ...logs.slice(2)]),
      undefined,
    ],
    ['no entries', requestWith([]), undefined],
    ['null entries', requestWith(null), undefined],
    ['a different time format', requestWith(logs), 'compact'],
  ])('re-encodes a request with %s', (_, second, format) => {
    const sent = [...logs];
    const first = encode(requestWith(sent));
    expect(encode(second, format)).toEqual(encodeRequest(second, format));
    // The caller may reuse the array for other entries, which must invalidate the cache.
    expect(encode(requestWith(sent))).toEqual(first);
    sent[1] = entry(2, bytes(6));
    expect(encode(requestWith(sent))).toEqual(encodeRequest(requestWith(sent)));
  });
});

describe('multi-part requests', () => {
  const large = new Uint8Array(9000).fill(7);
  const newRequest = () =>
    new AppendEntriesRequest({
      rpcHeader,
      term: 3,
      entries: [entry(1, bytes(1)), entry(2, large), entry(3, null), entry(4, large)],
      leaderCommitIndex: 9,
    });

  it('produces parts that concatenate to the single-buffer encoding', () => {
    const request = newRequest();
    const whole = encodeRequest(newRequest());
    expect(concatBytes([...encodeParts(request, 'binary')])).toEqual(whole);
    // Encoding for one follower must not affect the next.
    expect(concatBytes([...encodeParts(request, 'binary')])).toEqual(whole);
    expect(encodeRequest(request)).toEqual(whole);
  });

  it('does not copy the data of large entries', () => {
    expect(encodeParts(newRequest(), 'binary').filter((part) => part === large)).toHaveLength(2);
    const small = new AppendEntriesRequest({ entries: [entry(1, bytes(1))] });
    expect(encodeParts(small, 'binary')).toEqual([encodeRequest(small)]);
  });

  it('does not cache a request with large entries, to avoid retaining their data', () => {
    const request = newRequest();
    expect(encodeParts(request, 'binary')).not.toBe(encodeParts(request, 'binary'));
  });

  it('writes each part separately to a stream without writeMany', () => {
    const sent: Uint8Array[] = [];
    const stream = { write: (chunk: Uint8Array) => sent.push(chunk) !== 2 };
    const parts = [bytes(1), bytes(2), bytes(3)];
    expect(writeAll(stream, parts)).toBe(false);
    expect(sent).toEqual(parts);
  });
});

describe('reply codec', () => {
  function encodeReply(response: Parameters<typeof writeRPCReply>[1]): ReceiveBuffer {
    const to = new Encoder(4);
    writeRPCReply(to, response);
    const buffer = new ReceiveBuffer();
    buffer.push(to.finish());
    return buffer;
  }

  it('preserves the error message verbatim', () => {
    const error = new Error('100%d of it: ünïcode %!s(MISSING)');
    const decoder = encodeReply({ error, response: null }).takeValues(VALUES_PER_REPLY);
    const reply = readRPCReply(decoder ?? expect.fail(), readRequestVoteResponse);
    expect(reply.error).toMatchObject({ message: error.message, code: 'ERR_REMOTE' });
  });

  it('decodes a nil response as zero values', () => {
    const decoder = encodeReply({ error: null, response: null }).takeValues(VALUES_PER_REPLY);
    const reply = readRPCReply(decoder ?? expect.fail(), readRequestVoteResponse);
    expect(reply).toEqual({ error: null, response: new RequestVoteResponse({}) });
  });

  it('waits for both the error string and the response before decoding', () => {
    const response = new AppendEntriesResponse({ term: 4, lastLog: 90, success: true });
    const all = encodeReply({ error: null, response }).takeBytes(1000);
    const buffer = new ReceiveBuffer();
    for (const byte of all.subarray(0, -1)) {
      buffer.push(bytes(byte));
      expect(buffer.takeValues(VALUES_PER_REPLY)).toBeNull();
    }
    buffer.push(all.slice(-1));
    const decoder = buffer.takeValues(VALUES_PER_REPLY) ?? expect.fail('not complete');
    expect(readRPCReply(decoder, readAppendEntriesResponse)).toEqual({ error: null, response });
  });
});

describe('decoding corrupt input', () => {
  /** Decodes as much as possible, rethrowing any error other than `MsgpackError`. */
  function readAll(type: number, corrupt: Uint8Array, chunk: number): void {
    const buffer = new ReceiveBuffer();
    try {
      for (let at = 0; at < corrupt.length; at += chunk) {
        buffer.push(corrupt.slice(at, at + chunk));
        for (let d = buffer.takeValues(1); d !== null; d = buffer.takeValues(1)) {
          decodeRequest(type, d);
          if (buffer.length === 0) break;
        }
      }
    } catch (error) {
      if (!(error instanceof MsgpackError)) throw error;
    }
    expect(buffer.length).toBeLessThanOrEqual(corrupt.length);
  }

  it('throws only MsgpackError for mutated requests', async () => {
    const change = fc.record({ at: fc.nat(2000), to: fc.nat(255), drop: fc.nat(3) });
    await fc.assert(
      fc.property(
        fc.constantFrom(...requests),
        fc.array(change, { minLength: 1, maxLength: 5 }),
        fc.integer({ min: 1, max: 700 }),
        (request, changes, chunk) => {
          const { type, struct } = frame(request);
          let corrupt = [...struct];
          for (const { at, to, drop } of changes) {
            corrupt.splice(at % corrupt.length, drop, to);
            if (corrupt.length === 0) corrupt = [to];
          }
          readAll(type, new Uint8Array(corrupt), chunk);
        },
      ),
      runs(5000),
    );
  });

  it('throws only MsgpackError for random bytes', async () => {
    await fc.assert(
      fc.property(fc.nat(4), fc.uint8Array({ minLength: 1, maxLength: 200 }), (type, garbage) =>
        readAll(type, garbage, 7),
      ),
      runs(5000),
    );
  });
});

it.each([0, 1, 2, 3, 4, 5])('reads an entry whose key %i comes last', (moved) => {
  const log = { ...entry(7, Uint8Array.of(1)), type: 1, extensions: Uint8Array.of(2) };
  const fields = Object.entries({
    AppendedAt: (to: Encoder) => to.time(log.appendedAt),
    Data: (to: Encoder) => to.bytes(log.data),
    Extensions: (to: Encoder) => to.bytes(log.extensions),
    Index: (to: Encoder) => to.uint(log.index),
    Term: (to: Encoder) => to.uint(log.term),
    Type: (to: Encoder) => to.uint(log.type),
  });
  fields.push(...fields.splice(moved, 1));
  const to = new Encoder();
  to.mapHeader(fields.length);
  for (const [key, write] of fields) {
    to.string(key);
    write(to);
  }
  to.uint(42);
  const from = new Decoder(to.finish());
  expect([readLog(from), from.uint()]).toEqual([log, 42]);
});
