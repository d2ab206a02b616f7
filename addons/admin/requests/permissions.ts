import type { Logger } from '../../../internal/log/logger.ts';
import { rateLimitLogs } from '../../../internal/log/rate-limit.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { printable } from '../../../internal/text.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import type { StreamConnection } from '../../../transport/index.ts';
import type { Caller } from './request.ts';
import { newChallenge, verifyProof } from './token.ts';

/** A caller and its authentication state. */
export interface KnownCaller extends Pick<Caller, 'name' | 'permission'> {
  /** True if the caller authenticated with the token on this connection. */
  readonly hasToken: boolean;
}

/** Authenticates callers and determines each connection's permission. */
export class Authorizer {
  readonly #token: string;
  readonly #log: Logger;
  readonly #challenges = new WeakMap<StreamConnection, Uint8Array>();
  readonly #authenticated = new WeakSet<StreamConnection>();

  /** @param token empty if the node has none */
  constructor(token: string, logger: Logger, clock: Pick<Clock, 'monotonicMs'>) {
    this.#token = token;
    this.#log = rateLimitLogs(logger, clock, 1);
  }

  identifyCaller(stream: StreamConnection): KnownCaller {
    const { origin, remoteAddress } = stream;
    const hasToken = this.#authenticated.has(stream);
    const isAdmin = hasToken || origin?.kind === 'member' || origin?.kind === 'loopback';
    const name = origin?.name === undefined ? remoteAddress : `${remoteAddress} (${origin.name})`;
    return { name: printable(name), permission: isAdmin ? 'admin' : 'status', hasToken };
  }

  /** The bytes that the caller on this connection must sign. */
  challenge(stream: StreamConnection): Uint8Array {
    if (!this.#acceptsToken(stream)) throw this.permissionError('token authentication', stream);
    return this.#challenges.getOrInsertComputed(stream, newChallenge);
  }

  /** Grants the connection admin permission if `proof` is valid; throws otherwise. */
  async authenticate(stream: StreamConnection, proof: Uint8Array): Promise<void> {
    const challenge = this.#challenges.get(stream);
    if (challenge === undefined) throw this.permissionError('token authentication', stream);
    if (await verifyProof(proof, this.#token, challenge))
      return void this.#authenticated.add(stream);
    this.#log.warn(
      { caller: this.identifyCaller(stream).name },
      'rejected an incorrect admin token',
    );
    const text = "authentication failed: QUORATE_ADMIN_TOKEN does not match the server's token";
    throw new RaftError('ERR_PERMISSION_DENIED', text);
  }

  /** Returns the error that tells a status-only caller how to get permission for `what`. */
  permissionError(what: string, stream: StreamConnection): RaftError {
    if (this.#acceptsToken(stream)) {
      const text = `"${what}" requires authentication: set QUORATE_ADMIN_TOKEN to the server's token`;
      return new RaftError('ERR_UNAUTHENTICATED', text);
    }
    return new RaftError(
      'ERR_PERMISSION_DENIED',
      `"${what}" is not permitted: ${adviceFor(stream)}`,
    );
  }

  #acceptsToken({ origin }: StreamConnection): boolean {
    return origin?.kind === 'network' && this.#token !== '';
  }
}

function adviceFor({ origin }: StreamConnection): string {
  if (origin === undefined) {
    return 'this port allows only status requests, because its stream layer does not identify callers';
  }
  if (origin.kind === 'reader') {
    return "a read-only certificate allows only status requests. Use a member's --tls-cert and --tls-key";
  }
  if (origin.kind !== 'network') return 'this port does not accept tokens';
  return (
    'this port has no TLS and no token, so it allows only status requests. Restart the servers one by ' +
    'one with a secret in QUORATE_ADMIN_TOKEN, and set the same value for the CLI'
  );
}
