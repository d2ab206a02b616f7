import net from 'node:net';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it, vi } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { Receiver } from '../../dev/fixtures/transport/stream.ts';
import { freeBytes } from '../../internal/free-bytes.ts';
import { HostLookup } from './host-lookup.ts';
import { openSocket, SocketConnection, wrapOwnSocket } from './socket-connection.ts';
import { writeOwned } from './stream-layer.ts';

/** Dials a closed port, by a name that has two addresses. */
function dialTwoAddresses(connect: (options: net.TcpNetConnectOpts) => net.Socket) {
  const names = new HostLookup(async () => [
    { address: '127.0.0.1', family: 4 },
    { address: '::1', family: 6 },
  ]);
  return openSocket(connect, {
    address: 'both.test:1',
    event: 'connect',
    timeoutMs: 0,
    signal: undefined,
    names,
    closing: new AbortController().signal,
  });
}

it('names the cause for each address of a failed dial', async () => {
  await expect(dialTwoAddresses(net.connect)).rejects.toThrow(
    /^dial tcp both.test:1: connect E\w+ 127.0.0.1:1; connect E\w+ ::1:1/,
  );
});

it('waits longer for each address than a round trip between continents', async () => {
  const connect = vi.fn((options: net.TcpNetConnectOpts) => net.connect(options));
  await expect(dialTwoAddresses(connect)).rejects.toThrow();
  expect(connect.mock.lastCall?.[0].autoSelectFamilyAttemptTimeout).toBeGreaterThanOrEqual(500);
});

describe('freeing chunks', () => {
  const SIZE = 100_000;

  /** Starts a write that stays in progress until `finish` is called. */
  function startWrite(wrap: (socket: Duplex) => SocketConnection) {
    const finishers: ((error?: Error) => void)[] = [];
    const socket = new Duplex({ read() {}, write: (_, __, done) => void finishers.push(done) });
    const chunk = new Uint8Array(SIZE);
    writeOwned(wrap(socket), chunk);
    const finish = async (error?: Error): Promise<void> => {
      for (const done of finishers) done(error);
      await setImmediate();
    };
    return { socket, chunk, finish };
  }

  it('frees a chunk only once its write has finished', async (context) => {
    needs(context, 'ArrayBuffer transfer');
    const { chunk, finish } = startWrite(wrapOwnSocket);
    await setImmediate();
    expect(chunk.length).toBe(SIZE);
    await finish();
    expect(chunk.length).toBe(0);
  });

  it('keeps a chunk whose write has failed', async () => {
    const { chunk, finish } = startWrite(wrapOwnSocket);
    await finish(new Error('reset'));
    expect(chunk.length).toBe(SIZE);
  });

  it('keeps a chunk whose socket was destroyed during the write', async () => {
    const { socket, chunk, finish } = startWrite(wrapOwnSocket);
    socket.destroy();
    await finish();
    expect(chunk.length).toBe(SIZE);
  });

  it("keeps a chunk that was written to the user's socket", async () => {
    const { chunk, finish } = startWrite((socket) => new SocketConnection(socket));
    await finish();
    expect(chunk.length).toBe(SIZE);
  });

  it('keeps a received chunk that another listener sees', async () => {
    const socket = new Duplex({ read() {} });
    new Receiver(wrapOwnSocket(socket)).received = freeBytes;
    const lengths: number[] = [];
    socket.on('data', (chunk: Uint8Array) => lengths.push(chunk.length));
    socket.push(new Uint8Array(SIZE));
    await setImmediate();
    expect(lengths).toEqual([SIZE]);
  });
});
