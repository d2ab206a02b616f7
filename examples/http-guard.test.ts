import { once } from 'node:events';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import type { FastifyInstance } from 'fastify';
import { describe, expect, it, onTestFinished } from 'vitest';
import { guardedApp } from './guarded-app.ts';
import { validateRequest } from './http-guard.ts';

const names = ['kv1.internal:8001', 'kv.example'];
const page = { host: '127.0.0.1:8001', origin: 'http://evil.example' };

describe('validateRequest with trusted requests', () => {
  it.each([
    ['a curl request', 'POST', { host: '127.0.0.1:8001' }],
    ['an IPv6 host', 'GET', { host: '[::1]:8001' }],
    ['a non-loopback IP host', 'GET', { host: '10.0.0.7:8001' }],
    ['localhost on a forwarded port', 'PUT', { host: 'LocalHost.:9999' }],
    ["the server's own host name", 'GET', { host: 'kv1.internal:8001' }],
    ['an allowlisted host name', 'POST', { host: 'kv.example' }],
    ['a same-origin request', 'POST', { host: 'localhost:8001', origin: 'http://localhost:8001' }],
    [
      'a same-origin request through a proxy',
      'POST',
      { host: 'kv.example', origin: 'https://kv.example' },
    ],
    ['a URL typed into the address bar', 'GET', { host: 'localhost', 'sec-fetch-site': 'none' }],
    [
      'a link from another site',
      'GET',
      { host: 'localhost', 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' },
    ],
  ] as const)('accepts %s', (_what, method, headers) => {
    expect(validateRequest(method, headers, names)).toBeNull();
  });
});

describe('validateRequest with untrusted requests', () => {
  it.each([
    ['a cross-site origin', 'POST', page, 'Origin "http://evil.example"'],
    ['an origin on another port', 'POST', { ...page, origin: 'http://127.0.0.1:3000' }, 'Origin'],
    ['a sandboxed origin', 'POST', { ...page, origin: 'null' }, 'Origin "null"'],
    ['a file:// origin', 'POST', { ...page, origin: 'file://' }, 'Origin "file://"'],
    ['a DNS rebinding attack', 'GET', { host: 'evil.example:8001' }, 'got "evil.example:8001"'],
    ['a host name prefixed with localhost', 'GET', { host: 'localhost.evil.example' }, 'Host'],
    ['a host name prefixed with an IP address', 'GET', { host: '127.0.0.1.evil.example' }, 'Host'],
    ['a missing Host header', 'GET', {}, 'got ""'],
    ['a malformed Host header', 'GET', { host: 'evil.example/@127.0.0.1' }, 'Host'],
    [
      'a cross-site image request',
      'GET',
      { host: 'localhost', 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors' },
      'Sec-Fetch-Site "cross-site"',
    ],
    [
      'a cross-origin form submission',
      'POST',
      { host: 'localhost', 'sec-fetch-site': 'same-site', 'sec-fetch-mode': 'navigate' },
      'Sec-Fetch-Site "same-site"',
    ],
  ] as const)('rejects %s', (_what, method, headers, reason) => {
    expect(validateRequest(method, headers, names)).toContain(reason);
  });
});

it('sets a connection limit and idle timeouts', () => {
  const { server } = guardedApp();
  expect([server.maxConnections, server.timeout]).toEqual([256, 60_000]);
  expect([server.requestTimeout, server.keepAliveTimeout]).toEqual([60_000, 60_000]);
});

async function connectTo(app: FastifyInstance): Promise<net.Socket> {
  const { port } = new URL(await app.listen({ port: 0, host: '127.0.0.1' }));
  const client = net.connect(Number(port), '127.0.0.1').on('error', () => {});
  onTestFinished(async () => {
    client.destroy();
    await app.close();
  });
  return client;
}

it('coalesces a body that arrives byte by byte into a few chunks', async () => {
  const app = guardedApp();
  let pieces = 0;
  app.addContentTypeParser('*', async (_request: unknown, body: NodeJS.ReadableStream) => {
    const chunks: Buffer[] = [];
    await once(
      body.on('data', (chunk) => chunks.push(chunk)),
      'end',
    );
    pieces = chunks.length;
    return Buffer.concat(chunks).toString();
  });
  app.post('/', async ({ body }) => body);
  const client = await connectTo(app);
  const body = '0123456789'.repeat(4000);
  const head =
    'POST / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nTransfer-Encoding: chunked';
  client.write(`${head}\r\n\r\n${body.replace(/./g, '1\r\n$&\r\n')}0\r\n\r\n`);
  expect((await text(client)).split('\r\n\r\n')[1]).toBe(body);
  expect(pieces).toBe(3);
});

it.each(['1.1', '1.0'])(
  'serves one request at a time on an HTTP/%s connection',
  async (version) => {
    const app = guardedApp();
    const request = `GET / HTTP/${version}\r\nHost: localhost\r\nConnection: keep-alive\r\n\r\n`;
    let served = 0;
    app.get('/', async () => {
      served += 1;
      return 'a large response';
    });
    const client = await connectTo(app);
    await new Promise((resolve) => {
      client.on('close', resolve).resume().end(request.repeat(100));
    });
    expect(served).toBeLessThanOrEqual(1);
  },
);

it('keeps connections alive only up to half of the limit', async () => {
  const app = guardedApp();
  app.server.maxConnections = 2;
  const request = 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n';
  const first = await connectTo(app);
  first.write(request);
  expect(String(await once(first, 'data'))).toMatch(/connection: keep-alive/i);
  const second = net.connect(Number(first.remotePort), String(first.remoteAddress));
  onTestFinished(() => void second.destroy());
  second.write(request);
  expect(String(await once(second, 'data'))).toMatch(/connection: close/i);
});
