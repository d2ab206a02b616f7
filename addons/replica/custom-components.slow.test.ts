import { build } from 'esbuild';
import { pino } from 'pino';
import { describe, expect, it, vi } from 'vitest';
import { silentLogger } from '../../internal/log/logger.ts';
import { newInmemSnapshotStore } from '../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../store/inmem-store.ts';
import { newTCPStreamLayer } from '../../transport/stream/tcp-stream-layer.ts';
import * as browser from './browser.ts';
import * as node from './index.ts';
import { Joining } from './membership/joining.ts';

/** Creates a stream layer and a store that record when they are closed. */
async function newParts() {
  const closed: string[] = [];
  const stream = await newTCPStreamLayer('127.0.0.1:0', null);
  const closeStream = stream.close.bind(stream);
  stream.close = () => {
    closed.push('stream');
    return closeStream();
  };
  const store = Object.assign(newInmemStore(), {
    snapshots: newInmemSnapshotStore(),
    close: async () => void closed.push('store'),
  });
  return { stream, store, closed };
}

/** Starts a single-replica in-memory cluster. */
async function startServer() {
  const map = node.replicatedMap<string, number>();
  const { stream, store, closed } = await newParts();
  const peers = { server: stream.addr() };
  const options = { cluster: 'test', id: 'server', machine: map, logger: silentLogger };
  const replica = await node.startReplica({ ...options, peers, stream, store });
  await replica.init();
  return { replica, map, closed, address: stream.addr() };
}

describe('a replica with a custom store and stream layer', () => {
  it('runs without its own files or port, and closes both components on close()', async () => {
    const { replica, map, closed, address } = await startServer();
    await replica.apply({ set: ['a', 1] });
    expect(map.get('a')).toBe(1);
    expect(replica.status()).toMatchObject({ role: 'Leader', voter: true });
    expect(replica.status().members).toMatchObject([{ id: 'server', address }]);
    await replica.close();
    expect(new Set(closed)).toEqual(new Set(['stream', 'store']));
  });

  it('closes both components if startup fails', async () => {
    const { stream, store, closed } = await newParts();
    const machine = node.replicatedMap<string, number>();
    const starting = node.startReplica({
      cluster: 'test',
      id: '',
      join: [],
      machine,
      stream,
      store,
    });
    await expect(starting).rejects.toMatchObject({ code: 'ERR_INVALID_CONFIG' });
    expect(closed).toEqual(['stream', 'store']);
  });

  it('stops accepting connections if startup fails after it began listening', async () => {
    const { stream, store, closed } = await newParts();
    const lines: string[] = [];
    const logger = pino({}, { write: (line) => void lines.push(line) });
    const machine = {
      apply: () => null,
      snapshot: () => [],
      async restore() {},
    };
    // The first round of joining starts after the replica has begun to accept connections.
    vi.spyOn(Joining.prototype, 'dispatch').mockImplementationOnce(() => {
      throw new Error('a bug');
    });
    const accept = vi.spyOn(stream, 'accept');
    const identity = { cluster: 'test', id: 'a', peers: { a: stream.addr() } };
    const starting = node.startReplica({ ...identity, machine, stream, store, logger });
    await expect(starting).rejects.toThrow('a bug');
    expect(new Set(closed)).toEqual(new Set(['stream', 'store']));
    const calls = accept.mock.calls.length;
    expect(calls).toBeGreaterThan(0);
    // The first two accept retries would come after 5 and 15 ms.
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect(accept).toHaveBeenCalledTimes(calls);
    expect(lines).toEqual([]);
  });

  it('validates the state machines before opening anything', async () => {
    const { stream, store, closed } = await newParts();
    const accept = vi.spyOn(stream, 'accept');
    const machine = node.replicatedMap<string, number>();
    for (const wrong of [{ machine: undefined }, { machine, machines: { other: {} } }]) {
      const options = Object.assign({ cluster: 'test', id: 'a', machine, stream, store }, wrong);
      const message = /^machine(s\["other"\])? must be an object with apply\(\), got /;
      const starting = Reflect.apply(node.startReplica, undefined, [options]);
      await expect(starting).rejects.toThrow(message);
    }
    expect(accept).not.toHaveBeenCalled();
    expect(new Set(closed)).toEqual(new Set(['stream', 'store']));
  });

  it('names the missing option in its error', async () => {
    const machine = node.replicatedMap<string, number>();
    const peers = { a: '127.0.0.1:1' };
    const { stream, store } = await newParts();
    // @ts-expect-error: neither data nor store
    const noData = node.startReplica({ cluster: 'test', id: 'a', peers, machine });
    await expect(noData).rejects.toThrow('set either data (a directory) or store');
    const voter = { cluster: 'test', id: 'a', peers, machine, voter: true };
    await expect(browser.startReplica({ ...voter, data: 'a' })).rejects.toThrow(
      'set the store option',
    );
    await expect(browser.startReplica({ ...voter, store })).rejects.toThrow('a stream layer');
    const alone = browser.startReplica({ cluster: 'test', id: 'a', peers, machine, stream, store });
    await expect(alone).rejects.toThrow('a non-voter cannot bootstrap a cluster');
  });
});

describe('a replica in a browser', () => {
  it('joins as a non-voter, logs the reason, and accepts writes', async () => {
    const server = await startServer();
    const lines: string[] = [];
    const logger = pino({}, { write: (line) => void lines.push(line) });
    const { stream, store } = await newParts();
    const map = browser.replicatedMap<string, number>();
    const options = { cluster: 'test', id: 'page', machine: map, logger, stream, store };
    const browserReplica = await browser.startReplica({ ...options, join: [server.address] });
    await browserReplica.apply({ set: ['a', 1] });
    expect(map.get('a')).toBe(1);
    await expect.poll(() => browserReplica.ready).toBe(true);
    expect(browserReplica.status()).toMatchObject({
      role: 'Follower',
      voter: false,
      leader: 'server',
    });
    expect(lines.join()).toContain(
      'this replica is a non-voter because the browser may evict its data',
    );
    await browserReplica.close();
    // This write would lack a quorum if the closed replica had been a voter.
    await server.replica.apply({ set: ['b', 2] });
    await server.replica.close();
  });

  it('has the same exports as the Node build, and bundles without Node built-ins', async () => {
    expect(Object.keys(browser).sort()).toEqual(Object.keys(node).sort());
    const entryPoints = ['addons/replica/browser.ts'];
    const options = { bundle: true, write: false, minify: true, format: 'esm' } as const;
    const { outputFiles } = await build({ ...options, entryPoints, logLevel: 'silent' });
    expect(outputFiles).toHaveLength(1);
  });
});
