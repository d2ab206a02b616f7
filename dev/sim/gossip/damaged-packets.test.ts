import { expect, it } from 'vitest';
import type { GossipInput } from '../../../gossip/core/input.ts';
import type { WireOptions } from '../../../gossip/messages.ts';
import { GossipError } from '../../../gossip/wire/errors.ts';
import { decodePacket, encodePacket } from '../../../gossip/wire/packet.ts';
import { randomInteger, seededRandom } from '../../../internal/random.ts';
import { SimulatedGossip } from './simulated-gossip.ts';

const PACKETS = 100_000;
const wire: WireOptions = {
  keyring: null,
  label: '',
  compress: false,
  checksum: false,
  maxPacketBytes: 1400,
};

/** The packets of a small cluster in which much happens. */
function recordPackets(): Uint8Array[] {
  const sim = new SimulatedGossip(1);
  const packets: Uint8Array[] = [];
  sim.onPacket = (_, input) => {
    if (input.kind === 'packet') packets.push(...encodePacket(input.messages, wire));
  };
  const [first, second] = sim.startMany(5, { tags: { role: 'web' } });
  if (first === undefined || second === undefined) return expect.fail('no member');
  sim.run(5000);
  const payload = Uint8Array.of(1, 2, 3);
  sim.input(first, { kind: 'sendEvent', name: 'event', payload, coalesce: true });
  const entries = new Map([['key', { json: '[1]', expiresAtMs: null }]]);
  sim.input(first, { kind: 'setState', entries });
  sim.run(3000);
  sim.kill(second);
  sim.run(20_000);
  sim.input(first, { kind: 'leave' });
  sim.run(5000);
  return packets;
}

it('damaged packets crash no member and fill no memory', () => {
  const packets = recordPackets();
  const sim = new SimulatedGossip(2);
  const [target] = sim.startMany(3);
  if (target === undefined) return expect.fail('no member');
  const random = seededRandom(3);
  const below = (limit: number) => randomInteger(random, 0, limit - 1);
  let accepted = 0;
  for (let i = 0; i < PACKETS; i += 1) {
    const packet = Uint8Array.from(packets[below(packets.length)] ?? []);
    for (let changes = below(4); changes >= 0; changes -= 1)
      packet[below(packet.length)] = below(256);
    try {
      const messages = decodePacket(packet, wire);
      const input: GossipInput = { kind: 'packet', from: target.endpoint, messages };
      sim.input(target, input);
      accepted += 1;
    } catch (error) {
      if (!(error instanceof GossipError)) throw error;
    }
    if (i % 100 === 0) sim.run(50);
  }
  expect(accepted).toBeGreaterThan(PACKETS / 2);
  const { members, former, news, relays, requests, events, queries, states } = target.node;
  const all = [members, former, news, relays, requests, events, queries, states];
  const sizes = all.map(({ size }) => size);
  // The limits of each; most are never reached.
  [10_000, 1000, 4096, 1000, 1000, 512, 512, 10_000].forEach((limit, i) => {
    expect(sizes[i], `${sizes}`).toBeLessThanOrEqual(limit);
  });
});
