import net from 'node:net';
import { describe, expect, it, vi } from 'vitest';
import { silentLogger } from '../../internal/log/logger.ts';
import { TimeoutNowRequest, TimeoutNowResponse } from '../../raft/ports/messages.ts';
import { HostLookup } from './host-lookup.ts';
import { newTCPTransport, TCPStreamLayer } from './tcp-stream-layer.ts';

/** The socket option setters on Node's internal TCP handle. */
interface TCPHandle {
  setNoDelay(on: boolean): void;
  setKeepAlive(on: boolean, seconds: number): void;
}

describe('TCP transport', () => {
  // Go: TestTCPTransport_BadAddr, TestTCPTransport_EmptyAddr
  it.each(['0.0.0.0:0', ':0', '[::]:0'])('rejects %s as not advertisable', async (address) => {
    await expect(newTCPTransport(address, null, 1, 0, silentLogger)).rejects.toThrow(
      /local bind address is not advertisable/,
    );
  });

  // Go: TestTCPTransport_WithAdvertise
  it('returns the advertised address from localAddr', async () => {
    const transport = await newTCPTransport('0.0.0.0:0', '127.0.0.1:12345', 1, 0, silentLogger);
    expect(transport.localAddr()).toBe('127.0.0.1:12345');
    await transport.close();
  });

  it('resolves the bind hostname and reports the assigned port', async () => {
    const transport = await newTCPTransport('localhost:0', null, 1, 0, silentLogger);
    expect(transport.localAddr()).toMatch(/^(127\.0\.0\.1|\[::1\]):[1-9]\d*$/);
    await transport.close();
  });

  it('enables no-delay and keep-alive on both ends', async () => {
    const probe = net.connect({ port: 1, lookup: () => {} });
    const prototype: TCPHandle = Object.getPrototypeOf(Reflect.get(probe, '_handle'));
    probe.destroy();
    const noDelay = vi.spyOn(prototype, 'setNoDelay');
    const keepAlive = vi.spyOn(prototype, 'setKeepAlive');
    const server = await newTCPTransport('127.0.0.1:0', null, 1, 0, silentLogger);
    const caller = await newTCPTransport('127.0.0.1:0', null, 1, 0, silentLogger);
    const call = caller.timeoutNow('id', server.localAddr(), new TimeoutNowRequest());
    (await server.consumer().receive()).value?.respond(new TimeoutNowResponse(), null);
    await call;
    for (const option of [noDelay, keepAlive]) {
      expect(new Set(option.mock.contexts).size).toBe(2);
    }
    expect(new Set(noDelay.mock.calls.flat())).toEqual(new Set([true]));
    const settings = keepAlive.mock.calls.flatMap((call) => call.slice(0, 2));
    expect(new Set(settings)).toEqual(new Set([true, 15]));
    vi.restoreAllMocks();
    await caller.close();
    await server.close();
  });

  it.each(['127.0.0.1', '::1:80', 'a:b', 'a:65536'])(
    'rejects the invalid address %s',
    async (address) => {
      await expect(newTCPTransport(address, null, 1, 0)).rejects.toMatchObject({
        code: 'ERR_INVALID_ADDRESS',
      });
    },
  );

  it('rejects with EADDRINUSE when the address is in use', async () => {
    const first = await newTCPTransport('127.0.0.1:0', null, 1, 0, silentLogger);
    await expect(newTCPTransport(first.localAddr(), null, 1, 0)).rejects.toThrow('EADDRINUSE');
    await first.close();
  });

  it('reports a lookup timeout when DNS does not respond', async () => {
    const names = new HostLookup(() => new Promise(() => {}));
    const layer = new TCPStreamLayer(net.createServer(), 'nowhere:1', names);
    const dialing = layer.dial('dead:7400', 20);
    await expect(dialing).rejects.toThrow('dial tcp dead:7400: lookup dead: i/o timeout');
  });

  it('fails an RPC with ECONNREFUSED when nothing is listening', async () => {
    const gone = await newTCPTransport('127.0.0.1:0', null, 1, 0, silentLogger);
    await gone.close();
    const caller = await newTCPTransport('127.0.0.1:0', null, 1, 0, silentLogger);
    const call = caller.timeoutNow('id', gone.localAddr(), new TimeoutNowRequest({}));
    await expect(call).rejects.toMatchObject({
      code: 'ERR_DIAL',
      message: expect.stringMatching(/^dial tcp 127\.0\.0\.1:\d+: .*ECONNREFUSED/),
    });
    await caller.close();
  });
});
