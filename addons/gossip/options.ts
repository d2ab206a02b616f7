import { isIP } from 'node:net';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { base64ToBytes } from '../../internal/base64.ts';
import { copyBytes } from '../../internal/bytes.ts';
import { assertOptions, checkObject, throwInvalidSecret } from '../../internal/checks.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { quoteAddress } from '../../internal/redact.ts';
import { checkDuration, MAX_DURATION_MS } from '../../internal/time/check-duration.ts';
import { isBytes, isError } from '../../internal/type-guards.ts';
import { assertBoolean, assertString, listOf, oneOf, optional } from '../../internal/validators.ts';
import { type HostPort, splitHostPort } from '../../transport/internal.ts';
import { type GossipProfile, LAN_PROFILE, LOCAL_PROFILE, WAN_PROFILE } from './core/config.ts';
import type { Tags } from './tags.ts';
import { GossipError } from './wire/errors.ts';
import { MAX_LABEL_BYTES } from './wire/wire-limits.ts';

/**
 * Options for {@link createGossip}.
 *
 * @experimental
 */
export interface GossipOptions {
  /** This node's name: 1 to 128 characters, unique within the cluster. */
  readonly name: string;
  /**
   * The IP address and port to listen on, for both UDP and TCP. `[::]:7946` accepts IPv4 and IPv6.
   * Raft needs a separate port. Default: `0.0.0.0:7946`.
   */
  readonly bind?: string;
  /**
   * The IP address and port advertised to other members. Default: `bind`, or for a wildcard `bind`,
   * the first matching interface address that is neither loopback nor link-local.
   */
  readonly advertise?: string;
  /**
   * Members to join, such as `10.0.0.1:7946` or a DNS name with one or more addresses. The default
   * port is 7946. Seeds that are not live members are retried indefinitely. Default: none.
   */
  readonly seeds?: readonly string[];
  /** Key-value metadata visible to all members; at most 512 bytes when encoded. Default: none. */
  readonly tags?: Tags;
  /**
   * Encryption keys of 16, 24 or 32 bytes, either raw or base64-encoded as by `serf keygen`. The
   * first key encrypts; all are tried for decryption. Default: none, which disables encryption.
   */
  readonly secretKeys?: readonly (Uint8Array | string)[];
  /**
   * A cluster label of at most 255 bytes. Messages with a different label are rejected, which keeps
   * clusters separate. Default: empty.
   */
  readonly label?: string;
  /** Whether to compress outgoing messages. All members can decompress them. Default: true. */
  readonly compress?: boolean;
  /**
   * The memberlist timing preset: `lan` for one data center, `wan` for several, or `local` for one
   * machine. Default: `lan`.
   */
  readonly profile?: 'lan' | 'wan' | 'local';
  /**
   * Overrides for individual profile settings. Intervals must be at least 1 ms: unlike in Go, 0
   * does not disable a feature.
   */
  readonly config?: Partial<GossipProfile>;
  /**
   * The protocol that the other members use: `serf` (including Consul) or `memberlist` without
   * serf. A cluster cannot mix the two. Default: `serf`.
   */
  readonly protocol?: 'serf' | 'memberlist';
  /** A pino-compatible logger. Default: logs to standard error. */
  readonly logger?: Logger;
}

/** The default port for memberlist and serf. */
const DEFAULT_PORT = 7946;
const KEY_BYTES = [16, 24, 32];

function configError(text: string): GossipError {
  return new GossipError('ERR_GOSSIP_CONFIG', text);
}

/** Splits `host:port`; the port may be missing. */
export function splitAddress(given: string): HostPort {
  const address = given.trim();
  // Seeds are logged, so reject a URL with credentials instead of treating it as a host name.
  if (/[@?]/.test(address))
    throw configError(`expected host or host:port, got ${quoteAddress(address)}`);
  const hasPort = isIP(address) === 0 && /:\d+$/.test(address);
  if (!hasPort) return { host: address.replace(/^\[(.*)\]$/, '$1'), port: DEFAULT_PORT };
  try {
    return splitHostPort(address);
  } catch (error) {
    throw configError(isError(error) ? error.message : String(error));
  }
}

/** Like {@link splitAddress}, but rejects host names. */
function splitIPAddress(option: string, address: string): HostPort {
  const found = splitAddress(address);
  if (isIP(found.host) !== 0) return found;
  throw configError(`${option} must be an IP address with a port, got ${quoteAddress(address)}`);
}

/** True for `0.0.0.0` and `::`. */
export function isWildcardAddress(host: string): boolean {
  return /^(::ffff:(?=0\.))?[0.:]+$/i.test(host);
}

/** True if a socket bound to `bound` receives traffic sent to `host`. */
function listensOn(bound: string, host: string): boolean {
  if (!isWildcardAddress(bound)) return bound === host;
  return isIP(bound) === 6 || isIP(host) === 4;
}

/** An address of a network interface. */
type Interface = Pick<NetworkInterfaceInfo, 'address' | 'internal'>;

