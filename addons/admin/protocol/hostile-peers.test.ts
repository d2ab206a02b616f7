import { setImmediate as turn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  serveUntrustedClient,
  UntrustedConnection,
} from '../../../dev/fixtures/transport/untrusted-connection.ts';
import { newVirtualClock } from '../../../testing/kit/virtual-clock.ts';
import type { StreamLayer } from '../../../transport/stream/stream-layer.ts';
import { RequestKind } from '../../replica/peers/replica-protocol.ts';
import { REPLICA_LIMITS } from '../../replica/replica-limits.ts';
import { encodeFrame, FrameReader, PROTOCOL_VERSION, ResponseKind } from './frames.ts';
import { MAX_IDLE_CONNECTIONS, RequestClient } from './request-client.ts';

const greeting = Uint8Array.of(PROTOCOL_VERSION);
const request = (kind: RequestKind, body: unknown) => encodeFrame({ id: 1, kind, body });

describe('RequestServer with a hostile client', () => {
  it('accepts large requests only for proposals', async () => {
    const { untrusted, send } = await serveUntrustedClient(async () => null);
    await send(greeting, request(RequestKind.Propose, 'x'.repeat(5000)));
    expect(untrusted.isOpen).toBe(true);
    await send(request(RequestKind.Invite, 'x'.repeat(5000)));
    expect(untrusted.isOpen).toBe(false);
  });

  it('disconnects a read-only client at the header of a large proposal', async () => {
    const { untrusted, send } = await serveUntrustedClient(async () => null);
    untrusted.origin = { kind: 'reader' };
    const sent = send(greeting, request(RequestKind.Propose, 'x'.repeat(5000)).subarray(0, 9));
    // Check before the virtual clock runs, because the stall timeout also closes the connection.
    expect(untrusted.isOpen).toBe(false);
    await sent;
  });

  it('stops reading from a read-only client with 64 KiB of pending requests', async () => {
    let started = 0;
    const limits = { ...REPLICA_LIMITS, startedAtOnce: 1000 };
    const { untrusted, send } = await serveUntrustedClient(() => {
      started += 1;
      return new Promise(() => {});
    }, limits);
    untrusted.origin = { kind: 'reader' };
    await send(greeting, ...Array(100).fill(request(RequestKind.Hello, 'x'.repeat(4000))));
    expect([started, untrusted.isPaused]).toEqual([17, true]);
  });

  it('discards the body of a rejected frame as it arrives, and reads the next frame', () => {
    const rejection = new Error('too large');
    const reader = new FrameReader(
      () => 1_000_000,
      (_kind, sizeBytes) => (sizeBytes > 100 ? rejection : undefined),
    );
    const large = request(RequestKind.Propose, 'x'.repeat(100_000));
    const bytes = Buffer.concat([large, large, request(RequestKind.Stats, 'next')]);
    const frames = [];
    for (let at = 0; at < bytes.length; at += 7000) {
      reader.push(bytes.subarray(at, at + 7000));
      frames.push(...reader.take());
      expect(reader.heldBytes).toBeLessThan(100);
    }
    const rejected = { body: null, rejection };
    expect(frames).toMatchObject([rejected, rejected, { body: 'next' }]);
  });

  it('truncates an error message that quotes the request', async () => {
    const { untrusted, send } = await serveUntrustedClient((_kind, body) =>
      Promise.reject(new Error(`${body}`)),
    );
    // The truncation point falls inside a surrogate pair.
    await send(greeting, request(RequestKind.Propose, `x${'😀'.repeat(100_000)}`));
    expect(untrusted.written.map(({ length }) => length < 4096)).toEqual([true]);
  });

  it('applies backpressure sooner to requests with many tiny commands', async () => {
    let started = 0;
    const { send } = await serveUntrustedClient(() => {
      started += 1;
      return new Promise(() => {});
    });
    const tiny = request(RequestKind.Propose, Array(4000).fill(new Uint8Array()));
    await send(greeting, ...Array(10).fill(tiny));
    expect(started).toBe(5);
  });

  it('counts half-closed connections with unread responses toward the connection limit', async () => {
    const limits = { ...REPLICA_LIMITS, connections: 1 };
    const { accepted, untrusted, send } = await serveUntrustedClient(async () => 'fine', limits);
    await send(greeting, request(RequestKind.Stats, null));
    untrusted.isWritable = false;
    untrusted.handler?.ended();
    expect(untrusted.isOpen).toBe(true);
    accepted.push(new UntrustedConnection());
    await turn();
    expect(untrusted.isOpen).toBe(false);
  });

  it('does not let trailing bytes pin the buffer of a large frame', () => {
    const reader = new FrameReader(() => 1000);
    const next = request(RequestKind.Stats, null);
    const chunk = Buffer.concat([request(RequestKind.Propose, 'x'.repeat(900)), next]);
    reader.push(chunk);
    const frames = reader.take();
    frames.next();
    // A reader that still used the chunk would see this.
    chunk.fill(0xff);
    expect([...frames]).toMatchObject([{ kind: RequestKind.Stats }]);
  });

  it('does not retain each chunk of a frame sent byte by byte', () => {
    const reader = new FrameReader(() => 1_000_000);
    const body = new Uint8Array(100_000).fill(7);
    const frames = [];
    // Reuse one chunk for the body: a reader that retained chunks would see only the last byte.
    const piece = new Uint8Array(1);
    for (const byte of request(RequestKind.Propose, ['', body, 'end'])) {
      reader.push(reader.heldBytes > 9 ? piece.fill(byte) : Uint8Array.of(byte));
      frames.push(...reader.take());
    }
    expect(frames.map((frame) => Buffer.from(Object(frame.body)[1]).equals(body))).toEqual([true]);
  });
});

