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

it('drops its connection to a server that rejects the host name', async () => {
  const address = await freeAddress();
  const sockets = new Set();
  const server = createServer((request, response) => {
    sockets.add(request.socket);
    response.writeHead(403).end('expected Host to be one of: kv-1');
  });
  onTestFinished(() => void server.close());
  const { hostname, port } = new URL(`http://${address}`);
  await once(server.listen(Number(port), hostname), 'listening');
  const call = () => callPeer(address, '/', {}, signal).catch((error) => error.statusCode);
  const statuses = [await call(), await call()];
  // Only a new connection looks up the name again.
  expect(sockets.size).toBe(2);
  expect(statuses).toEqual([NOT_APPLIED, NOT_APPLIED]);
});
