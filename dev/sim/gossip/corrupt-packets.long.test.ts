import { expect, it } from 'vitest';
import type { WireOptions } from '../../../addons/gossip/messages.ts';
import { GossipError } from '../../../addons/gossip/wire/errors.ts';
import {
  decodePacket,
  encodePacket,
  type PacketMessage,
} from '../../../addons/gossip/wire/packet.ts';
import { randomInteger, seededRandom } from '../../../internal/random.ts';
import { GossipCluster } from './gossip-cluster.ts';
import { findDisagreement } from './invariants.ts';
import { ScriptedCluster } from './scripted-cluster.ts';

const PACKETS = 100_000;
const wire: WireOptions = {
  keyring: null,
  label: '',
  compress: false,
  checksum: false,
  maxPacketBytes: 1400,
};

/** Records the packets of a small, busy cluster. */
async function recordPackets(): Promise<Uint8Array[]> {
  const sim = new ScriptedCluster(1);
  const packets: Uint8Array[] = [];
  sim.sockets.onPacket = (_from, _to, messages) => packets.push(...encodePacket(messages, wire));
  const [first, second] = await sim.startMany(5, { tags: { role: 'web' } });
  await sim.run(5000);
  first.gossip.sendEvent('event', Uint8Array.of(1, 2, 3), { coalesce: true });
  first.gossip.setLocalState('key', [1]);
  await sim.run(3000);
  second.machine.crash('kill');
  await sim.run(20_000);
  void first.gossip.leave();
  await sim.run(5000);
  return packets;
}

it('handles corrupt packets without crashing or exceeding memory limits', async () => {
  const packets = await recordPackets();
  const sim = new ScriptedCluster(2);
  const [target] = await sim.startMany(3);
  const random = seededRandom(3);
  const below = (limit: number) => randomInteger(random, 0, limit - 1);
  let accepted = 0;
  for (let i = 0; i < PACKETS; i += 1) {
    const packet = Uint8Array.from(packets[below(packets.length)] ?? []);
    for (let changes = below(4); changes >= 0; changes -= 1)
      packet[below(packet.length)] = below(256);
    try {
      sim.forge(target, ...decodePacket(packet, wire));
      accepted += 1;
    } catch (error) {
      if (!(error instanceof GossipError)) throw error;
    }
    if (i % 100 === 0) await sim.run(50);
  }
  expect(accepted).toBeGreaterThan(PACKETS / 2);
  const {
    members,
    former,
    broadcasts: news,
    relays,
    requests,
    events,
    queries,
    states,
  } = target.node;
  const all = [members, former, news, relays, requests, events, queries, states];
  const sizes = all.map(({ size }) => size);
  // Each collection's limit; most are never reached.
  [10_000, 1000, 4096, 1000, 1000, 512, 512, 10_000].forEach((limit, i) => {
    expect(sizes[i], `${sizes}`).toBeLessThanOrEqual(limit);
  });
});

it.each([1960, 2200])('sends decodable packets when started in the year %i', async (year) => {
  const sim = new GossipCluster(1, ({ id: name }, process) => {
    if (name === 'odd') process.jump(Date.UTC(year) - process.wallTime().getTime());
    return { name, seeds: ['members'] };
  });
  const sent: (readonly PacketMessage[])[] = [];
  sim.sockets.onPacket = (_from, _to, messages) => sent.push(messages);
  for (const name of ['usual', 'odd']) sim.machines.add(name).start();
  await sim.run(5000);
  expect(sim.members).toHaveLength(2);
  expect(findDisagreement(sim.members)).toBeNull();
  const packets = sent.flatMap((messages) => encodePacket(messages, wire));
  expect(packets.flatMap((packet) => decodePacket(packet, wire))).toHaveLength(sent.flat().length);
});
