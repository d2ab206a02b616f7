import net from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, describe, expect, it } from 'vitest';
import { GENEROUS_MS } from '../../../dev/fixtures/real-world.ts';
import { serveUntrustedClient } from '../../../dev/fixtures/transport/untrusted-connection.ts';
import { type LogFields, silentLogger } from '../../../internal/log/logger.ts';
import { receivedError } from '../../../internal/raft-error.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { DEFAULT_STALL_TIMEOUT_MS } from '../../../transport/network/connection-limiter.ts';
import { newNetworkTransport } from '../../../transport/network/new-network-transport.ts';
import { newMux } from '../../../transport/stream/mux.ts';
import { newTCPStreamLayer } from '../../../transport/stream/tcp-stream-layer.ts';
import { RequestKind } from '../../replica/peers/replica-protocol.ts';
import { REPLICA_LIMITS as limits } from '../../replica/replica-limits.ts';
import { encodeFrame, FrameReader, PROTOCOL_HEADER, PROTOCOL_VERSION } from './frames.ts';
import { RequestClient } from './request-client.ts';
import { type RequestHandler, RequestServer } from './request-server.ts';

const resources: { close(): unknown }[] = [];
afterEach(async () => {
  for (const end of resources.splice(0).reverse()) await end.close();
});

const maxRequestBytes = () => 1000;

async function open(handle: RequestHandler) {
  const mux = newMux(await newTCPStreamLayer('127.0.0.1:0', null));
  const layer = mux.layer(PROTOCOL_HEADER);
  const warnings: string[] = [];
  const warn = ({ error }: LogFields) => void warnings.push(String(error));
  const logger = { ...silentLogger, warn };
  const options = { layer, clock: systemClock, logger, maxRequestBytes, limits, handle };
  const server = new RequestServer(options);
  const client = new RequestClient(options);
  resources.push(server, client);
  const socket = () => net.connect(Number(layer.addr().split(':')[1]), '127.0.0.1');
  const call = (body: unknown, timeoutMs = GENEROUS_MS) =>
    client.call(layer.addr(), RequestKind.Hello, body, timeoutMs);
  return { call, client, layer, mux, socket, warnings };
}

const waitForClose = (socket: net.Socket) =>
  new Promise((resolve) =>
    socket
      .on('error', () => {})
      .resume()
      .once('close', resolve),
  );

describe('RequestClient and RequestServer', () => {
  it('logs at most 20 invalid connections per minute', async () => {
    const { socket, warnings } = await open(async () => null);
    for (let i = 0; i < 30; i += 1)
      await waitForClose(socket().end(Uint8Array.of(PROTOCOL_HEADER, 99 + i)));
    expect(warnings).toHaveLength(20);
  });

  it('multiplexes requests on one connection and accepts responses out of order', async () => {
    const second = Promise.withResolvers<void>();
    const { call } = await open(async (_kind, body) => {
      if (body === 'first') await second.promise;
      return body;
    });
    const first = call('first');
    expect(await call({ bytes: new Uint8Array([2]) })).toEqual({ bytes: new Uint8Array([2]) });
    second.resolve();
    expect(await first).toBe('first');
  });

  it('propagates a remote error code and message without affecting the next request', async () => {
    const { call, layer } = await open(async (_kind, body) => {
      if (body === 'bad') throw receivedError('ERR_SOMETHING', 'it went wrong');
      return null;
    });
    await expect(call('bad')).rejects.toMatchObject({
      code: 'ERR_SOMETHING',
      message: `${layer.addr()}: it went wrong`,
    });
    expect(await call('good')).toBeNull();
  });

  it('rejects a request that times out', async () => {
    const { call } = await open(() => new Promise(() => {}));
    await expect(call(1, 20)).rejects.toThrow(/within 20 ms$/);
  });

  it('hints at a Go server when the peer disconnects without responding', async () => {
    const { client } = await open(async () => null);
    const raft = newNetworkTransport(
      await newTCPStreamLayer('127.0.0.1:0', null),
      1,
      GENEROUS_MS,
      silentLogger,
    );
    resources.push(raft);
    const calling = client.call(raft.localAddr(), RequestKind.Hello, null, GENEROUS_MS);
    await expect(calling).rejects.toThrow(/without a response. Is it a Go server/);
  });

  it('rejects pending and new requests after the client closes', async () => {
    const { call, client } = await open(() => new Promise(() => {}));
    const calling = call(1);
    const failed = expect(calling).rejects.toMatchObject({ code: 'ERR_RAFT_SHUTDOWN' });
    await client.close();
    await failed;
    await expect(call(1)).rejects.toMatchObject({ code: 'ERR_RAFT_SHUTDOWN' });
  });
});

