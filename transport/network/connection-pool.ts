import { utf8ToString } from '../../internal/bytes.ts';
import type { ServerAddress, ServerID } from '../../raft/configuration.ts';
import type { WithRPCHeader } from '../../raft/ports/messages.ts';
import type { ClientConnection } from './client-connection.ts';

/**
 * A LIFO pool of idle connections per address. A connection that breaks while idle is removed
 * immediately, so a peer restart does not fail the next RPC.
 */
export class ConnectionPool {
  readonly #idle = new Map<ServerAddress, ClientConnection[]>();
  readonly #maxPerTarget: number;

  /** @param maxPerTarget maximum idle connections per address; 0 disables pooling */
  constructor(maxPerTarget: number) {
    this.#maxPerTarget = maxPerTarget;
  }

  /** Idle connections to `target`. */
  idleCount(target: ServerAddress): number {
    return this.#idle.get(target)?.length ?? 0;
  }

  /** Removes and returns the most recently pooled connection to `target`. */
  take(target: ServerAddress): ClientConnection | undefined {
    const idle = this.#idle.get(target);
    const connection = idle?.pop();
    if (idle?.length === 0) this.#idle.delete(target);
    return connection;
  }

  /** Adds an idle connection. Returns false if the pool is full or the connection is broken. */
  put(connection: ClientConnection): boolean {
    const idle = this.#idle.get(connection.target) ?? [];
    if (connection.failure !== null || idle.length >= this.#maxPerTarget) return false;
    idle.push(connection);
    this.#idle.set(connection.target, idle);
    return true;
  }

  /** Removes a connection, if it is in the pool. */
  remove(connection: ClientConnection): void {
    const idle = this.#idle.get(connection.target);
    const at = idle?.indexOf(connection) ?? -1;
    if (idle === undefined || at < 0) return;
    idle.splice(at, 1);
    if (idle.length === 0) this.#idle.delete(connection.target);
  }

  /** Removes and returns all pooled connections to `target`. */
  takeAllTo(target: ServerAddress): ClientConnection[] {
    const idle = this.#idle.get(target) ?? [];
    this.#idle.delete(target);
    return idle;
  }

  /** Removes and returns all pooled connections. */
  takeAll(): ClientConnection[] {
    const all = [...this.#idle.values()].flat();
    this.#idle.clear();
    return all;
  }
}

/**
 * True if the response came from server `id` or has no sender ID. A connection to the wrong server
 * must not be reused, because a new dial might reach the right one.
 */
export function isResponseFrom(id: ServerID, response: WithRPCHeader): boolean {
  const senderID = utf8ToString(response.getRPCHeader().id);
  return senderID === '' || senderID === id;
}
