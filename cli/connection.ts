import { readFile } from 'node:fs/promises';
import { silentLogger } from '../internal/log/logger.ts';
import { RaftError } from '../internal/raft-error.ts';
import { systemClock } from '../internal/time/clock.ts';
import type { Server } from '../raft/configuration.ts';
import { decodeBody, encodeBody } from '../transport/admin/bodies.ts';
import type { AdminRequest } from '../transport/admin/request.ts';
import { PROTOCOL_HEADER } from '../transport/requests/frames.ts';
import { RequestClient } from '../transport/requests/request-client.ts';
import { newMux } from '../transport/stream/mux.ts';
import type { StreamLayer } from '../transport/stream/stream-layer.ts';
import { newTCPStreamLayer } from '../transport/stream/tcp-stream-layer.ts';
import { newTLSStreamLayer } from '../transport/stream/tls-stream-layer.ts';
import type { Command } from './libraries.ts';

/** A stream layer always listens. Nothing is accepted there. */
const UNUSED_PORT = '127.0.0.1:0';
const DEFAULT_TIMEOUT_MS = 10_000;

/** The flags that say how servers are reached. */
export interface ConnectionFlags {
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsServerName?: string;
}

/** Adds the {@link ConnectionFlags} to a verb. */
export function withConnectionFlags(verb: Command): Command {
  return verb
    .option('--tls-ca <file>', 'the authority of the servers')
    .option('--tls-cert <file>', 'your certificate')
    .option('--tls-key <file>', 'its key')
    .option('--tls-server-name <name>', 'the name in the certificates of the servers');
}

async function openLayer(flags: ConnectionFlags): Promise<StreamLayer> {
  const { tlsCa: ca, tlsCert: cert, tlsKey: key, tlsServerName: serverName } = flags;
  if ((ca ?? cert ?? key ?? serverName) === undefined) return newTCPStreamLayer(UNUSED_PORT, null);
  if (ca === undefined || cert === undefined || key === undefined) {
    const text = 'expected --tls-ca, --tls-cert and --tls-key together, got only some of them';
    throw new RaftError('ERR_INVALID_ARGUMENT', text);
  }
  return newTLSStreamLayer(UNUSED_PORT, null, {
    ca: await readFile(ca),
    cert: await readFile(cert),
    key: await readFile(key),
    logger: silentLogger,
    ...(serverName !== undefined && { serverName }),
  });
}

/** A server that is asked. The id is empty if only the address is known. */
export type Recipient = Pick<Server, 'id' | 'address'>;

/** The command's connections to the servers of one cluster. */
export class Connection {
  readonly #layer: StreamLayer;
  readonly #client: RequestClient;

  private constructor(layer: StreamLayer) {
    this.#layer = layer;
    this.#client = new RequestClient({ layer, clock: systemClock });
  }

  /** Calls `use` with a connection, and closes it afterwards. */
  static async use<T>(flags: ConnectionFlags, use: (open: Connection) => Promise<T>): Promise<T> {
    const connection = new Connection(newMux(await openLayer(flags)).layer(PROTOCOL_HEADER));
    try {
      return await use(connection);
    } finally {
      await connection.close();
    }
  }

  /**
   * Sends a request. Rejects with the error of the server, or with `ERR_DIAL`,
   * `ERR_CONNECTION_LOST` or `ERR_TRANSPORT_TIMEOUT`: after the last two it may have been handled.
   */
  async call<Question, Answer>(
    to: Recipient,
    request: AdminRequest<Question, Answer>,
    question: Question,
    timeoutMs = DEFAULT_TIMEOUT_MS,
  ): Promise<Answer> {
    const body = await this.#client.call(to.address, request.kind, encodeBody(question), timeoutMs);
    return decodeBody(request.name, body, request.answer);
  }

  /** Fails all open requests. */
  async close(): Promise<void> {
    await this.#client.close();
    await this.#layer.close();
  }
}
