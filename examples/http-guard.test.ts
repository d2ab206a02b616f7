import { once } from 'node:events';
import net from 'node:net';
import { setImmediate } from 'node:timers/promises';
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

it('sets a connection limit and timeouts', () => {
  const { server } = guardedApp();
  expect(server).toMatchObject({ maxConnections: 2048, timeout: 60_000, requestTimeout: 60_000 });
});

it('keeps the connections of 500 clients alive', async () => {
  const app = guardedApp();
  const { port } = new URL(await app.listen({ port: 0, host: '127.0.0.1' }));
  onTestFinished(() => app.close());
  for (let i = 0; i < 500; i++) {
    const client = net.connect(Number(port), '127.0.0.1');
    onTestFinished(() => void client.destroy());
    client.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n');
    expect(String(await once(client, 'data'))).toMatch(/connection: keep-alive/i);
  }
});

it.each([
  ['holds a request until a burst of connections has been accepted', 100, true],
  ['does not hold a request for as long as connections keep arriving', 2000, false],
])('%s', async (_, burst, isHeldThroughout) => {
  const app = guardedApp();
  onTestFinished(() => app.close());
  let accepted = 0;
  await app.get('/', async () => accepted).ready();
  const response = app.inject('/').then(({ body }) => Number(body));
  for (; accepted < burst; accepted += 1) {
    const socket = new net.Socket();
    app.server.emit('connection', socket);
    socket.destroy();
    await setImmediate();
  }
  expect((await response) === burst).toBe(isHeldThroughout);
});
