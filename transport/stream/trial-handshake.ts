import { Duplex } from 'node:stream';
import tls from 'node:tls';
import { hasMethod } from '../../internal/type-guards.ts';

/** The result of a handshake between two members with the same credentials. */
export interface TrialHandshake {
  /** Why either end rejects the other: OpenSSL's error codes, or `'HANDSHAKE_FAILURE'`. */
  readonly errorCodes: readonly string[];
  /** How many bytes the client sends before it is authenticated. */
  readonly clientBytes: number;
}

/** One end's connection, which collects what TLS writes to it. */
class Wire extends Duplex {
  readonly #sent: Buffer[] = [];

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#sent.push(chunk);
    done();
  }

  /** Synchronously delivers what was written since the last call. Returns its size in bytes. */
  deliverTo(other: Wire): number {
    const bytes = Buffer.concat(this.#sent.splice(0));
    if (bytes.length > 0) other.emit('data', bytes);
    return bytes.length;
  }
}

/**
 * Tells TLS that its last write is complete, so that it can write again. Node would do that only in
 * the next turn of the event loop. Returns false if this version of Node lacks the internal method.
 */
function finishWrite(socket: tls.TLSSocket): boolean {
  const { _handle: handle } = Object(socket);
  const { _parentWrap: wrap } = Object(handle);
  const { _handle: stream } = Object(wrap);
  if (!hasMethod(wrap, 'finishWrite')) return false;
  Reflect.apply(wrap.finishWrite, wrap, [stream, 0]);
  return true;
}

/**
 * Runs a mutual handshake in memory, so that OpenSSL verifies a certificate both as a server's and
 * as a client's. It is synchronous, because `setCredentials` is. Node.js has no API to verify a
 * chain.
 */
export function runTrialHandshake(
  clientContext: tls.SecureContextOptions,
  serverContext: tls.SecureContextOptions,
): TrialHandshake {
  const [serverWire, clientWire] = [new Wire(), new Wire()];
  const secured: tls.TLSSocket[] = [];
  tls
    .createServer({ ...serverContext, requestCert: true, rejectUnauthorized: false })
    .on('secureConnection', (socket) => secured.push(socket.on('error', () => {})))
    .emit('connection', serverWire);
  const client = tls.connect({
    ...clientContext,
    socket: clientWire,
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  client.on('error', () => {}).once('secureConnect', () => secured.push(client));

  let clientBytes = clientWire.deliverTo(serverWire);
  const expectedEnds = finishWrite(client) ? 2 : 1;
  serverWire.deliverTo(clientWire);
  clientBytes += clientWire.deliverTo(serverWire);

  const errorCodes = secured
    .filter(({ authorized }) => !authorized)
    .map(({ authorizationError }) => String(authorizationError));
  if (secured.length < expectedEnds) errorCodes.push('HANDSHAKE_FAILURE');
  for (const stream of [client, ...secured, serverWire]) stream.destroy();
  return { errorCodes, clientBytes };
}
