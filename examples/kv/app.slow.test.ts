import { once } from 'node:events';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import { errors } from 'quorate';
import { replicatedMap, startReplica } from 'quorate/replica';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { storeApp } from './app.ts';

const records = replicatedMap<string, unknown>();
const json = { 'content-type': 'application/json' };
const manyRecords = { k: 0, ...Array(1000).fill(0) };
let stop = async () => {};
let app: ReturnType<typeof storeApp>;

const data = await temporaryDirectory(afterAll);
beforeAll(async () => {
  const peers = { a: await freeAddress() };
  const settings = { cluster: 'kv', id: 'a', peers, data, machine: records, logger: silentLogger };
  const replica = await startReplica(settings);
  await replica.init();
  app = storeApp(replica, records);
  stop = async () => {
    await app.close();
    await replica.close();
  };
});
afterAll(() => stop());

describe('the key-value store', () => {
  it.each([
    ['a value above 1 MiB', 'PUT', '/kv/k', 'x'.repeat(2 ** 20 + 1), {}, 413],
    ['a prototype pollution attempt', 'PUT', '/kv/k', '{"__proto__":{}}', json, 400],
    ['truncated JSON', 'POST', '/kv', '{"a":', json, 400],
    ['a batch that is not an object', 'POST', '/kv', '[1]', json, 400],
    ['more than 1,000 records', 'POST', '/kv', JSON.stringify(manyRecords), json, 400],
    ['a key with invalid percent-encoding', 'PUT', '/kv/%zz', 'x', {}, 400],
    ['an unsupported method', 'DELETE', '/kv', '', {}, 404],
    [
      'a value nested 100,000 levels deep',
      'PUT',
      '/kv/k',
      '['.repeat(1e5) + ']'.repeat(1e5),
      json,
      500,
    ],
    ['a cross-site write', 'PUT', '/kv/k', 'x', { origin: 'http://evil.example' }, 403],
    [
      'a cross-site snapshot request',
      'POST',
      '/snapshot',
      '',
      { 'sec-fetch-site': 'cross-site' },
      403,
    ],
  ] as const)('rejects %s', async (_what, method, url, payload, headers, status) => {
    const response = await app.inject({ method, url, payload, headers });
    expect(response.statusCode).toBe(status);
    expect(records.has('k')).toBe(false);
  });

  it('gives Fastify a separate error for each failed request', async () => {
    const machine = replicatedMap<string, unknown>();
    const data = await temporaryDirectory(onTestFinished);
    const peers = { a: await freeAddress() };
    const settings = { cluster: 'kv', id: 'a', peers, data, machine, logger: silentLogger };
    const replica = await startReplica(settings);
    await replica.init();
    await replica.close();
    const seen: Error[] = [];
    const closed = storeApp(replica, machine);
    closed.addHook('onError', async (_request, _reply, error) => seen.push(error));
    await closed.inject({ method: 'POST', url: '/snapshot' });
    await closed.inject({ method: 'POST', url: '/snapshot' });
    expect(seen[0]).toBeInstanceOf(errors.ErrRaftShutdown);
    expect(seen[1]).not.toBe(seen[0]);
  });

  it('accepts any string as a key and any JSON value', async () => {
    const values = { toString: 1, constructor: null, '': 'empty', n: [false] };
    await app.inject({
      method: 'POST',
      url: '/kv',
      payload: JSON.stringify(values),
      headers: json,
    });
    await app.inject({ method: 'PUT', url: '/kv/__proto__', payload: 'x' });
    expect((await app.inject('/kv/__proto__')).body).toBe('x');
    expect((await app.inject('/kv/constructor')).statusCode).toBe(200);
    expect((await app.inject('/kv/hasOwnProperty')).statusCode).toBe(404);
    const all = Object.entries((await app.inject('/kv')).json());
    expect(all).toEqual([...Object.entries(values), ['__proto__', 'x']]);
  });

  it('yields to the event loop between chunks of GET /kv, even for a fast client', async () => {
    const hasRun: boolean[] = [];
    vi.spyOn(records, 'entries').mockImplementationOnce(function* () {
      for (const key of ['a', 'b', 'c']) {
        let isRun = false;
        setImmediate(() => (isRun = true));
        yield [key, 'x'.repeat(70_000)];
        hasRun.push(isRun);
      }
    });
    await app.inject('/kv');
    expect(hasRun).toEqual([true, true, true]);
  });

  it('streams GET /kv with backpressure instead of buffering all records', async () => {
    for (let i = 0; i < 40; i += 1) {
      await app.inject({ method: 'PUT', url: `/kv/large${i}`, payload: 'x'.repeat(1e6) });
    }
    await app.inject({ method: 'PUT', url: '/kv/last', payload: 'old' });
    const url = await app.listen({ port: 0, host: '127.0.0.1' });
    const client = net.connect(Number(new URL(url).port), '127.0.0.1');
    client.write('GET /kv HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n');
    await once(client, 'readable');
    await app.inject({ method: 'PUT', url: '/kv/last', payload: 'new' });
    expect((await text(client)).slice(-100)).toContain('"last":"new"}');
  });
});
