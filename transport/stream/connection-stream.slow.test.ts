import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import { Duplex } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { createConnectionStream } from './connection-stream.ts';
import { newMux } from './mux.ts';
import { SocketConnection } from './socket-connection.ts';
import { newTCPStreamLayer } from './tcp-stream-layer.ts';
import { newTLSStreamLayer } from './tls-stream-layer.ts';

const PORTS = {
  TCP: () => newTCPStreamLayer('127.0.0.1:0', null),
  TLS: async () =>
    newTLSStreamLayer('127.0.0.1:0', null, await (await TestCA.create('ca')).member()),
};
const BODY = randomBytes(4 * 1024 * 1024);

/** Reads to the end without destroying the stream, as iterating over it would. */
async function readAll(stream: Duplex): Promise<Buffer> {
  return buffer(stream.iterator({ destroyOnReturn: false }));
}

describe.each(Object.entries(PORTS))('a connection stream over %s', (_, listen) => {
  async function connect() {
    const layer = newMux(await listen()).layer(0x67);
    onTestFinished(() => layer.close());
    const ends = await Promise.all([layer.dial(layer.addr(), GENEROUS_MS), layer.accept()]);
    const closed = Promise.all(ends.map((end) => end.closed));
    return {
      client: createConnectionStream(ends[0]),
      server: createConnectionStream(ends[1]),
      closed,
    };
  }

  it('carries an HTTP/1.1 request, and closes afterward', async () => {
    const { client, server, closed } = await connect();
    http.createServer((request, response) => request.pipe(response)).emit('connection', server);
    const request = http.request({ method: 'POST', createConnection: () => client }).end(BODY);
    const [response] = await once(request, 'response');
    expect(BODY.equals(await buffer(response))).toBe(true);
    await closed;
  });

  it('keeps an HTTP/1.1 connection alive between requests', async () => {
    const { client, server, closed } = await connect();
    http.createServer(({ url }, response) => response.end(url)).emit('connection', server);
    const agent = Object.assign(new http.Agent({ keepAlive: true, maxSockets: 1 }), {
      createConnection: () => client,
    });
    for (const path of ['/a', '/b']) {
      const [response] = await once(http.get({ path, agent }), 'response');
      expect(await text(response)).toBe(path);
      await nextTurn();
    }
    agent.destroy();
    await closed;
  });

  it('closes after the last HTTP response, even if the client stays open', async () => {
    const { client, server } = await connect();
    http.createServer((_, response) => response.end('done')).emit('connection', server);
    const closed = once(server, 'close');
    client.write('GET / HTTP/1.1\r\nHost: peer\r\nConnection: close\r\n\r\n');
    expect(String(await readAll(client))).toMatch(/done$/);
    await closed;
    client.destroy();
  });

  it('lets an HTTP server time out an idle client', async () => {
    const { client, server, closed } = await connect();
    http.createServer().setTimeout(1).emit('connection', server);
    expect(await text(client)).toBe('');
    await closed;
  });

  it('carries concurrent HTTP/2 streams', async () => {
    const { client, server, closed } = await connect();
    http2.createServer((request, response) => request.pipe(response)).emit('connection', server);
    const session = http2.connect('http://peer', { createConnection: () => client });
    const echo = () => buffer(session.request({ ':method': 'POST' }).end(BODY));
    for (const body of await Promise.all([echo(), echo()])) expect(BODY.equals(body)).toBe(true);
    session.close();
    await closed;
  });

  it('delivers a whole reply after a half-close', async () => {
    const { client, server, closed } = await connect();
    client.end('request');
    expect(String(await readAll(server))).toBe('request');
    server.end(BODY);
    expect(BODY.equals(await readAll(client))).toBe(true);
    await closed;
  });

  it('keeps unread data after the connection has closed', async () => {
    const { client, server, closed } = await connect();
    client.end('request');
    server.end('reply');
    await closed;
    expect([await text(server), await text(client)]).toEqual(['request', 'reply']);
  });

  it('closes the connection when it is destroyed', async () => {
    const { client, server, closed } = await connect();
    server.on('error', () => {}).on('end', () => server.end());
    server.resume();
    client.destroy();
    await closed;
  });
});

describe('a connection stream', () => {
  function overSocket() {
    const writes: { chunk: Uint8Array; done: () => void }[] = [];
    const socket = new Duplex({
      highWaterMark: 8,
      read() {},
      write: (chunk, _, done) => void writes.push({ chunk, done }),
    });
    return { socket, writes, stream: createConnectionStream(new SocketConnection(socket)) };
  }

  it('pauses the connection until its data is read', async () => {
    const { socket, stream } = overSocket();
    socket.push(BODY);
    await nextTurn();
    expect(socket.isPaused()).toBe(true);
    stream.read();
    expect(socket.isPaused()).toBe(false);
  });

  it('holds back writes until the connection has drained', async () => {
    const { writes, stream } = overSocket();
    expect(stream.write(BODY)).toBe(false);
    await nextTurn();
    expect(stream.writableLength).toBe(BODY.length);
    writes[0]?.done();
    await nextTurn();
    expect(stream.writableLength).toBe(0);
  });

  it('lets the writer reuse a buffer once its write has completed', async () => {
    const { writes, stream } = overSocket();
    const chunk = Uint8Array.of(1);
    await new Promise((done) => stream.write(chunk, done));
    chunk.fill(2);
    expect(writes[0]?.chunk[0]).toBe(1);
  });

  it("emits the connection's error, and fails a waiting write", async () => {
    const { socket, stream } = overSocket();
    const error = new Error('reset');
    const written = new Promise((done) => stream.write(BODY, done));
    socket.destroy(error);
    expect([await once(stream, 'error'), await written]).toEqual([[error], error]);
  });

  it('fails if the connection is closed from outside', async () => {
    const { socket, stream } = overSocket();
    socket.destroy();
    expect(await once(stream, 'error')).toMatchObject([{ code: 'ERR_CONNECTION_LOST' }]);
  });

  it('rejects a socket', () => {
    expect(() => createConnectionStream(Object(new Duplex()))).toThrow(/connection/);
  });
});
