import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { RaftError } from '../../internal/raft-error.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import { hostLookup } from './host-lookup.ts';
import { splitHostPort } from './socket-address.ts';

const LOOKUP_TIMEOUT_MS = 10_000;

/** Returns the source IP for `address`. A UDP connect sends nothing, so the host may be down. */
async function sourceIPFor(address: ServerAddress): Promise<string> {
  const { host, port } = splitHostPort(address);
  const found = await hostLookup.find(host, AbortSignal.timeout(LOOKUP_TIMEOUT_MS));
  // IPv4 comes first, because a name may have an IPv6 address to which there is no route.
  const [to] = found.toSorted((one, other) => one.family - other.family);
  const socket = createSocket(to?.family === 6 ? 'udp6' : 'udp4');
  try {
    socket.connect(port, to?.address);
    await once(socket, 'connect');
    return socket.address().address;
  } finally {
    socket.close();
  }
}

/**
 * Returns the local IP address used to reach the first routable entry in `addresses`. Rejects with
 * `ERR_NOT_ADVERTISABLE` if none is routable.
 */
export async function detectLocalIP(addresses: readonly ServerAddress[]): Promise<string> {
  const errors: string[] = [];
  for (const address of addresses) {
    try {
      return await sourceIPFor(address);
    } catch (error) {
      errors.push(`${address}: ${asError(error).message}`);
    }
  }
  const text = `no route to any other server (${errors.join('; ')})`;
  throw new RaftError(
    'ERR_NOT_ADVERTISABLE',
    `${text}: check the hostnames, or set the address explicitly`,
  );
}