describe('RequestClient with a hostile server', () => {
  function setUpClient() {
    const clock = newVirtualClock();
    const servers: UntrustedConnection[] = [];
    const layer: StreamLayer = {
      accept: () => Promise.reject(new Error('nobody')),
      addr: () => 'a:1',
      close: async () => {},
      dial: async () => {
        const server = new UntrustedConnection();
        servers.push(server);
        return server;
      },
    };
    const client = new RequestClient({ layer, clock });
    onTestFinished(() => client.close());
    /** Sends a request and has the newest server respond before any virtual time passes. */
    const ask = async (address: string, response: Uint8Array): Promise<unknown> => {
      const asking = client.call(address, RequestKind.Stats, null, 1000);
      for (let i = 0; i < 10; i += 1) await null;
      servers.at(-1)?.handler?.received(response);
      return asking;
    };
    return { clock, servers, ask };
  }
  const result = (id: number) => encodeFrame({ id, kind: ResponseKind.Result, body: null });

  it('rejects an oversized response', async () => {
    const body = new Uint8Array(3 << 20);
    const head = encodeFrame({ id: 1, kind: ResponseKind.Result, body }).subarray(0, 9);
    await expect(setUpClient().ask('b', head)).rejects.toThrow(
      'expected a frame of at most 2097152',
    );
  });

  it.each([
    ['bytes', new Uint8Array(100_000), 'b: unknown error'],
    ['a long string', 'x'.repeat(100_000), `b: ${'x'.repeat(1000)}...`],
  ])('limits the size of a remote error whose message is %s', async (_what, message, expected) => {
    const response = encodeFrame({ id: 1, kind: ResponseKind.Error, body: { code: 1, message } });
    const error = await setUpClient()
      .ask('b', response)
      .catch((thrown) => thrown);
    expect(error).toMatchObject({ code: 'ERR_REMOTE', message: expected });
  });

  it('disconnects from a server that sends but does not read for ten seconds', async () => {
    const { clock, servers, ask } = setUpClient();
    await ask('b', result(1));
    for (const server of servers) server.isWritable = false;
    await ask('b', result(2));
    await clock.sleep(11_000);
    servers[0]?.handler?.drained();
    await ask('b', result(3));
    await clock.sleep(11_000);
    await expect(ask('b', result(4))).rejects.toThrow('b did not read within 10000 ms');
    expect(servers).toMatchObject([{ isOpen: false }]);
  });

  it('limits idle connections when directed to many different addresses', async () => {
    const { servers, ask } = setUpClient();
    for (let i = 0; i < 2 * MAX_IDLE_CONNECTIONS; i += 1) await ask(`b${i}`, result(1));
    expect(servers.filter(({ isOpen }) => isOpen)).toHaveLength(MAX_IDLE_CONNECTIONS);
  });
});
