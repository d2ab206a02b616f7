import { constants, createPrivateKey, X509Certificate } from 'node:crypto';
import net from 'node:net';
import tls from 'node:tls';
import { checkObject } from '../../internal/checks.ts';
import type { Logger } from '../../internal/log/logger.ts';
import type { PartLogger } from '../../internal/log/part-logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import { newNetLogger } from '../loggers.ts';
import type { NetworkTransport } from '../network/network-transport.ts';
import type { NetworkTransportConfig } from '../network/network-transport-config.ts';
import { newTransportOver } from '../network/new-network-transport.ts';
import { maxIncomingConnections } from '../network/open-files.ts';
import { AcceptQueue } from './accept-queue.ts';
import { hostLookup } from './host-lookup.ts';
import { joinHostPort, listenOn, splitHostPort } from './socket-address.ts';
import { openSocket, readableError, SocketConnection, socketOptions } from './socket-connection.ts';
import type { StreamConnection, StreamLayer } from './stream-layer.ts';

/** Default time limit for a handshake. */
const DEFAULT_HANDSHAKE_TIMEOUT_MS = 10_000;

/** Maximum number of handshakes in progress; a new one ends the oldest. */
export const MAX_HANDSHAKES = 256;

type MinVersion = 'TLSv1.2' | 'TLSv1.3';

/** PEM text, as a string or as the bytes of a file. */
export type PEM = string | Buffer;

/** The certificate of this member, and the authorities it trusts. */
export interface TLSCredentials {
  /** The authorities that sign the members' certificates. Those of the system are not used. */
  readonly ca: PEM | PEM[];
  /** This member's certificate, followed by the intermediate ones. */
  readonly cert: PEM;
  /** The private key of the certificate. */
  readonly key: PEM;
  /** The passphrase of the private key, if it is encrypted. */
  readonly passphrase?: string;
  /** Revoked certificates, as lists signed by the authorities. */
  readonly crl?: PEM | PEM[];
}

/** Options of a {@link TLSStreamLayer}. */
export interface TLSOptions extends TLSCredentials {
  /**
   * A name that the certificate of every member must contain, in both directions, such as
   * `server.raft.internal`. Without it, a client checks the host that it dialled, and a server
   * accepts every certificate that the authorities signed.
   */
  readonly serverName?: string;
  /**
   * Restricts which certificates are accepted, in both directions: names, one of which a
   * certificate must contain, or a function that checks a certificate. Default: every certificate
   * that `serverName` and `ca` allow.
   */
  readonly allowedNames?: readonly string[] | ((certificate: tls.PeerCertificate) => boolean);
  /** The oldest TLS version to accept. Default `TLSv1.3`. */
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3';
  /** Limit for a handshake, in milliseconds, more than 0. Default 10,000. */
  readonly handshakeTimeout?: number;
  /** Logs every rejected peer. Default: the logger of the node. */
  readonly logger?: Logger;
}

function invalid(text: string, cause?: Error): RaftError {
  return new RaftError('ERR_INVALID_CONFIG', text, cause === undefined ? {} : { cause });
}

/** Without `ca`, Node would trust the system's authorities, and so almost every certificate. */
function checkAuthorities(ca: PEM | PEM[]): void {
  const authorities = Array.isArray(ca) ? ca : [ca];
  if (authorities.length === 0) throw invalid('ca must name an authority, got an empty list');
  for (const authority of authorities) {
    try {
      new X509Certificate(authority);
    } catch (error) {
      throw invalid('ca must be a certificate in PEM, got something else', asError(error));
    }
  }
}

