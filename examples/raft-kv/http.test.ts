import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { callPeer, NOT_APPLIED, OUTCOME_UNKNOWN } from './http.ts';

const { signal } = new AbortController();

it('reports a refused connection as not applied', async () => {
  const call = callPeer(await freeAddress(), '/', {}, signal);
  await expect(call).rejects.toMatchObject({ statusCode: NOT_APPLIED });
});

it.each([
  ['a new connection', []],
  ['a reused connection', ['/ok']],
])('reports a reset of %s as unknown, and does not resend', async (_name, earlierPaths) => {
  const address = await freeAddress();
  const paths: unknown[] = [];
  const sockets = new Set();
  const server = createServer((request, response) => {
    paths.push(request.url);
    sockets.add(request.socket);
    if (request.url === '/ok') response.end('{}');
    else request.socket.resetAndDestroy();
  });
  onTestFinished(() => void server.close());
  const { hostname, port } = new URL(`http://${address}`);
  await once(server.listen(Number(port), hostname), 'listening');
  for (const path of earlierPaths) await callPeer(address, path, {}, signal);
  const call = callPeer(address, '/reset', {}, signal);
  await expect(call).rejects.toMatchObject({ statusCode: OUTCOME_UNKNOWN });
  expect(paths).toEqual([...earlierPaths, '/reset']);
  expect(sockets.size).toBe(1);
});
