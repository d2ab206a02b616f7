import { assert } from '../../internal/assert.ts';
import { hasMethod } from '../../internal/type-guards.ts';
import { Mux } from '../stream/mux.ts';
import type { StreamLayer } from '../stream/stream-layer.ts';
import type { NetworkTransportConfig } from './network-transport-config.ts';

interface Server {
  closeConnections(): void;
  /** Also closes its layer. */
  close(): Promise<void>;
}

/** A protocol that shares the Raft port. Its header byte takes the place of the RPC type byte. */
export interface Protocol {
  readonly header: number;
  /** @param raft dials Raft connections the same way as the transport */
  serve(layer: StreamLayer, raft: Pick<StreamLayer, 'dial'>): Server;
}

/** True for a transport whose port can serve another protocol. */
export function canShare(transport: object): transport is Pick<SharedPort, 'share'> {
  return hasMethod(transport, 'share');
}

/** Multiplexes a transport's port between Raft and protocols registered later. */
export class SharedPort {
  readonly raft: StreamLayer;
  /** Strips the configured `header` byte from each connection. */
  readonly #outer: Mux | null;
  readonly #mux: Mux | null;
  readonly #servers: Server[] = [];

  constructor(config: NetworkTransportConfig) {
    const { stream, header, exclusive = false } = config;
    this.#outer = header === undefined ? null : new Mux(stream, header);
    const port = this.#outer?.layer(header) ?? stream;
    this.#mux = exclusive ? null : new Mux(port, null);
    this.raft = this.#mux?.layer() ?? port;
  }

  share(protocol: Protocol): void {
    assert(this.#mux !== null, 'cannot share an exclusive port');
    this.#servers.push(protocol.serve(this.#mux.layer(protocol.header), this.raft));
  }

  /** Closes all non-Raft connections, because their certificates may have been revoked. */
  closeConnections(): void {
    this.#outer?.closeUnrouted();
    this.#mux?.closeUnrouted();
    for (const server of this.#servers) server.closeConnections();
  }

  /** Closes the other protocols. The port stays open until the Raft layer also closes. */
  async close(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.close()));
  }
}
