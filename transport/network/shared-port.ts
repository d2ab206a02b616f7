import { assert } from '../../internal/assert.ts';
import { hasMethod } from '../../internal/shapes.ts';
import { Mux } from '../stream/mux.ts';
import type { StreamLayer } from '../stream/stream-layer.ts';
import type { NetworkTransportConfig } from './network-transport-config.ts';

interface Server {
  closeConnections(): void;
  /** Also closes its layer. */
  close(): Promise<void>;
}

/** A protocol beside Raft, whose header stands where the type of a Raft message would. */
export interface Protocol {
  readonly header: number;
  /** @param raft dials as the transport does */
  serve(layer: StreamLayer, raft: Pick<StreamLayer, 'dial'>): Server;
}

/** True for a transport whose port can serve another protocol. */
export function canShare(transport: object): transport is Pick<SharedPort, 'share'> {
  return hasMethod(transport, 'share');
}

/** The port of a transport: Raft, and the protocols that are added later. */
export class SharedPort {
  readonly raft: StreamLayer;
  /** Takes the header of the config off each connection. */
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
    assert(this.#mux !== null, 'an exclusive port has no other protocol');
    this.#servers.push(protocol.serve(this.#mux.layer(protocol.header), this.raft));
  }

  /** Closes all connections that Raft does not have, as their certificate may be revoked. */
  closeConnections(): void {
    this.#outer?.closeSilent();
    this.#mux?.closeSilent();
    for (const server of this.#servers) server.closeConnections();
  }

  /** Closes the other protocols. The port closes when its layer for Raft has closed, too. */
  async close(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.close()));
  }
}
