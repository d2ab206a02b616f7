import { describe, expect, it } from 'vitest';
import { bytesEqual, concatBytes, utf8 } from '../../../internal/bytes.ts';
import { seededRandom } from '../../../internal/random.ts';
import type { Keyring, PushPullMessage, WireOptions } from '../messages.ts';
import { GossipError, type GossipErrorCode } from './errors.ts';
import { compress, decompress } from './lzw.ts';
import { nodeCipher } from './node-cipher.ts';
import {
  decodePacket,
  encodePacket,
  messageBytes,
  type PacketMessage,
  packetCapacityBytes,
} from './packet.ts';
import { encodeStream, StreamReader } from './stream.ts';
import { MAX_PUSH_PULL_NODES, MAX_STATE_BYTES, MAX_STREAM_BYTES } from './wire-limits.ts';

const plain: WireOptions = {
  keyring: null,
  label: '',
  compress: false,
  checksum: false,
  maxPacketBytes: 1400,
};

function ring(...keys: number[]): Keyring {
  return { keys: keys.map((byte) => new Uint8Array(32).fill(byte)), cipher: nodeCipher };
}

function user(text: string): PacketMessage {
  return { kind: 'user', payload: utf8(text) };
}

function codeOf(act: () => unknown): GossipErrorCode | null {
  try {
    act();
    return null;
  } catch (error) {
    if (error instanceof GossipError) return error.code;
    throw error;
  }
}

function packet(message: PacketMessage, options: Partial<WireOptions>): Uint8Array {
  const [bytes] = encodePacket([message], { ...plain, ...options });
  return bytes ?? expect.fail('there is no packet');
}

describe('LZW', () => {
  it('round-trips inputs of lengths around the point where the code table fills', () => {
    const random = seededRandom(1);
    const noise = Uint8Array.from({ length: 9000 }, () => random.next() * 256);
    const lengths = [0, 1, 2, 255, 256, 257, 3830, 3836, 3837, 3838, 3839, 3840, 3841, 7700, 9000];
    for (const length of lengths) {
      const text = noise.subarray(0, length);
      expect(bytesEqual(decompress(compress(text), 10_000), text)).toBe(true);
    }
    const same = new Uint8Array(100_000).fill(97);
    expect(bytesEqual(decompress(compress(same), 100_000), same)).toBe(true);
  });

  it('rejects output that exceeds the limit', () => {
    const bomb = compress(new Uint8Array(100_000));
    expect(bomb.length).toBeLessThan(1000);
    expect(codeOf(() => decompress(bomb, 99_999))).toBe('ERR_GOSSIP_TOO_LARGE');
  });

  it('rejects undefined codes and a missing end code', () => {
    expect(codeOf(() => decompress(Uint8Array.of(0xff, 0xff), 100))).toBe('ERR_GOSSIP_MALFORMED');
    const whole = compress(utf8('abc'));
    expect(codeOf(() => decompress(whole.subarray(0, -2), 100))).toBe('ERR_GOSSIP_MALFORMED');
  });
});

describe('packet codec', () => {
  it('packs messages into few packets without exceeding maxPacketBytes', () => {
    const messages = Array.from({ length: 700 }, (_, i) => user('x'.repeat(i % 50)));
    for (const options of [
      plain,
      { ...plain, keyring: ring(1), label: 'blue', checksum: true },
      { ...plain, maxPacketBytes: 60_000 },
    ]) {
      const packets = encodePacket(messages, options);
      expect(Math.max(...packets.map(({ length }) => length))).toBeLessThanOrEqual(
        options.maxPacketBytes,
      );
      expect(packets.flatMap((bytes) => decodePacket(bytes, options))).toEqual(messages);
      const neededBytes = messages.reduce((sum, message) => sum + messageBytes(message), 0);
      const fewest = Math.max(neededBytes / packetCapacityBytes(options), messages.length / 255);
      expect(packets.length).toBeLessThanOrEqual(Math.ceil(fewest) + 1);
    }
  });

  it('rejects a message that is larger than a packet', () => {
    const room = packetCapacityBytes(plain);
    expect(packet(user('x'.repeat(room - 3)), {})).toHaveLength(room - 2);
    expect(codeOf(() => packet(user('x'.repeat(room - 2)), {}))).toBe('ERR_GOSSIP_TOO_LARGE');
  });

  it('rejects a packet with the wrong label, key or checksum, or without encryption', () => {
    const read = (bytes: Uint8Array, options: Partial<WireOptions>) =>
      codeOf(() => decodePacket(bytes, { ...plain, ...options }));
    const message = user('hello');
    expect(read(packet(message, { label: 'blue' }), {})).toBe('ERR_GOSSIP_LABEL_MISMATCH');
    expect(read(packet(message, {}), { label: 'blue' })).toBe('ERR_GOSSIP_LABEL_MISMATCH');
    expect(read(packet(message, { keyring: ring(1) }), { keyring: ring(2) })).toBe(
      'ERR_GOSSIP_DECRYPT',
    );
    expect(read(packet(message, {}), { keyring: ring(1) })).toBe('ERR_GOSSIP_DECRYPT');
    expect(read(packet(message, { keyring: ring(1) }), {})).toBe('ERR_GOSSIP_MALFORMED');
    const sealed = packet(message, { keyring: ring(1), label: 'blue' });
    const relabeled = concatBytes([Uint8Array.of(244, 3), utf8('red'), sealed.subarray(6)]);
    expect(read(relabeled, { keyring: ring(1), label: 'red' })).toBe('ERR_GOSSIP_DECRYPT');
    const summed = packet(message, { checksum: true });
    summed[summed.length - 1] = 0;
    expect(read(summed, {})).toBe('ERR_GOSSIP_MALFORMED');
  });

  it('decrypts with any key in the keyring', () => {
    const bytes = packet(user('hello'), { keyring: ring(1) });
    expect(decodePacket(bytes, { ...plain, keyring: ring(3, 2, 1) })).toEqual([user('hello')]);
  });

  it('skips invalid parts of a compound message and keeps the rest', () => {
    const parts = [
      packet(user('first'), {}),
      Uint8Array.of(99, 1),
      encodePacket([user('a'), user('b')], plain)[0] ?? expect.fail('there is no packet'),
      packet(user('last'), {}),
    ];
    const lengths = parts.flatMap(({ length }) => [length >> 8, length & 255]);
    const bytes = concatBytes([Uint8Array.of(7, parts.length, ...lengths), ...parts]);
    expect(decodePacket(bytes, plain)).toEqual([user('first'), user('last')]);
    // Truncate the last part.
    expect(decodePacket(bytes.subarray(0, -1), plain)).toEqual([user('first')]);
    expect(codeOf(() => decodePacket(bytes.subarray(0, 12), plain))).toBe('ERR_GOSSIP_MALFORMED');
  });
});