/** The TLS context for both directions; throws if the credentials cannot be used. */
function contextOf(credentials: TLSCredentials, minVersion: MinVersion): tls.SecureContextOptions {
  const { ca, cert, key, passphrase, crl } = credentials;
  checkAuthorities(ca);
  const options = {
    ca,
    cert,
    key,
    ...(passphrase === undefined ? {} : { passphrase }),
    ...(crl === undefined ? {} : { crl }),
    minVersion,
    // No session resumption: every connection must present its certificate again.
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
  try {
    new X509Certificate(cert);
    createPrivateKey(passphrase === undefined ? key : { key, passphrase });
    tls.createSecureContext(options);
  } catch (error) {
    const cause = readableError(asError(error));
    throw invalid(`cert and key must be PEM and belong together: ${cause.message}`, cause);
  }
  return options;
}

/**
 * The remote address of a socket. A failed TLS socket has forgotten it, but the socket beneath has
 * not.
 */
function remoteAddressOf(socket: net.Socket): ServerAddress {
  for (const known of [socket, Reflect.get(socket, '_parent')]) {
    if (known instanceof net.Socket && known.remoteAddress !== undefined) {
      return joinHostPort(known.remoteAddress, known.remotePort ?? 0);
    }
  }
  return 'unknown';
}

/** Why a peer was rejected: its certificate, if that was checked, or else the error. */
function rejectionOf(socket: tls.TLSSocket, error: Error): Error {
  // Declared as an error, but it is the code of OpenSSL.
  const problem: unknown = socket.authorizationError;
  if (problem === null || problem === undefined) return readableError(error);
  const text = `expected a valid certificate of the peer: ${String(problem)}`;
  return new RaftError('ERR_TLS', text, { cause: error });
}

/**
 * TCP with TLS, in which both sides present a certificate. If the peer's certificate is missing,
 * expired, signed by another authority or issued for another name, the connection is closed before
 * any data is read, and the reason is logged. Made by {@link newTLSStreamLayer}. Beyond Go.
 */
export class TLSStreamLayer implements StreamLayer {
  /** Follows from how many files this process may open. */
  readonly maxConnections = maxIncomingConnections();
  // Limits unauthenticated clients: only members get further than the handshake.
  readonly #maxHandshakes = Math.min(MAX_HANDSHAKES, Math.floor(this.maxConnections / 2));
  readonly #server: tls.Server;
  readonly #address: ServerAddress;
  readonly #accepted = new AcceptQueue();
  readonly #logger: PartLogger;
  readonly #handshakeTimeoutMs: number;
  readonly #serverName: string | undefined;
  readonly #allowedNames: TLSOptions['allowedNames'];
  readonly #minVersion: MinVersion;
  /** Connections during their handshake, by remote address. */
  readonly #handshakes = new Map<ServerAddress, net.Socket>();
  #context: tls.SecureContext;

  /** @internal */
  constructor(server: tls.Server, address: ServerAddress, options: CheckedOptions) {
    this.#server = server;
    this.#address = address;
    this.#logger = newNetLogger(options.logger);
    this.#handshakeTimeoutMs = options.handshakeTimeout;
    this.#serverName = options.serverName;
    this.#allowedNames = options.allowedNames;
    this.#minVersion = options.minVersion;
    this.#context = tls.createSecureContext(options.context);
    server.on('connection', (socket: net.Socket) => this.#connected(socket));
    server.on('secureConnection', (socket) => this.#secured(socket));
    server.on('tlsClientError', (error, socket) =>
      this.#refuse(socket, rejectionOf(socket, error)),
    );
    server.on('error', (error) => this.#accepted.fail(error));
  }

  /** The next connection with a valid certificate. */
  accept(): Promise<StreamConnection> {
    return this.#accepted.next();
  }

  /** The advertised address, or else the bound one. */
  addr(): ServerAddress {
    return this.#address;
  }

  /** Stops listening and ends handshakes; connections that were accepted stay. */
  async close(): Promise<void> {
    this.#server.close();
    for (const socket of this.#handshakes.values()) socket.destroy();
    this.#accepted.close();
  }

  /**
   * Opens a connection. With TLS 1.3 the peer checks our certificate later: if it refuses it, not
   * this call fails, but the first request.
   *
   * @param timeout limit in milliseconds for everything; 0 for that of a handshake
   * @param signal gives up when aborted
   *
   * Throws a `RaftError`: `ERR_INVALID_ADDRESS`, or `ERR_DIAL` with the reason: the system's error,
   * or what is wrong with the certificate of the peer.
   */
  async dial(
    address: ServerAddress,
    timeout: number,
    signal?: AbortSignal,
  ): Promise<StreamConnection> {
    const name = this.#serverName ?? splitHostPort(address).host;
    const settings = {
      ...(net.isIP(name) === 0 ? { servername: name } : {}),
      checkServerIdentity: (_host: string, certificate: tls.PeerCertificate) =>
        tls.checkServerIdentity(name, certificate) ?? this.#checkMember(certificate),
      secureContext: this.#context,
      // Set explicitly: otherwise NODE_TLS_REJECT_UNAUTHORIZED=0 would turn the check off.
      rejectUnauthorized: true,
      // No ALPN: a Go program that offers h2 or http/1.1 would reject any other protocol.
    };
    const timeoutMs = timeout > 0 ? timeout : this.#handshakeTimeoutMs;
    const how = { address, event: 'secureConnect', timeoutMs, signal, names: hostLookup } as const;
    return openSocket((options) => tls.connect({ ...options, ...settings }), how);
  }

  /**
   * Replaces the credentials for new connections, so that a certificate can be renewed while the
   * node runs. Existing connections continue.
   *
   * Throws a `RaftError` (`ERR_INVALID_CONFIG`) if they cannot be used; then nothing changes.
   */
  setCredentials(credentials: TLSCredentials): void {
    const context = contextOf(credentials, this.#minVersion);
    this.#context = tls.createSecureContext(context);
    this.#server.setSecureContext(context);
  }

  /** Logs to `logger`, unless the options had one. A node calls this when it starts. */
  useLogger(logger: Logger): void {
    this.#logger.useLogger(logger);
  }

  #connected(socket: net.Socket): void {
    const address = remoteAddressOf(socket);
    // Clients without a valid certificate get no further, so they can only push out each other.
    const [oldest] = this.#handshakes;
    if (this.#handshakes.size >= this.#maxHandshakes && oldest !== undefined) {
      this.#handshakes.delete(oldest[0]);
      oldest[1].destroy();
    }
    this.#handshakes.set(address, socket);
    socket.once('close', () => {
      if (this.#handshakes.get(address) === socket) this.#handshakes.delete(address);
    });
  }

  #secured(socket: tls.TLSSocket): void {
    this.#handshakes.delete(remoteAddressOf(socket));
    const connection = new SocketConnection(socket);
    const certificate = socket.getPeerCertificate();
    const name = this.#serverName;
    const wrongName = name === undefined ? undefined : tls.checkServerIdentity(name, certificate);
    const rejection = wrongName ?? this.#checkMember(certificate);
    if (rejection === undefined) this.#accepted.push(connection);
    else this.#refuse(socket, rejection);
  }

  /** Why a valid certificate is not that of a member. */
  #checkMember(certificate: tls.PeerCertificate): Error | undefined {
    const allowed = this.#allowedNames;
    if (allowed === undefined) return undefined;
    try {
      const isMember =
        typeof allowed === 'function'
          ? allowed(certificate)
          : allowed.some((name) => tls.checkServerIdentity(name, certificate) === undefined);
      if (isMember) return undefined;
    } catch (error) {
      return asError(error); // a bad certificate must not end the process
    }
    const names = certificate.subjectaltname ?? `CN:${certificate.subject.CN}`;
    const expected = typeof allowed === 'function' ? '' : `: ${allowed.join(', ')}`;
    const text = `expected a certificate for one of allowedNames${expected}; got one for ${names}`;
    return new RaftError('ERR_TLS', text);
  }

  #refuse(socket: tls.TLSSocket, error: Error): void {
    const fields = { 'remote-address': remoteAddressOf(socket), error };
    this.#logger.warn(fields, 'refused connection');
    socket.destroy();
  }
}

/** Validated options with defaults. */
interface CheckedOptions {
  readonly context: tls.SecureContextOptions;
  readonly minVersion: MinVersion;
  readonly handshakeTimeout: number;
  readonly serverName: string | undefined;
  readonly allowedNames: TLSOptions['allowedNames'];
  readonly logger: Logger | undefined;
}

function checked(options: TLSOptions): CheckedOptions {
  checkObject('options', 'TLSOptions', options);
  const { minVersion = 'TLSv1.3', handshakeTimeout = DEFAULT_HANDSHAKE_TIMEOUT_MS } = options;
  if (!(Number.isFinite(handshakeTimeout) && handshakeTimeout > 0)) {
    throw invalid(`handshakeTimeout must be more than 0, got ${handshakeTimeout}`);
  }
  const context = contextOf(options, minVersion);
  const { serverName, allowedNames, logger } = options;
  if (Array.isArray(allowedNames) && allowedNames.length === 0) {
    throw invalid('allowedNames must have a name, got an empty list: nobody could be a member');
  }
  return { context, minVersion, handshakeTimeout, serverName, allowedNames, logger };
}

/**
 * Listens on a TCP address, for peers with a valid certificate.
 *
 * @param bindAddr `host:port` or `[ipv6]:port`; port 0 lets the system choose
 * @param advertise the address that peers use; `null` for the bound one
 * @param options the certificate of this member, and which others it accepts
 *
 * Rejects with a `RaftError`: `ERR_INVALID_CONFIG` for invalid options, before it listens,
 * `ERR_NOT_ADVERTISABLE` if there is no concrete address to tell peers, `ERR_OPEN_FILES` if the
 * process may open too few files; and with the system's error if the address cannot be bound.
 * Beyond Go.
 */
export async function newTLSStreamLayer(
  bindAddr: string,
  advertise: ServerAddress | null,
  options: TLSOptions,
): Promise<TLSStreamLayer> {
  const settings = checked(options);
  const server = tls.createServer({
    ...socketOptions,
    ...settings.context,
    requestCert: true,
    rejectUnauthorized: true,
    handshakeTimeout: settings.handshakeTimeout,
  });
  const address = await listenOn(server, bindAddr, advertise);
  return new TLSStreamLayer(server, address, settings);
}

/**
 * A transport over TLS with a certificate on both sides: `newTCPTransportWithConfig` over a {@link
 * TLSStreamLayer}. Beyond Go, where users write the stream layer.
 *
 * @param bindAddr `host:port` or `[ipv6]:port`; port 0 lets the system choose
 * @param advertise the address that peers use; `null` for the bound one
 * @param tls the certificate of this member, and which others it accepts
 * @param config all other options; its logger also reports refused peers
 *
 * Rejects like {@link newTLSStreamLayer}, and with the errors of {@link NetworkTransport}.
 *
 * @example
 * ```ts
 * import { readFileSync } from 'node:fs';
 * import { newTLSTransport } from 'quorate/transport';
 *
 * export const openTransport = () =>
 *   newTLSTransport(
 *     '10.0.0.1:7000',
 *     null,
 *     {
 *       ca: readFileSync('ca.pem'),
 *       cert: readFileSync('n1.pem'),
 *       key: readFileSync('n1-key.pem'),
 *       serverName: 'server.raft.internal',
 *     },
 *     { maxPool: 3, timeout: 10_000 },
 *   );
 * ```
 */
export async function newTLSTransport(
  bindAddr: string,
  advertise: ServerAddress | null,
  tls: TLSOptions,
  config: Omit<NetworkTransportConfig, 'stream'>,
): Promise<NetworkTransport> {
  checkObject('config', 'an object with maxPool and timeout', config);
  const { logger } = config;
  const options = logger === undefined ? tls : { logger, ...tls };
  return newTransportOver(await newTLSStreamLayer(bindAddr, advertise, options), config);
}
