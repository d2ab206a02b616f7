/** The cost of decompressing and decoding untrusted input must be proportional to its size. */

import { describe, expect, it, vi } from 'vitest';
import { concatBytes, utf8 } from '../../../internal/bytes.ts';
import { Encoder } from '../../../internal/msgpack/encode.ts';
import { encodeTyped } from '../../../internal/msgpack/struct.ts';
import type { WireOptions } from '../messages.ts';
import { decodeSerf, encodeSerf } from '../serf-messages.ts';
import { MessageType } from './codec.ts';
import { encrypt } from './encryption.ts';
import { compress } from './lzw.ts';
import { nodeCipher } from './node-cipher.ts';
import { decodePacket, encodePacket } from './packet.ts';
import { encodeStream, StreamReader, wrapBody } from './stream.ts';
import { encodeBody } from './stream-body.ts';
import { compressed } from './structs.ts';
import { TokenBucket } from './token-bucket.ts';
import { DECOMPRESSION_BUDGET_BYTES, MAX_VALUES } from './wire-limits.ts';

const plain: WireOptions = {
  keyring: null,
  label: '',
  compress: false,
  checksum: false,
  maxPacketBytes: 1400,
};
const keyring = { keys: [new Uint8Array(16)], cipher: nodeCipher };
const layered: WireOptions = { ...plain, keyring, label: 'blue' };

/** Compresses as Go does, however small the result is. */
function packed(message: Uint8Array): Uint8Array {
  return encodeTyped(MessageType.Compressed, compressed, {
    algorithm: 0,
    bytes: compress(message),
  });
}

function zeros(count: number) {
  return { kind: 'user', payload: new Uint8Array(count) } as const;
}

function userPart(payload: Uint8Array): Uint8Array {
  return concatBytes([Uint8Array.of(MessageType.User), payload]);
}

describe('packet decoding limits', () => {
  it('rejects nested compression, excessive compression ratios and output over 64 KiB', () => {
    const full = userPart(new Uint8Array(1400));
    expect(decodePacket(packed(full), plain)).toHaveLength(1);
    expect(() => decodePacket(packed(packed(full)), plain)).toThrow('unknown message type');
    const bomb = packed(userPart(new Uint8Array(20_000)));
    expect(() => decodePacket(bomb, plain)).toThrow('after decompression');
    const sealed = encrypt(keyring, bomb, utf8(''));
    expect(() => decodePacket(sealed, { ...plain, keyring })).toThrow('after decompression');
    const counting = (length: number) => packed(userPart(Uint8Array.from({ length }, (_, i) => i)));
    expect(decodePacket(counting(65_535), plain)).toHaveLength(1);
    expect(() => decodePacket(counting(65_536), plain)).toThrow('at most 65536 bytes');
  });

  it('stops decoding a compound message at the fourth invalid part', () => {
    const afterEmptyParts = (count: number) =>
      Uint8Array.of(7, count + 1, ...new Uint8Array(2 * count), 0, 1, MessageType.User);
    expect(decodePacket(afterEmptyParts(3), plain)).toHaveLength(1);
    expect(() => decodePacket(afterEmptyParts(4), plain)).toThrow('got none');
  });
});

describe.each([
  ['without keys', plain],
  ['with keys and a label', layered],
])('stream decoding limits %s', (_name, options) => {
  const read = (bytes: Uint8Array, budget?: TokenBucket) =>
    new StreamReader(options, 'request', budget).push(bytes);
  const wrap = (body: Uint8Array) => wrapBody(body, options, 'request');

  it('accepts high compression ratios only within the decompression budget', () => {
    let nowMs = 0;
    const budget = new TokenBucket(DECOMPRESSION_BUDGET_BYTES, { monotonicMs: () => nowMs });
    const bomb = wrap(packed(encodeBody(zeros(700_000))));
    expect(read(bomb, budget)).not.toBeNull();
    expect(() => read(bomb, budget)).toThrow('after decompression');
    expect(budget.availableBytes()).toBe(0);
    expect(read(wrap(packed(encodeBody(zeros(2000)))), budget)).not.toBeNull();
    nowMs = 3000;
    expect(read(bomb, budget)).not.toBeNull();
    nowMs = 3_600_000;
    expect(budget.availableBytes()).toBe(DECOMPRESSION_BUDGET_BYTES);
  });

  it('rejects nested compression', () => {
    expect(() => read(wrap(packed(packed(encodeBody(zeros(1))))))).toThrow('nested compression');
  });

  it("decodes its own encoder's output without a decompression budget", () => {
    const bytes = encodeStream(zeros(100_000), { ...options, compress: true }, 'request');
    expect(read(bytes)?.kind).toBe('user');
  });

  it('rejects a stream as soon as a header declares too many values', () => {
    const to = new Encoder();
    to.byte(MessageType.Ping);
    to.arrayHeader(MAX_VALUES);
    expect(() => read(wrap(to.finish()))).toThrow(`at most ${MAX_VALUES} values`);
  });

  it('copies each byte only a few times, even if the stream arrives byte by byte', () => {
    const bytes = encodeStream(zeros(5000), options, 'request');
    const reader = new StreamReader(options, 'request');
    const set = vi.spyOn(Uint8Array.prototype, 'set');
    const last = Array.from(bytes, (byte) => reader.push(Uint8Array.of(byte))).at(-1);
    const copiedBytes = set.mock.calls.reduce((sum, [source]) => sum + source.length, 0);
    set.mockRestore();
    expect(last?.kind).toBe('user');
    expect(copiedBytes).toBeLessThan(5 * bytes.length);
  });

  it('truncates a remote error to 1,000 characters', () => {
    const bytes = encodeStream({ kind: 'error', error: 'x'.repeat(1001) }, options, 'request');
    expect(read(bytes)).toEqual({ kind: 'error', error: 'x'.repeat(1000) });
  });
});

it('round-trips a large, highly compressible packet', () => {
  const options = { ...plain, compress: true, maxPacketBytes: 60_000 };
  const packets = encodePacket([zeros(50_000)], options);
  expect(packets.flatMap((bytes) => decodePacket(bytes, options))).toHaveLength(1);
});

describe('serf push/pull state', () => {
  it('limits the total number of values, even across repeated fields', () => {
    const to = new Encoder();
    to.byte(2);
    to.mapHeader(21);
    for (let i = 0; i < 21; i += 1) {
      to.string('Events');
      to.arrayHeader(20_000);
      to.verbatim(new Uint8Array(20_000).fill(0xc0));
    }
    expect(() => decodeSerf(to.finish())).toThrow(`at most ${MAX_VALUES} values`);
  });

  it('decodes member names over 255 bytes as empty', () => {
    const exchange = (name: string) => ({
      kind: 'exchange' as const,
      time: 1,
      intentTimes: new Map([[name, 1]]),
      left: [name],
      eventTime: 1,
      events: [],
      queryTime: 1,
      states: [{ owner: name, version: 1, body: utf8('[]') }],
    });
    const longest = exchange('x'.repeat(255));
    expect(decodeSerf(encodeSerf(longest))).toEqual(longest);
    expect(decodeSerf(encodeSerf(exchange('x'.repeat(256))))).toEqual(exchange(''));
  });
});