const addr = Uint8Array.of(10, 0, 0, 1);
const vsn = Uint8Array.of(1, 5, 2, 2, 5, 5);
const node = { name: 'a', addr, port: 1, meta: utf8('m'), incarnation: 1, vsn };

function pushPull(nodes: PushPullMessage['nodes'], stateBytes = 0): PushPullMessage {
  return { kind: 'pushPull', join: true, nodes, userState: new Uint8Array(stateBytes) };
}

function readStream(bytes: Uint8Array, options: WireOptions = plain) {
  return new StreamReader(options, 'request').push(bytes);
}

describe('stream codec', () => {
  const message = pushPull(
    Array.from({ length: 30 }, (_, i) => ({ ...node, name: `n${i}`, status: 'alive' })),
    500,
  );

  it.each([
    ['plain', plain],
    ['compressed', { ...plain, compress: true }],
    ['encrypted', { ...plain, keyring: ring(1), label: 'blue' }],
    ['compressed and encrypted', { ...plain, compress: true, keyring: ring(1), label: 'blue' }],
  ])('returns the message exactly once, regardless of chunk size: %s', (_name, options) => {
    for (const role of ['request', 'response'] as const) {
      const bytes = encodeStream(message, options, role);
      for (const size of [1, 7, 1000]) {
        const reader = new StreamReader(options, role);
        const found = [];
        for (let at = 0; at < bytes.length; at += size) {
          found.push(reader.push(bytes.subarray(at, at + size)));
        }
        expect(found.pop()).toEqual(message);
        expect(found.every((early) => early === null)).toBe(true);
        expect(reader.push(Uint8Array.of(1, 2, 3))).toBeNull();
      }
    }
  });

  it('skips invalid members in a push/pull and keeps the rest', () => {
    const nodes = [
      { ...node, addr: Uint8Array.of(1, 2, 3) },
      { ...node, name: '' },
      { ...node, name: 'x'.repeat(256) },
      { ...node, vsn: Uint8Array.of(1) },
      { ...node, meta: new Uint8Array(513) },
      node,
    ].map((each) => ({ ...each, status: 'left' as const }));
    expect(readStream(encodeStream(pushPull(nodes), plain, 'request'))).toEqual(
      pushPull(nodes.slice(-1)),
    );
  });

  it('rejects a stream as soon as a header declares an out-of-range size', () => {
    const header = (nodes: number, stateBytes: number) => {
      const number = (value: number) => {
        const bytes = new Uint8Array(5);
        bytes[0] = 0xd2;
        new DataView(bytes.buffer).setInt32(1, value);
        return bytes;
      };
      return concatBytes([
        Uint8Array.of(6, 0x82, 0xa5),
        utf8('Nodes'),
        number(nodes),
        Uint8Array.of(0xac),
        utf8('UserStateLen'),
        number(stateBytes),
      ]);
    };
    expect(readStream(header(MAX_PUSH_PULL_NODES, MAX_STATE_BYTES))).toBeNull();
    for (const [nodes, stateBytes] of [
      [MAX_PUSH_PULL_NODES + 1, 0],
      [-1, 0],
      [0, MAX_STATE_BYTES + 1],
      [0, -1],
    ] as const) {
      expect(codeOf(() => readStream(header(nodes, stateBytes)))).toBe('ERR_GOSSIP_MALFORMED');
    }
    const options = { ...plain, keyring: ring(1) };
    const sealed = Uint8Array.of(10, 0xff, 0, 0, 0);
    expect(codeOf(() => readStream(sealed, options))).toBe('ERR_GOSSIP_TOO_LARGE');
  });

  it('rejects a stream that exceeds MAX_STREAM_BYTES', () => {
    const reader = new StreamReader(plain, 'request');
    const chunk = new Uint8Array(MAX_STREAM_BYTES / 2);
    chunk.set(Uint8Array.of(8, 0x81, 0xa1, 0x3f, 0xdb, 0x07, 0xff, 0xff, 0xff));
    expect(reader.push(chunk)).toBeNull();
    expect(reader.push(chunk)).toBeNull();
    expect(codeOf(() => reader.push(Uint8Array.of(1)))).toBe('ERR_GOSSIP_TOO_LARGE');
  });

  it('rejects non-stream type bytes, such as those of Raft RPCs', () => {
    for (const type of [1, 3, 4, 5, 7, 11, 12, 14, 244]) {
      expect(codeOf(() => new StreamReader(plain, 'response').push(Uint8Array.of(type)))).toBe(
        'ERR_GOSSIP_MALFORMED',
      );
    }
  });
});
