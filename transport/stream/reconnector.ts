import type { Logger } from '../../internal/log/logger.ts';
import type { Clock, TimerHandle } from '../../internal/time/clock.ts';
import { TRUST_CHANGED } from '../../raft/failure.ts';
import type { CheckedOptions } from './tls-options.ts';

/** The time that one peer has to reconnect before the next is disconnected. */
const PEER_INTERVAL_MS = 500;
/** With many peers, the interval shrinks so that a revocation takes no longer than this. */
const MAX_TOTAL_MS = 10_000;

/** The settings that decide which peers are accepted, in a form that can be compared. */
export interface Trust {
  readonly text: string;
  /** Compared by identity, because two functions with the same source can decide differently. */
  readonly predicate: unknown;
}

/** Extracts the CAs, CRLs and name checks. Their order and PEM layout make no difference. */
export function trustOf({ trustedCAs, context, serverName, allowedNames }: CheckedOptions): Trust {
  const crls = [context.crl ?? []].flat().join('').replace(/\s/g, '');
  const lists = [
    trustedCAs.members.map(({ fingerprint256 }) => fingerprint256),
    trustedCAs.readers.map(({ fingerprint256 }) => fingerprint256),
    crls.match(/-----BEGIN[^-]*-----[^-]*/g) ?? [],
    typeof allowedNames === 'object' ? allowedNames : [],
  ];
  return {
    text: JSON.stringify([serverName, lists.map((list) => [...new Set(list)].sort())]),
    predicate: typeof allowedNames === 'function' ? allowedNames : null,
  };
}

/** The part of a socket that {@link Reconnector} uses. */
interface Closable {
  destroy(error: Error): unknown;
  once(event: 'close', listener: () => void): unknown;
}

/**
 * Closes the connections that were verified under earlier trust settings. It does not work out
 * which peers are affected: every peer reconnects, and OpenSSL decides in the new handshake. Peers
 * take turns, so that a leader stays in contact with a majority.
 */
export class Reconnector {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Sockets that were opened under the current settings, and the peer of each. */
  readonly #current = new Map<Closable, string>();
  /** Sockets that are waiting to be closed, by peer, in the order of their turns. */
  readonly #outdated = new Map<string, Set<Closable>>();
  #trust: Trust;
  #intervalMs = PEER_INTERVAL_MS;
  #timer: TimerHandle | null = null;
  #isClosed = false;

  constructor(trust: Trust, clock: Clock, logger: Logger) {
    this.#trust = trust;
    this.#clock = clock;
    this.#logger = logger;
  }

  /**
   * Tracks a socket that uses the current settings, until it closes.
   *
   * @param peer sockets with the same value are closed together
   */
  track(socket: Closable, peer: string): void {
    this.#current.set(socket, peer);
    socket.once('close', () => {
      this.#current.delete(socket);
      const waiting = this.#outdated.get(peer);
      if (waiting?.delete(socket) && waiting.size === 0) this.#outdated.delete(peer);
    });
  }

  /** If `trust` differs from the current settings, starts closing sockets and returns true. */
  update(trust: Trust): boolean {
    if (trust.text === this.#trust.text && trust.predicate === this.#trust.predicate) return false;
    this.#trust = trust;
    // A peer that is already waiting keeps its turn, so repeated changes cannot postpone it.
    for (const [socket, peer] of this.#current) {
      this.#outdated.set(peer, (this.#outdated.get(peer) ?? new Set()).add(socket));
    }
    this.#current.clear();
    if (this.#isClosed) this.close();
    if (this.#outdated.size === 0) return true;
    this.#logger.info({}, 'TLS trust settings changed: reconnecting one peer at a time');
    this.#intervalMs = Math.min(this.#intervalMs, MAX_TOTAL_MS / this.#outdated.size);
    this.#timer ??= this.#clock.setTimer(this.#intervalMs, () => this.#takeTurn());
    return true;
  }

  /** Closes outdated sockets immediately, now and after later updates. Other sockets stay open. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    while (this.#outdated.size > 0) this.#disconnectNextPeer();
  }

  #takeTurn(): void {
    this.#disconnectNextPeer();
    if (this.#outdated.size > 0) {
      this.#timer = this.#clock.setTimer(this.#intervalMs, () => this.#takeTurn());
      return;
    }
    this.#timer = null;
    this.#intervalMs = PEER_INTERVAL_MS;
    this.#logger.info({}, 'closed all connections that used the previous TLS trust settings');
  }

  #disconnectNextPeer(): void {
    const [next] = this.#outdated;
    if (next === undefined) return;
    const [peer, sockets] = next;
    this.#outdated.delete(peer);
    for (const socket of sockets) socket.destroy(TRUST_CHANGED);
  }
}
