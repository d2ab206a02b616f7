import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../dev/fixtures/transport/manual-clock.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { Channel } from '../../internal/channel.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import type { StreamConnection, StreamLayer } from '../stream/stream-layer.ts';
import { NetworkTransport } from './network-transport.ts';
import { newNetworkTransport, newNetworkTransportWithConfig } from './new-network-transport.ts';

describe('accept loop', () => {
  // Go: TestNetworkTransport_ListenBackoff
  it('backs off exponentially from 5 ms to 1 s when accept fails', async () => {
    const clock = new ManualClock();
    const lines: string[] = [];
    const attempts = new Channel<void>(100);
    const layer: StreamLayer = {
      accept: async (): Promise<StreamConnection> => {
        attempts.trySend();
        throw new Error('accept failed');
      },
      addr: () => 'nowhere:1',
      close: async () => {},
      dial: () => Promise.reject(new Error('no')),
    };
    const logger = { ...silentLogger, error: (_f: object, text: string) => lines.push(text) };
    const transport = new NetworkTransport({
      stream: layer,
      maxPool: 1,
      timeout: 1,
      logger,
      clock,
    });
    for (let i = 0; i < 11; i += 1) {
      await attempts.receive();
      await waitFor('the next delay', () => clock.delays.length === i + 1);
      clock.advance(1000);
    }
    expect(clock.delays).toEqual([5, 10, 20, 40, 80, 160, 320, 640, 1000, 1000, 1000]);
    expect(lines).toEqual(Array.from({ length: 11 }, () => 'failed to accept connection'));
    await transport.close();
    expect(clock.pending).toBe(0);
  });

  it('resets the backoff after a successful accept', async () => {
    const clock = new ManualClock();
    let calls = 0;
    const stream: StreamConnection = {
      localAddress: 'a:1',
      remoteAddress: 'b:1',
      closed: Promise.resolve(),
      start: (handler) => handler.received(Uint8Array.of(0xff)),
      write: () => true,
      pause() {},
      resume() {},
      end() {},
      destroy() {},
    };
    const accept = (): Promise<StreamConnection> => {
      calls += 1;
      return calls % 4 === 0 ? Promise.resolve(stream) : Promise.reject(new Error('failed'));
    };
    const dial = () => Promise.reject(new Error('no'));
    const layer: StreamLayer = { accept, addr: () => 'nowhere:1', close: async () => {}, dial };
    const transport = newNetworkTransportWithConfig({
      stream: layer,
      maxPool: 1,
      timeout: 1,
      logger: silentLogger,
      clock,
    });
    for (let i = 1; i <= 6; i += 1) {
      await waitFor('the next delay', () => clock.delays.length === i);
      clock.advance(1000);
    }
    expect(clock.delays).toEqual([5, 10, 20, 5, 10, 20]);
    await transport.close();
  });

  it('logs accept failures in hclog format with the default logger', async () => {
    const lines: string[] = [];
    let failures = 0;
    const accept = (): Promise<StreamConnection> => {
      failures += 1;
      if (failures === 1) return Promise.reject(new Error('too many "files"'));
      return new Promise(() => {});
    };
    const dial = () => Promise.reject(new Error('no'));
    const layer: StreamLayer = { accept, addr: () => 'nowhere:1', close: async () => {}, dial };
    const transport = newNetworkTransport(layer, 1, 1, { write: (line) => lines.push(line) });
    await waitFor('a log line', () => lines.length > 0);
    await transport.close();
    const [timestamp, ...rest] = (lines[0] ?? '').split(' ');
    expect(timestamp).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);
    expect(rest.join(' ')).toBe(
      '[ERROR] raft-net: failed to accept connection: error="too many \\"files\\""\n',
    );
    expect(lines).toHaveLength(1);
  });
});
