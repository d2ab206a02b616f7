import net from 'node:net';
import { expect, it, vi } from 'vitest';
import { HostLookup } from './host-lookup.ts';
import { openSocket } from './socket-connection.ts';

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
