import { once } from 'node:events';
import net from 'node:net';
import { RaftError } from '../../internal/raft-error.ts';
import { quoteAddress } from '../../internal/redact.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import { checkOpenFiles } from '../network/open-files.ts';

/** The error for a bound address that peers cannot use. Go: `errNotAdvertisable`. */
function notAdvertisable(address: string): RaftError {
  return new RaftError(
    'ERR_NOT_ADVERTISABLE',
    `local bind address is not advertisable: expected a concrete address, got ${address}`,
  );
}

/** A host and a port. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** What is left of a URL, a list, a template or a file. Resolvers differ in what else they accept. */
const NOT_IN_HOST = /[\s\p{Cc}\p{Cf}/\\,;=?#"`${}<>]/u;

/** Parses `host:port` or `[ipv6]:port`. Throws `ERR_INVALID_ADDRESS` for anything else. */
export function splitHostPort(address: string): HostPort {
  const match = /^(?:\[([^\]]*)\]|([^:@[\]]*)):(\d{1,5})$/.exec(address);
  const port = Number(match?.[3]);
  const host = match?.[1] ?? match?.[2] ?? '';
  if (match === null || !(port <= 65_535) || NOT_IN_HOST.test(host)) {
    throw new RaftError(
      'ERR_INVALID_ADDRESS',
      `expected an address of the form host:port or [ipv6]:port, got ${quoteAddress(address)}`,
    );
  }
  return { host, port };
}

/**
 * Throws `ERR_INVALID_ADDRESS` unless `address` names one server. With a wildcard host, every machine
 * would dial itself.
 */
export function assertDialable(address: ServerAddress): void {
  const { host, port } = splitHostPort(address);
  if (port !== 0 && !isUnspecified(host)) return;
  const wanted = port === 0 ? 'a port other than 0' : 'a host that other servers can reach';
  const text = `expected an address with ${wanted}, got ${quoteAddress(address)}`;
  throw new RaftError('ERR_INVALID_ADDRESS', text);
}

/** Formats an address; the inverse of {@link splitHostPort}. */
export function joinHostPort(host: string, port: number): ServerAddress {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

function isUnspecified(host: string): boolean {
  return /^(?:[0:.]*|[0:]+:ffff:(?:0+:0+|0\.0\.0\.0))$/i.test(host);
}

/** True if `bound` is a loopback address, reachable only from this machine. */
export function isLoopback(bound: ReturnType<net.Server['address']>): boolean {
  if (bound === null || typeof bound === 'string') return false;
  return bound.address === '::1' || /^(::ffff:)?127\./.test(bound.address);
}

/** Returns the address to advertise: `advertise` if set, otherwise the bound address. */
function advertisedAddress(server: net.Server, advertise: ServerAddress | null): ServerAddress {
  if (advertise !== null) {
    if (isUnspecified(splitHostPort(advertise).host)) throw notAdvertisable(advertise);
    return advertise;
  }
  const bound = server.address();
  if (bound === null || typeof bound === 'string') {
    throw new RaftError('ERR_NOT_TCP', 'local address is not a TCP address');
  }
  const address = joinHostPort(bound.address, bound.port);
  if (isUnspecified(bound.address)) throw notAdvertisable(address);
  return address;
}

/**
 * True if the listener accepts both IPv4 and IPv6. As in Go, that includes `0.0.0.0`. However,
 * peers that dial an IPv4 address never need IPv6, and a firewall may not cover it.
 */
function isDualStack(host: string, advertise: ServerAddress | null): boolean {
  if (host !== '0.0.0.0') return host === '';
  return advertise !== null && !net.isIPv4(splitHostPort(advertise).host);
}

/** An address from a file ends in a line break. {@link splitHostPort} reports a wrong type. */
function trimAddress<T>(address: string | T): string | T {
  return typeof address === 'string' ? address.trim() : address;
}

/**
 * Binds `server` to `givenBind` and resolves with the address to advertise. Closes the server and
 * rejects if that address is not advertisable. Rejects with `ERR_OPEN_FILE_LIMIT` if the file
 * descriptor limit is too low.
 */
export async function listenOn(
  server: net.Server,
  givenBind: string,
  givenAdvertise: ServerAddress | null,
): Promise<ServerAddress> {
  const { host, port } = splitHostPort(trimAddress(givenBind));
  const advertise = trimAddress(givenAdvertise);
  checkOpenFiles();

  // Without `exclusive`, node:cluster workers would share the port and get each other's requests.
  const where = { port, exclusive: true };
  // Without a host, Node.js listens on `::`, or on `0.0.0.0` if the machine has no IPv6.
  server.listen(isDualStack(host, advertise) ? where : { ...where, host });
  await once(server, 'listening');
  try {
    return advertisedAddress(server, advertise);
  } catch (error) {
    server.close();
    throw error;
  }
}