describe('RequestServer with invalid input', () => {
  const frame = encodeFrame({ id: 1, kind: RequestKind.Propose, body: 'x'.repeat(2000) });
  it.each([
    [
      'with a newer protocol version',
      [PROTOCOL_HEADER, PROTOCOL_VERSION + 1],
      `expected version ${PROTOCOL_VERSION}`,
    ],
    ['that is too large', [PROTOCOL_HEADER, PROTOCOL_VERSION, ...frame], 'at most 1000 bytes'],
    ['without a body', [PROTOCOL_HEADER, PROTOCOL_VERSION, 0, 0, 0, 5, 0, 0, 0, 1, 1], 'bytes'],
  ])('closes only the connection that sent a request %s', async (_name, bytes, text) => {
    const { call, socket, warnings } = await open(async () => 'fine');
    const untrusted = socket();
    untrusted.write(Uint8Array.from(bytes));
    await waitForClose(untrusted);
    expect(warnings.join()).toMatch(text);
    expect(await call(1)).toBe('fine');
  });

  it('evicts the least recently used connection at the connection limit', async () => {
    const { call, socket } = await open(async () => 'fine');
    const first = socket();
    first.write(Uint8Array.of(PROTOCOL_HEADER, PROTOCOL_VERSION));
    const ended = waitForClose(first);
    const untrustedSockets = Array.from({ length: limits.connections }, socket);
    for (const untrusted of untrustedSockets) {
      untrusted.on('error', () => {});
      untrusted.write(Uint8Array.of(PROTOCOL_HEADER, PROTOCOL_VERSION));
    }
    await ended;
    expect(await call(1)).toBe('fine');
    for (const untrusted of untrustedSockets) untrusted.destroy();
  });
});

describe('RequestServer with an untrusted client', () => {
  const greeting = Uint8Array.of(PROTOCOL_VERSION);
  const request = encodeFrame({ id: 1, kind: RequestKind.Hello, body: 'x' });

  it('pauses reading while the client is not reading responses', async () => {
    const { untrusted, send } = await serveUntrustedClient(async () => 'fine');
    untrusted.isWritable = false;
    await send(greeting, request);
    expect(untrusted.isPaused).toBe(true);
    untrusted.handler?.drained();
    expect(untrusted.isPaused).toBe(false);
  });

  it('pauses reading while 4 MiB of requests are in flight', async () => {
    const response = Promise.withResolvers<void>();
    const { untrusted, send } = await serveUntrustedClient(() => response.promise);
    const large = encodeFrame({ id: 1, kind: RequestKind.Propose, body: new Uint8Array(3 << 20) });
    await send(greeting, large);
    expect(untrusted.isPaused).toBe(false);
    await send(large);
    expect(untrusted.isPaused).toBe(true);
    response.resolve();
    await turn();
    expect(untrusted.isPaused).toBe(false);
  });

  it('limits the requests started per event loop iteration', async () => {
    let started = 0;
    const { untrusted, send } = await serveUntrustedClient(async () => {
      started += 1;
    });
    const flood = Buffer.concat(Array.from({ length: 10 * limits.startedAtOnce }, () => request));
    const sent = send(greeting, flood);
    expect([started, untrusted.isPaused]).toEqual([limits.startedAtOnce, true]);
    await sent;
    for (let turns = 0; turns < 10; turns += 1) await turn();
    expect([started, untrusted.isPaused]).toEqual([10 * limits.startedAtOnce, false]);
  });

  it('responds to all requests before closing a half-closed connection', async () => {
    let started = 0;
    const { untrusted, send } = await serveUntrustedClient(async () => {
      started += 1;
    });
    const all = Array.from({ length: 3 * limits.startedAtOnce }, () => request);
    const sent = send(greeting, Buffer.concat(all));
    untrusted.handler?.ended();
    expect(untrusted.isOpen).toBe(true);
    await sent;
    for (let turns = 0; turns < 5; turns += 1) await turn();
    expect([started, untrusted.isOpen]).toEqual([all.length, false]);
  });

  it('closes a connection that stalls in the middle of a request', async () => {
    const { clock, untrusted, send } = await serveUntrustedClient(async () => 'fine');
    await send(greeting, request, request.subarray(0, 9));
    await clock.sleep(2 * DEFAULT_STALL_TIMEOUT_MS + 1);
    expect(untrusted.isOpen).toBe(false);
  });
});

describe('FrameReader', () => {
  it.each([
    ['4 million empty objects', [0xdd, 0, 0x3d, 0x09, 0], 0x80, /more than 16384 elements/],
    [
      'an extension followed by 4 million empty objects',
      [0xd4, 0x73, 0, 0xdd, 0, 0x3d, 0x09, 0],
      0x80,
      /an extension/,
    ],
    ['deeply nested arrays', [0x91], 0x91, /more than \d levels/],
    ['an object with too many keys', [0xdf, 0, 0x1e, 0x84, 0x80], 0xc0, /more than 16384 elements/],
  ])('rejects a frame with %s before decoding it', (_name, head, filling, text) => {
    const frame = new Uint8Array(9 + 4_000_005).fill(filling);
    new DataView(frame.buffer).setUint32(0, frame.length - 4);
    frame.set(head, 9);
    const reader = new FrameReader(() => 5_000_000);
    reader.push(frame);
    expect(() => [...reader.take()]).toThrow(text);
  });

  it('decodes the same frames wherever the input is split', () => {
    const frames = [0, 1, 2].map((id) => ({ id, kind: id, body: { text: 'x'.repeat(id) } }));
    const bytes = Buffer.concat(frames.map(encodeFrame));
    for (let cut = 0; cut <= bytes.length; cut += 1) {
      const reader = new FrameReader(() => 1000);
      reader.push(bytes.subarray(0, cut));
      const read = [...reader.take()];
      reader.push(bytes.subarray(cut));
      read.push(...reader.take());
      expect(read).toMatchObject(frames);
      expect(reader.heldBytes).toBe(0);
    }
  });
});
