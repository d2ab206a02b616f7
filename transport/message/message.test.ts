import { describe, expect, it } from 'vitest';
import { utf8 } from '../../internal/bytes.ts';
import { decodeHello, decodeMessage, encodeHello, encodeMessage, Kind } from './message.ts';

const hello = { address: 'a', maxPayloadBytes: 65_536 };
const header = { kind: Kind.Hello, from: 1, to: 0, sequence: 0, stream: 0 };

describe('channel message codec', () => {
  it('round-trips the header and payload', () => {
    const largest = 2 ** 32 - 1;
    const sent = { kind: 255, from: largest, to: largest, sequence: largest, stream: -(2 ** 31) };
    const message = decodeMessage(encodeMessage(sent, [utf8('ab'), utf8('c')]), 25);
    expect(message).toEqual({ ...sent, payload: utf8('abc') });
    expect(decodeHello(encodeHello(hello).reduce((a, b) => Buffer.concat([a, b])))).toEqual(hello);
  });

  it('rejects a message with any single bit flipped', () => {
    const intact = new Uint8Array(encodeMessage(header, encodeHello(hello)));
    for (let bit = 0; bit < 8 * intact.length; bit += 1) {
      const corrupt = intact.slice();
      corrupt[bit >> 3] = (corrupt[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(() => decodeMessage(corrupt.buffer, 100)).toThrow(
        bit < 8 ? /^expected channel protocol version 1, got \d+/ : 'checksum mismatch',
      );
    }
  });

  it.each([
    ['text', 'hello', 'expected a binary message, got string'],
    ['null', null, 'expected a binary message, got object'],
    ['too short', new ArrayBuffer(21), 'expected a message of 22 to 100 bytes, got 21'],
    ['too long', new ArrayBuffer(101), 'expected a message of 22 to 100 bytes, got 101'],
  ])('rejects a message that is %s', (_what, data, text) => {
    expect(() => decodeMessage(data, 100)).toThrow(text);
  });

  it.each([
    ['no address', utf8('\0\u0001\0\0'), 'expected an address of 1 to 200 bytes, got 0'],
    ['an overlong address', utf8(`\0\u0001\0\0${'a'.repeat(201)}`), 'of 1 to 200 bytes, got 201'],
    [
      'too low a size limit',
      utf8('\0\0\0\u007fa'),
      'a message size limit of at least 256, got 127',
    ],
    ['a truncated size limit', utf8('abc'), 'expected a 4-byte count, got 3 bytes'],
  ])('rejects a hello with %s', (_what, payload, text) => {
    expect(() => decodeHello(payload)).toThrow(text);
  });
});
