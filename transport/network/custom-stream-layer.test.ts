import net from 'node:net';
import { Duplex } from 'node:stream';
import tls from 'node:tls';
import { afterEach, describe, expect, it } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { Channel } from '../../internal/channel.ts';
import { type LogFields, silentLogger } from '../../internal/log/logger.ts';
import { TimeoutNowRequest, TimeoutNowResponse } from '../../raft/ports/messages.ts';
import { SocketConnection, type SocketLike } from '../stream/socket-connection.ts';
import type { StreamConnection, StreamLayer } from '../stream/stream-layer.ts';
import type { NetworkTransport } from './network-transport.ts';
import { newNetworkTransport } from './new-network-transport.ts';
import { encodeRequest } from './wire.ts';

/** Hands an accepted socket to the layer, possibly asynchronously. */
type Handoff = (socket: net.Socket, pass: (socket: SocketLike) => void) => void;

const closables: { close(): unknown }[] = [];
afterEach(async () => {
  for (const end of closables.splice(0)) await end.close();
});

/** Creates a typical user-written stream layer on a `net.Server`. */
async function newLayer(
  handoff: Handoff,
  wrap = (socket: SocketLike): StreamConnection => new SocketConnection(socket),
): Promise<StreamLayer> {
  const accepted = new Channel<SocketLike>(10);
  const server = net.createServer((socket) => handoff(socket, (ready) => accepted.trySend(ready)));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  const port = typeof address === 'object' && address !== null ? address.port : 0;
  return {
    accept: async () => {
      const { value } = await accepted.receive();
      if (value === undefined) throw new Error('closed');
      return wrap(value);
    },
    addr: () => `127.0.0.1:${port}`,
    close: async () => {
      server.close();
      accepted.close();
    },
    dial: (to) =>
      new Promise((resolve, reject) => {
        const socket = net.connect(Number(to.split(':').at(-1)), '127.0.0.1');
        socket.once('error', reject);
        socket.once('connect', () => resolve(wrap(socket)));
      }),
  };
}

function transportOver(layer: StreamLayer, log = silentLogger): NetworkTransport {
  const transport = newNetworkTransport(layer, 3, GENEROUS_MS, log);
  closables.push(transport);
  return transport;
}

async function call(caller: NetworkTransport, server: NetworkTransport): Promise<void> {
  const received = server.consumer().receive();
  const calling = caller.timeoutNow('id', server.localAddr(), new TimeoutNowRequest());
  (await received).value?.respond(new TimeoutNowResponse(), null);
  await calling;
}

/** Wraps a socket in a plain `Duplex`, which has no address or socket options. */
function toPlainDuplex(socket: net.Socket): Duplex {
  const stream = new Duplex({
    read: () => void socket.resume(),
    write: (chunk, _encoding, done) => void socket.write(chunk, done),
    final: (done) => void socket.end(done),
    destroy: (error, done) => {
      socket.destroy();
      done(error);
    },
  });
  socket.on('data', (chunk) => void (stream.push(chunk) || socket.pause()));
  socket.on('end', () => stream.push(null));
  return stream;
}

const handoffs: Record<string, Handoff> = {
  unmodified: (socket, pass) => pass(socket),
  paused: (socket, pass) => pass(socket.pause()),
  'with its first byte read and unshifted': (socket, pass) => {
    socket.once('readable', () => {
      socket.unshift(socket.read(1));
      pass(socket);
    });
  },
  'paused, with its first chunk unshifted': (socket, pass) => {
    socket.once('data', (chunk) => {
      socket.pause();
      socket.unshift(chunk);
      setImmediate(pass, socket);
    });
  },
  'as a plain Duplex': (socket, pass) => pass(toPlainDuplex(socket)),
};

