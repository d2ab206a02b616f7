import { ComponentLogger } from '../../internal/log/component-logger.ts';
import { rateLimitLogs } from '../../internal/log/rate-limit.ts';
import { systemRandom } from '../../internal/random.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { parseAddress } from './core/address.ts';
import { newGossipNode } from './core/node.ts';
import { MEMBERLIST_VERSIONS, SERF_VERSIONS } from './core/versions.ts';
import { Gossip } from './gossip.ts';
import { GossipKeys } from './gossip-keys.ts';
import type { WireOptions } from './messages.ts';
import { GossipNetwork } from './network.ts';
import {
  checkOptions,
  type GossipOptions,
  resolveLocalAddresses,
  resolveProfile,
  splitAddress,
} from './options.ts';
import { lookupHost } from './seeds.ts';
import { encodeTags } from './tags.ts';
import { packetCapacityBytes } from './wire/packet.ts';

/** Larger packets are often fragmented or dropped. Go: `UDPBufferSize`. */
const MAX_PACKET_BYTES = 1400;

/**
 * Starts a gossip node, which discovers cluster members and detects failures using the
 * hashicorp/memberlist and serf protocols. Go: `memberlist.Create`.
 *
 * Resolves once the node is listening. Other members appear as soon as a seed responds.
 *
 * @experimental
 * @returns the running node. Rejects with `ERR_GOSSIP_CONFIG`, `ERR_GOSSIP_KEY` or
 *   `ERR_GOSSIP_TOO_LARGE` for invalid options, or with the system error if the port is in use.
 *
 * @example
 * ```ts
 * import { createGossip } from 'quorate/gossip';
 *
 * const gossip = await createGossip({ name: 'a', bind: '127.0.0.1:0', tags: { role: 'web' } });
 * gossip.on('peer_failed', ({ peer }) => console.log(`${peer.name} is unreachable`));
 * console.log(gossip.members().map(({ name, status }) => `${name} is ${status}`));
 * await gossip.leave();
 * await gossip.close();
 * ```
 * ```text
 * [ 'a is alive' ]
 * ```
 */
export async function createGossip(options: GossipOptions): Promise<Gossip> {
  checkOptions(options);
  const { name, label = '', compress = true, seeds = [], tags = {}, secretKeys = [] } = options;
  const profile = resolveProfile(options);
  const meta = encodeTags(tags);
  const keys = secretKeys.length === 0 ? null : new GossipKeys(secretKeys);
  const wire: WireOptions = {
    keyring: keys,
    label,
    compress,
    checksum: true,
    maxPacketBytes: MAX_PACKET_BYTES,
  };
  const { bind, advertise } = resolveLocalAddresses(options);
  seeds.forEach(splitAddress);
  const logger = rateLimitLogs(new ComponentLogger('memberlist', options.logger), systemClock, 1);
  const speaksSerf = options.protocol !== 'memberlist';
  let gossip: Gossip | null = null;
  const network = await GossipNetwork.open({
    bind,
    wire,
    timeoutMs: profile.tcpTimeout,
    logger,
    onPacket: (messages, from) => gossip?.input({ kind: 'packet', messages, from }),
    onRequest: (requestID, message) => gossip?.input({ kind: 'request', requestID, message }),
  });
  const node = newGossipNode(
    { ...profile, packetBytes: packetCapacityBytes(wire), speaksSerf },
    systemRandom,
    {
      name,
      addr: parseAddress(advertise.host),
      port: advertise.port || network.port,
      meta,
      vsn: speaksSerf ? SERF_VERSIONS : MEMBERLIST_VERSIONS,
      incarnation: Math.floor(Date.now() / 1000),
    },
  );
  gossip = new Gossip({
    node,
    network,
    clock: systemClock,
    lookup: lookupHost,
    keys,
    logger,
    seeds,
  });
  return gossip;
}
