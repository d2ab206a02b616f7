import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { isLong, SEED } from '../../../dev/fixtures/tier.ts';
import { collectGarbage } from '../../../dev/processes/peer/memory.ts';
import { concatBytes } from '../../../internal/bytes.ts';
import { type Random, randomInteger, seededRandom } from '../../../internal/random.ts';
import type { WireOptions } from '../messages.ts';
import { GossipError } from './errors.ts';
import { nodeCipher } from './node-cipher.ts';
import { decodePacket, encodePacket } from './packet.ts';
import { StreamReader } from './stream.ts';

const COUNT = isLong ? 1_000_000 : 20_000;
const MEBIBYTE = 1024 * 1024;

const url = new URL('../../../dev/interop/vectors/gossip.json', import.meta.url);
const vectors: readonly { readonly hex: string; readonly key?: string; readonly label?: string }[] =
  JSON.parse(readFileSync(url, 'utf8'));
/** Go's test vectors, except encrypted or labeled ones: those layers would stop most mutations. */
const seeds = vectors
  .filter(({ key, label, hex }) => (key ?? label) === undefined && hex.length < 2000)
  .map(({ hex }) => new Uint8Array(Buffer.from(hex, 'hex')));

const plain: WireOptions = {
  keyring: null,
  label: '',
  compress: false,
  checksum: false,
  maxPacketBytes: 60_000,
};
const layered: WireOptions = {
  ...plain,
  keyring: { keys: [new Uint8Array(16)], cipher: nodeCipher },
  label: 'blue',
  checksum: true,
};

function pick(random: Random): Uint8Array {
  return seeds[randomInteger(random, 0, seeds.length - 1)] ?? new Uint8Array(0);
}

/** Boundary values for msgpack lengths, widths and types. */
const EDGES = [0, 1, 0x7f, 0x80, 0x8f, 0x9f, 0xbf, 0xc0, 0xdb, 0xdd, 0xdf, 0xfe, 0xff];

/** Returns a test vector with bytes changed or inserted, truncated, or spliced with another. */
function mutate(random: Random): Uint8Array {
  let bytes: Uint8Array = pick(random).slice();
  for (let left = randomInteger(random, 1, 4); left > 0; left -= 1) {
    const at = randomInteger(random, 0, bytes.length);
    const byte = random.next() < 0.5 ? randomInteger(random, 0, 255) : EDGES[at % EDGES.length];
    const how = randomInteger(random, 0, 7);
    if (how < 5 && at < bytes.length) bytes[at] = byte ?? 0;
    else if (how === 5) bytes = concatBytes([bytes.subarray(0, at), pick(random)]);
    else if (how === 6) bytes = bytes.slice(0, at);
    else bytes = concatBytes([bytes.subarray(0, at), Uint8Array.of(byte ?? 0), bytes.subarray(at)]);
  }
  return bytes;
}

/** Returns the decoded result, or `null` if the input was cleanly rejected. */
function attempt<T>(decode: () => T): T | null {
  try {
    return decode();
  } catch (error) {
    if (error instanceof GossipError) return null;
    throw error;
  }
}

const timeout = 180_000 + COUNT;
it(`handles ${COUNT} corrupt messages without crashing or leaking memory`, { timeout }, () => {
  const random = seededRandom(SEED);
  // Capturing stack traces would dominate the run time.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  onTestFinished(() => {
    Error.stackTraceLimit = stackTraceLimit;
  });
  const usedBytes = (): number => {
    collectGarbage();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  };
  let accepted = 0;
  let beforeBytes = 0;
  for (let i = 0; i < COUNT; i += 1) {
    // Take the baseline after warm-up, since compiling code also allocates memory.
    if (i === 10_000) beforeBytes = usedBytes();
    const bytes = mutate(random);
    const messages = attempt(() => decodePacket(bytes, plain)) ?? [];
    accepted += messages.length;
    // Anything that decodes must survive re-encoding and decoding.
    if (i % 16 === 0) {
      for (const packet of encodePacket(messages, layered)) decodePacket(packet, layered);
    }
    const reader = new StreamReader(plain, 'response');
    const middle = randomInteger(random, 0, bytes.length);
    attempt(() => reader.push(bytes.subarray(0, middle)) ?? reader.push(bytes.subarray(middle)));
  }
  expect(accepted).toBeGreaterThan(COUNT / 100);
  expect(usedBytes() - beforeBytes).toBeLessThan(8 * MEBIBYTE);
});