/** Returns the first externally reachable address that `bound` covers, preferring IPv4. */
function reachableHost(bound: string, interfaces: readonly Interface[]): string {
  const reachable = interfaces
    .filter(({ address, internal }) => !internal && !/^(169\.254\.|fe[89ab].:)/i.test(address))
    .map(({ address }) => address)
    .sort((one, other) => isIP(one) - isIP(other));
  const found = reachable.find((host) => listensOn(bound, host));
  if (found !== undefined) return found;
  const advice = reachable.length === 0 ? 'set advertise' : `for IPv6, bind [::]:${DEFAULT_PORT}`;
  throw configError(`no externally reachable address found for bind address ${bound}; ${advice}`);
}

/**
 * Resolves the bind and advertise addresses; port 0 means the port assigned by the OS. Throws
 * `ERR_GOSSIP_CONFIG` if the advertised address would be unreachable. A non-local address or a
 * different port is assumed to be forwarded.
 */
export function resolveLocalAddresses(
  options: Pick<GossipOptions, 'bind' | 'advertise'>,
  interfaces?: readonly Interface[],
): { readonly bind: HostPort; readonly advertise: HostPort } {
  const bind = splitIPAddress('bind', options.bind ?? `0.0.0.0:${DEFAULT_PORT}`);
  if (options.advertise === undefined && !isWildcardAddress(bind.host)) {
    return { bind, advertise: bind };
  }
  const own = interfaces ?? Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  if (options.advertise === undefined) {
    return { bind, advertise: { host: reachableHost(bind.host, own), port: bind.port } };
  }
  const advertise = splitIPAddress('advertise', options.advertise);
  if (isWildcardAddress(advertise.host)) {
    throw configError(
      `advertise must be an address that others can reach, got ${options.advertise}`,
    );
  }
  const isDirect =
    [0, bind.port].includes(advertise.port) && own.some((one) => one.address === advertise.host);
  if (!isDirect || listensOn(bind.host, advertise.host)) return { bind, advertise };
  throw configError(
    `advertise address ${options.advertise} is not covered by bind address ${bind.host}`,
  );
}

/** Returns the selected profile with the `config` overrides applied and validated. */
export function resolveProfile({ profile = 'lan', config }: GossipOptions): GossipProfile {
  const settings = { lan: LAN_PROFILE, wan: WAN_PROFILE, local: LOCAL_PROFILE }[profile];
  if (settings === undefined)
    throw configError(`profile must be lan, wan or local, got ${profile}`);
  assertOptions('config', config ?? {}, Object.keys(settings));
  const all = { ...settings, ...config };
  for (const [name, value] of Object.entries(all)) {
    // An interval of 0 would cause a busy loop.
    const min = name.endsWith('Interval') ? 1 : 0;
    if (typeof value === 'number' && value >= min) continue;
    throw configError(`config.${name} must be a number of ${min} or more, got ${value}`);
  }
  // The other durations may be very long on purpose, to disable a feature or never forget a member.
  for (const name of ['probeInterval', 'probeTimeout', 'gossipInterval', 'tcpTimeout'] as const)
    checkDuration(`config.${name}`, all[name], MAX_DURATION_MS, configError);
  if (all.probeTimeout < all.probeInterval) return all;
  throw configError('config.probeTimeout must be less than config.probeInterval');
}

/** Decodes and validates an encryption key. */
export function parseGossipKey(key: Uint8Array | string): Uint8Array {
  if (typeof key !== 'string' && !isBytes(key))
    throwInvalidSecret('key', 'a string or a Uint8Array', key);
  const bytes = typeof key === 'string' ? base64ToBytes(key) : copyBytes(key);
  if (bytes !== undefined && KEY_BYTES.includes(bytes.length)) return bytes;
  const got = bytes === undefined ? 'invalid base64' : `${bytes.length} bytes`;
  throw new GossipError('ERR_GOSSIP_KEY', `expected a key of 16, 24 or 32 bytes, got ${got}`);
}

/** Throws for an unknown option, a wrong type, or a name or label that is too long. */
export function checkOptions(options: GossipOptions): void {
  checkObject('options', 'an object with name', options);
  assertOptions('options', options, [
    'name',
    'bind',
    'advertise',
    'seeds',
    'tags',
    'secretKeys',
    'label',
    'compress',
    'profile',
    'config',
    'protocol',
    'logger',
  ]);
  for (const key of ['bind', 'advertise', 'label'] as const)
    optional(assertString)(key, options[key]);
  optional(listOf(assertString))('seeds', options.seeds);
  if (options.secretKeys !== undefined && !Array.isArray(options.secretKeys))
    throwInvalidSecret('secretKeys', 'an array', options.secretKeys);
  optional(assertBoolean)('compress', options.compress);
  optional(oneOf('serf', 'memberlist'))('protocol', options.protocol);
  const { name, label = '' } = options;
  if (typeof name !== 'string' || name === '' || name.length > 128) {
    throw configError(`name must have 1 to 128 characters, got ${JSON.stringify(name)}`);
  }
  if (Buffer.byteLength(label) > MAX_LABEL_BYTES) {
    throw configError(`label must have at most ${MAX_LABEL_BYTES} bytes`);
  }
}
