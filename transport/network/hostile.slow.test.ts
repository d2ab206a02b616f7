import net from 'node:net';
import { describe, expect, it } from 'vitest';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { ManualClock } from '../../dev/fixtures/transport/manual-clock.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { seededRandom } from '../../internal/random.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../../raft/ports/messages.ts';
import { newTCPTransport, newTCPTransportWithConfig } from '../stream/tcp-stream-layer.ts';
import { TRANSPORT_LIMITS } from '../transport-limits.ts';
import type { NetworkTransport } from './network-transport.ts';
import { encodeRequest } from './wire.ts';

const response = new AppendEntriesResponse({ term: 1, success: true });
const request = new AppendEntriesRequest({ term: 10, prevLogEntry: 100 });

async function serve(server: NetworkTransport): Promise<void> {
  for await (const rpc of server.consumer()) rpc.respond(response, null);
}

/** Sends raw bytes to a transport and waits for either side to close the connection. */
function attack(address: string, bytes: Uint8Array, keepOpen: boolean): Promise<void> {
  const port = Number(address.split(':').at(-1));
  return new Promise((resolve) => {
    const socket = net.connect({ host: '127.0.0.1', port });
    socket.on('error', () => {});
    socket.on('close', () => resolve());
    socket.resume();
    if (keepOpen) socket.write(bytes, () => setImmediate(() => socket.destroy()));
    else socket.end(bytes);
  });
}

/** Counts this process's open TCP sockets and listeners. */
function openSockets(): number {
  return process.getActiveResourcesInfo().filter((name) => name.startsWith('TCP')).length;
}

describe('NetworkTransport with untrusted clients', () => {
  it('keeps serving and leaks no sockets after thousands of corrupt requests', async () => {
    const before = openSockets();
    const lines: string[] = [];
    const logger = { ...silentLogger, error: (_f: object, line: string) => lines.push(line) };
    const server = await newTCPTransport('127.0.0.1:0', null, 3, GENEROUS_MS, logger);
    const caller = await newTCPTransport('127.0.0.1:0', null, 3, GENEROUS_MS, silentLogger);
    const serving = serve(server);
    const random = seededRandom(7);
    const frame = encodeRequest(request);
    const garbage = (): Uint8Array => {
      if (random.next() < 0.5) {
        return Uint8Array.from({ length: 1 + Math.floor(random.next() * 300) }, () =>
          Math.floor(random.next() * 256),
        );
      }
      const corrupt = frame.slice(0, 1 + Math.floor(random.next() * frame.length));
      corrupt[Math.floor(random.next() * corrupt.length)] = Math.floor(random.next() * 256);
      return corrupt;
    };
    for (let round = 0; round < 60; round += 1) {
      const attacks = Array.from({ length: 40 }, () =>
        attack(server.localAddr(), garbage(), random.next() < 0.5),
      );
      const call = caller.appendEntries('id', server.localAddr(), request);
      await Promise.all(attacks);
      expect(await call).toEqual(response);
    }
    // Each connection logs at most one line, always the decode error.
    expect(lines.length).toBeGreaterThan(0);
    expect(lines.length).toBeLessThanOrEqual(60 * 40);
    expect(new Set(lines)).toEqual(new Set(['failed to decode incoming command']));
    await Promise.all([server.close(), caller.close()]);
    await serving;
    await expect.poll(openSockets).toBeLessThanOrEqual(before);
  });

  it('keeps serving members while untrusted clients exhaust the connection limit', async () => {
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (_f: object, line: string) => warnings.push(line) };
    // Use a manual clock: with a real one, the warning would repeat after ten seconds.
    const config = { maxPool: 3, timeout: GENEROUS_MS, logger, clock: new ManualClock() };
    const server = await newTCPTransportWithConfig('127.0.0.1:0', null, config);
    const caller = await newTCPTransport('127.0.0.1:0', null, 3, GENEROUS_MS, silentLogger);
    const serving = serve(server);
    const port = Number(server.localAddr().split(':').at(-1));
    const untrustedSockets = new Set<net.Socket>();
    for (let i = 0; i < TRANSPORT_LIMITS.maxConnections + 100; i += 1) {
      const socket = net.connect({ host: '127.0.0.1', port });
      untrustedSockets.add(socket);
      socket.on('error', () => {}).on('close', () => untrustedSockets.delete(socket));
      await new Promise((resolve) => socket.once('connect', resolve));
      socket.resume().write(Uint8Array.of(0));
      if (i % 50 !== 0) continue;
      expect(await caller.appendEntries('id', server.localAddr(), request)).toEqual(response);
    }
    expect(caller.pooledConnections(server.localAddr())).toBe(1);
    while (untrustedSockets.size >= TRANSPORT_LIMITS.maxConnections)
      await new Promise((resolve) => setImmediate(resolve));
    expect(warnings).toHaveLength(1);
    await Promise.all([server.close(), caller.close()]);
    await serving;
  });

  it('reassembles requests that are split at any byte', async () => {
    const server = await newTCPTransport('127.0.0.1:0', null, 3, GENEROUS_MS, silentLogger);
    const serving = serve(server);
    const port = Number(server.localAddr().split(':').at(-1));
    const frames = Buffer.concat([encodeRequest(request), encodeRequest(request)]);
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: frames.length - 1 }), async (cut) => {
        const replies = await new Promise<Buffer>((resolve, reject) => {
          const socket = net.connect({ host: '127.0.0.1', port, noDelay: true });
          const parts: Buffer[] = [];
          socket.on('error', reject);
          socket.on('data', (part: Buffer) => parts.push(part));
          socket.on('end', () => resolve(Buffer.concat(parts)));
          socket.write(frames.subarray(0, cut), () =>
            setImmediate(() => socket.end(frames.subarray(cut))),
          );
        });
        expect(replies.length % 2).toBe(0);
        const half = replies.length / 2;
        expect(half).toBeGreaterThan(40);
        expect(replies.subarray(0, half).equals(replies.subarray(half))).toBe(true);
      }),
      runs(60),
    );
    await server.close();
    await serving;
  });
});