describe('NetworkTransport over a custom stream layer', () => {
  it.each(Object.keys(handoffs))('serves RPCs on a socket handed over %s', async (name) => {
    const server = transportOver(await newLayer(handoffs[name] ?? expect.fail()));
    const caller = transportOver(await newLayer(() => {}));
    await call(caller, server);
    await call(caller, server);
    expect(caller.pooledConnections(server.localAddr())).toBe(1);
  });

  it('serves RPCs over TLS sockets created by the layer', async () => {
    const { ca, cert, key } = await (await TestCA.create('ours')).member();
    const server = transportOver(
      await newLayer((socket, pass) => {
        const secure = new tls.TLSSocket(socket, { isServer: true, cert, key });
        secure.once('secure', () => pass(secure));
      }),
    );
    const layer = await newLayer(() => {});
    const dial = (to: string): Promise<StreamConnection> =>
      new Promise((resolve, reject) => {
        const socket = tls.connect({ port: Number(to.split(':')[1]), host: '127.0.0.1', ca });
        socket.once('error', reject);
        socket.once('secureConnect', () => resolve(new SocketConnection(socket)));
      });
    await call(transportOver({ ...layer, dial }), server);
  });

  it('responds to a peer that has half-closed, like the built-in layers', async () => {
    const server = transportOver(await newLayer((socket, pass) => pass(socket)));
    const socket = net.connect(Number(server.localAddr().split(':')[1]), '127.0.0.1');
    socket.end(encodeRequest(new TimeoutNowRequest()));
    const { value } = await server.consumer().receive();
    await new Promise((resolve) => setImmediate(resolve));
    value?.respond(new TimeoutNowResponse(), null);
    const [response] = await new Promise<Uint8Array[]>((resolve) => {
      socket.once('data', (chunk: Buffer) => resolve([chunk]));
    });
    expect(response?.length).toBeGreaterThan(1);
  });

  it('redials without failing an RPC after the layer closes an idle connection', async () => {
    const dialed: SocketLike[] = [];
    const server = transportOver(await newLayer((socket, pass) => pass(socket)));
    const layer = await newLayer(
      () => {},
      (socket) => {
        dialed.push(socket);
        return new SocketConnection(socket);
      },
    );
    const caller = transportOver(layer);
    await call(caller, server);
    dialed[0]?.destroy();
    await new Promise((resolve) => dialed[0]?.once('close', () => setImmediate(resolve)));
    await call(caller, server);
    expect(dialed).toHaveLength(2);
  });
});

describe('StreamConnection validation', () => {
  // JavaScript users have no type checker to catch this mistake.
  const unwrapped = (socket: SocketLike): StreamConnection => Object(socket);
  const text =
    /^expected (accept|dial)\(\) of the stream layer to return a StreamConnection, got Socket; /;

  it('rejects a raw socket from dial() and suggests the fix', async () => {
    const server = transportOver(await newLayer((socket, pass) => pass(socket)));
    const caller = transportOver(await newLayer(() => {}, unwrapped));
    const calling = caller.timeoutNow('id', server.localAddr(), new TimeoutNowRequest());
    await expect(calling).rejects.toMatchObject({ code: 'ERR_INVALID_TRANSPORT_RESULT' });
    await expect(calling).rejects.toThrow(text);
  });

  it('rejects and closes a raw socket from accept()', async () => {
    const errors: LogFields[] = [];
    const log = { ...silentLogger, error: (fields: LogFields) => void errors.push(fields) };
    const server = transportOver(await newLayer((socket, pass) => pass(socket), unwrapped), log);
    const socket = net.connect(Number(server.localAddr().split(':')[1]), '127.0.0.1').resume();
    await new Promise((resolve) => socket.once('close', resolve));
    expect(errors.map(({ error }) => String(error))).toEqual([expect.stringMatching(text)]);
  });

  it('rejects a socket that has an encoding set', () => {
    const socket = new net.Socket().setEncoding('utf8');
    expect(() => new SocketConnection(socket)).toThrow(
      "expected a binary socket, got one with setEncoding('utf8')",
    );
  });
});
