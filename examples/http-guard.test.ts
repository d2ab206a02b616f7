import { once } from 'node:events';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import type { FastifyInstance } from 'fastify';
import { describe, expect, it, onTestFinished } from 'vitest';
import { guardedApp } from './guarded-app.ts';
import { validateRequest } from './http-guard.ts';

const names = ['kv1.internal:8001', 'kv.example'];
const page = { host: '127.0.0.1:8001', origin: 'http://evil.example' };

describe('a request is served', () => {
  it.each([
    ['of curl', 'POST', { host: '127.0.0.1:8001' }],
    ['to an address of another form', 'GET', { host: '[::1]:8001' }],
    ['to an address of another interface', 'GET', { host: '10.0.0.7:8001' }],
    ['to localhost, by way of another port', 'PUT', { host: 'LocalHost.:9999' }],
    ['to the name that it is known by', 'GET', { host: 'kv1.internal:8001' }],
    ['to a name that was allowed', 'POST', { host: 'kv.example' }],
    ['of its own page', 'POST', { host: 'localhost:8001', origin: 'http://localhost:8001' }],
    ['of its page behind a proxy', 'POST', { host: 'kv.example', origin: 'https://kv.example' }],
    ['typed into a browser', 'GET', { host: 'localhost', 'sec-fetch-site': 'none' }],
    [
      'of a link on another page',
      'GET',
      { host: 'localhost', 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' },
    ],
  ] as const)('%s', (_what, method, headers) => {
    expect(validateRequest(method, headers, names)).toBeNull();
  });
});

describe('a request is refused', () => {
  it.each([
    ['of a page of another site', 'POST', page, 'Origin "http://evil.example"'],
    ['of a page of another port', 'POST', { ...page, origin: 'http://127.0.0.1:3000' }, 'Origin'],
    ['of a page in a sandbox', 'POST', { ...page, origin: 'null' }, 'Origin "null"'],
    ['of a file that was opened', 'POST', { ...page, origin: 'file://' }, 'Origin "file://"'],
    ['after DNS rebinding', 'GET', { host: 'evil.example:8001' }, 'got "evil.example:8001"'],
    ['to a name that only looks safe', 'GET', { host: 'localhost.evil.example' }, 'Host'],
    ['to a name that begins as an address', 'GET', { host: '127.0.0.1.evil.example' }, 'Host'],
    ['to no host', 'GET', {}, 'got ""'],
    ['to something that is no host', 'GET', { host: 'evil.example/@127.0.0.1' }, 'Host'],
    [
      'for an image of another page',
      'GET',
      { host: 'localhost', 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors' },
      'Sec-Fetch-Site "cross-site"',
    ],
    [
      'of a form of another page',
      'POST',
      { host: 'localhost', 'sec-fetch-site': 'same-site', 'sec-fetch-mode': 'navigate' },
      'Sec-Fetch-Site "same-site"',
    ],
  ] as const)('%s', (_what, method, headers, reason) => {
    expect(validateRequest(method, headers, names)).toContain(reason);
  });
});

it('limits how many connections there are, and how long nothing moves on one', () => {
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

it('keeps a body that arrives byte by byte in a few pieces', async () => {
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
  'serves one request at a time on a connection of HTTP/%s',
  async (version) => {
    const app = guardedApp();
    const request = `GET / HTTP/${version}\r\nHost: localhost\r\nConnection: keep-alive\r\n\r\n`;
    let served = 0;
    app.get('/', async () => {
      served += 1;
      return 'a large answer';
    });
    const client = await connectTo(app);
    await new Promise((resolve) => {
      client.on('close', resolve).resume().end(request.repeat(100));
    });
    expect(served).toBeLessThanOrEqual(1);
  },
);
