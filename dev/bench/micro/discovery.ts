import { Socket } from 'node:dgram';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { createGossip, type Gossip } from '../../../gossip/index.ts';
import type { WireOptions } from '../../../gossip/messages.ts';
import { nodeCipher } from '../../../gossip/wire/node-cipher.ts';
import { decodePacket, encodePacket } from '../../../gossip/wire/packet.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { ScriptedCluster } from '../../sim/gossip/scripted-cluster.ts';
import { shown, tableHead, tableRow } from '../report/report.ts';

/** For each size of a cluster; virtual time for simulated ones. */
const SECONDS = 20;
const REAL_SIZE = 10;
const SIMULATED_SIZES = [100, 500];
const key = new Uint8Array(32);
const tags = { role: 'web' };
const wire: WireOptions = {
  keyring: { keys: [key], cipher: nodeCipher },
  label: '',
  compress: true,
  checksum: true,
  maxPacketBytes: 1400,
};

/** What one member of a quiet cluster does in a second. */
interface DiscoveryCost {
  readonly members: number;
  /** Packets that it sends. */
  readonly packets: number;
  /** Their sizes together. */
  readonly bytes: number;
  /** Milliseconds of processor time. */
  readonly busyMs: number;
}

/** The members of this process, with sockets of their own. */
async function costOfReal(seconds: number): Promise<DiscoveryCost> {
  let [packets, bytes] = [0, 0];
  const watch = (message: unknown): void => {
    const { socket }: { readonly socket?: unknown } = Object(message);
    if (!(socket instanceof Socket)) return;
    socket.on('message', ({ length }) => {
      packets += 1;
      bytes += length;
    });
  };
  subscribe('udp.socket', watch);
  const members: Gossip[] = [];
  try {
    const options = { bind: '127.0.0.1:0', tags, secretKeys: [key], logger: silentLogger };
    for (let i = 0; i < REAL_SIZE; i += 1) {
      const seeds = members.slice(0, 1).map(({ address }) => address);
      members.push(await createGossip({ ...options, name: `m${i}`, seeds }));
    }
    // Until all of them know each other.
    await sleep((seconds * 1000) / 2);
    [packets, bytes] = [0, 0];
    const before = process.cpuUsage();
    await sleep(seconds * 1000);
    const { user, system } = process.cpuUsage(before);
    const memberSeconds = REAL_SIZE * seconds;
    return {
      members: REAL_SIZE,
      packets: packets / memberSeconds,
      bytes: bytes / memberSeconds,
      busyMs: (user + system) / 1000 / memberSeconds,
    };
  } finally {
    unsubscribe('udp.socket', watch);
    await Promise.all(members.map((member) => member.close()));
  }
}

/** Members are simulated, but each packet is encrypted, compressed, and read again. */
async function costOfSimulated(members: number, seconds: number): Promise<DiscoveryCost> {
  const sim = new ScriptedCluster(1);
  await sim.startMany(members, { tags });
  // Until all of them know each other.
  await sim.run((seconds * 1000) / 2);
  let [packets, bytes] = [0, 0];
  sim.sockets.onPacket = (_from, _to, messages) => {
    for (const packet of encodePacket(messages, wire)) {
      packets += 1;
      bytes += packet.length;
      decodePacket(packet, wire);
    }
  };
  const startMs = performance.now();
  await sim.run(seconds * 1000);
  const busyMs = performance.now() - startMs;
  const memberSeconds = members * seconds;
  return {
    members,
    packets: packets / memberSeconds,
    bytes: bytes / memberSeconds,
    busyMs: busyMs / memberSeconds,
  };
}

function print({ members, packets, bytes, busyMs }: DiscoveryCost): void {
  console.log(tableRow([members, packets, bytes, busyMs].map((value) => shown(value))));
}

/** Prints what each member does in a second, in clusters of several sizes. */
export async function run(): Promise<void> {
  console.log(tableHead(['members', 'packets/s', 'bytes/s', 'CPU ms/s']).join('\n'));
  print(await costOfReal(SECONDS));
  // The first run is slower, until the code is compiled.
  await costOfSimulated(100, SECONDS);
  for (const members of SIMULATED_SIZES) print(await costOfSimulated(members, SECONDS));
}
