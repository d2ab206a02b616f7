import { afterEach, describe, expect, it } from 'vitest';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { ManualClock } from '../../dev/fixtures/transport/manual-clock.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import {
  ErrPipelineReplicationNotSupported,
  ErrPipelineShutdown,
  ErrTransportShutdown,
} from '../../raft/errors.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
  TimeoutNowRequest,
} from '../../raft/ports/messages.ts';
import type { RPC, Transport } from '../../raft/ports/transport.ts';
import { newTCPTransportWithConfig } from '../stream/tcp-stream-layer.ts';
import type { NetworkTransport } from './network-transport.ts';
import type { NetworkTransportConfig } from './network-transport-config.ts';

const open: NetworkTransport[] = [];

async function newTransport(
  config: Partial<NetworkTransportConfig> = {},
): Promise<NetworkTransport> {
  const defaults = { maxPool: 3, timeout: GENEROUS_MS, logger: silentLogger };
  const transport = await newTCPTransportWithConfig('127.0.0.1:0', null, {
    ...defaults,
    ...config,
  });
  open.push(transport);
  return transport;
}

afterEach(async () => {
  for (const transport of open.splice(0)) await transport.close();
});

const request = new AppendEntriesRequest({ term: 10, prevLogEntry: 100 });
const response = new AppendEntriesResponse({ term: 4, lastLog: 90, success: true });

async function nextRPC(server: Transport): Promise<RPC> {
  const { value } = await server.consumer().receive();
  return value ?? expect.fail('the consumer ended');
}

/** Responds to every request until the transport is closed. */
async function serveAll(server: Transport): Promise<void> {
  for await (const rpc of server.consumer()) rpc.respond(response, null);
}

async function fillPool(caller: NetworkTransport, server: NetworkTransport): Promise<void> {
  const calls = Array.from({ length: 5 }, () =>
    caller.appendEntries('id', server.localAddr(), request),
  );
  const requests: RPC[] = [];
  while (requests.length < calls.length) requests.push(await nextRPC(server));
  for (const rpc of requests) rpc.respond(response, null);
  await Promise.all(calls);
}

describe('NetworkTransport connections', () => {
  // Go: TestNetworkTransport_StartStop
  it('starts and stops', async () => {
    const transport = await newTransport();
    expect(transport.isShutdown()).toBe(false);
    const closing = transport.close();
    expect(transport.isShutdown()).toBe(true);
    await closing;
    await transport.close();
  });

  // Go: TestNetworkTransport_CloseStreams
  it('empties the pool on closeStreams and redials for later RPCs', async () => {
    const caller = await newTransport();
    const server = await newTransport();
    await fillPool(caller, server);
    expect(caller.pooledConnections(server.localAddr())).toBe(3);
    caller.closeStreams();
    expect(caller.pooledConnections(server.localAddr())).toBe(0);
    await fillPool(caller, server);
    expect(caller.pooledConnections(server.localAddr())).toBe(3);
  });

  it('sends no reply to a request that it had received before dropIncoming', async () => {
    const [caller, server] = [await newTransport(), await newTransport()];
    const reply = caller.appendEntries('b', server.localAddr(), request);
    const rpc = await nextRPC(server);
    server.dropIncoming();
    rpc.respond(response, null);
    await expect(reply).rejects.toMatchObject({ code: 'ERR_CONNECTION_LOST' });
  });

  // Go: TestNetworkTransport_PooledConn
  it.each([0, 2, 3])('pools at most maxPool = %i connections', async (n) => {
    const caller = await newTransport({ maxPool: n });
    const server = await newTransport();
    await fillPool(caller, server);
    expect(caller.pooledConnections(server.localAddr())).toBe(n);
  });

  it('removes an idle connection from the pool as soon as the peer closes it', async () => {
    const caller = await newTransport();
    const server = await newTransport();
    await fillPool(caller, server);
    await server.close();
    await waitFor('an empty pool', () => caller.pooledConnections(server.localAddr()) === 0);
  });

  it('dials the address returned by a sync or async address provider', async () => {
    const server = await newTransport();
    for (const serverAddr of [() => server.localAddr(), async () => server.localAddr()]) {
      const caller = await newTransport({ serverAddressProvider: { serverAddr } });
      const call = caller.appendEntries('id', '127.0.0.1:1', request);
      (await nextRPC(server)).respond(response, null);
      expect(await call).toEqual(response);
    }
  });

  it('warns and uses the fallback address when the address provider throws', async () => {
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (_f: object, text: string) => warnings.push(text) };
    const serverAddr = () => {
      throw new Error('unknown');
    };
    const server = await newTransport();
    const caller = await newTransport({ logger, serverAddressProvider: { serverAddr } });
    const call = caller.appendEntries('id', server.localAddr(), request);
    (await nextRPC(server)).respond(response, null);
    expect(await call).toEqual(response);
    expect(warnings).toEqual(['unable to get address for server, using fallback address']);
  });

  // Go: TestNetworkTransport_EncodeDecode_AddressProvider
  it('uses the address provider in encodePeer', async () => {
    const serverAddr = () => 'localhost:11111';
    const transport = await newTransport({ serverAddressProvider: { serverAddr } });
    expect(transport.decodePeer(transport.encodePeer('id', 'a:1'))).toBe('localhost:11111');
  });

  it('caches the addresses of only the most recent servers', async () => {
    const serverAddr = async () => 'found:1';
    const transport = await newTransport({ serverAddressProvider: { serverAddr } });
    const addressOf = (id: string) => transport.decodePeer(transport.encodePeer(id, 'given:1'));
    for (let i = 0; i <= 2000; i += 1) addressOf(`s${i}`);
    await serverAddr();
    expect([addressOf('s0'), addressOf('s1')]).toEqual(['given:1', 'found:1']);
  });

  // Go: TestNetworkTransport_Heartbeat_FastPath
  it('delivers heartbeats to the handler instead of the consumer', async () => {
    const caller = await newTransport();
    const server = await newTransport();
    const handled: RPC[] = [];
    server.setHeartbeatHandler((rpc) => {
      handled.push(rpc);
      rpc.respond(response, null);
    });
    const beat = new AppendEntriesRequest({ term: 10, leader: new Uint8Array([1]) });
    expect(await caller.appendEntries('id', server.localAddr(), beat)).toEqual(response);
    expect(handled).toHaveLength(1);
    expect(server.consumer().tryReceive()).toBeUndefined();
  });

  it.each([
    ['maxPool', { maxPool: -1 }],
    ['maxRPCsInFlight', { maxRPCsInFlight: 1.5 }],
    ['timeout', { timeout: Number.NaN }],
  ])('rejects an invalid %s without leaking the listener', async (field, config) => {
    await expect(newTransport(config)).rejects.toMatchObject({
      code: 'ERR_INVALID_CONFIG',
      message: expect.stringContaining(field),
    });
  });
});

describe('NetworkTransport pipeline', () => {
  // Go: TestNetworkTransport_AppendEntriesPipeline_CloseStreams
  it('fails futures when the receiver calls closeStreams', async () => {
    for (const isClosing of [true, false]) {
      const caller = await newTransport();
      const server = await newTransport();
      let count = 0;
      const serving = (async () => {
        for await (const rpc of server.consumer()) {
          count += 1;
          if (isClosing && count === 10) server.closeStreams();
          rpc.respond(response, null);
        }
      })();
      const pipeline = await caller.appendEntriesPipeline('id', server.localAddr());
      const errors: (Error | null)[] = [];
      const consuming = (async () => {
        for await (const future of pipeline.consumer()) errors.push(await future.error());
      })();
      for (let i = 0; i < 100; i += 1) {
        const failure = await pipeline.appendEntries(request).then(
          () => null,
          (error: Error) => error,
        );
        if (failure !== null) break;
      }
      await waitFor(
        'an error',
        () => errors.some((error) => error !== null) || errors.length === 100,
      );
      expect(errors.some((error) => error !== null)).toBe(isClosing);
      await pipeline.close();
      await server.close();
      await Promise.all([consuming, serving]);
    }
  });

  // Go: TestNetworkTransport_AppendEntriesPipeline_MaxRPCsInFlight
  it('is unsupported when maxRPCsInFlight is 1', async () => {
    const caller = await newTransport({ maxRPCsInFlight: 1 });
    await expect(caller.appendEntriesPipeline('id', 'any:1')).rejects.toBe(
      ErrPipelineReplicationNotSupported,
    );
  });

  // Go: TestNetworkTransport_AppendEntriesPipeline_MaxRPCsInFlight
  it.each([0, 2, 10])(
    'blocks the send that fills the pipeline when maxRPCsInFlight is %i',
    async (max) => {
      const caller = await newTransport({ maxRPCsInFlight: max });
      const server = await newTransport();
      const pipeline = await caller.appendEntriesPipeline('id', server.localAddr());
      const inFlight = max === 0 ? 32 : max;
      for (let i = 1; i < inFlight; i += 1) await pipeline.appendEntries(request);
      let isSent = false;
      const last = pipeline.appendEntries(request).then(() => {
        isSent = true;
      });
      const requests: RPC[] = [];
      while (requests.length < inFlight) requests.push(await nextRPC(server));
      expect(isSent).toBe(false);
      requests[0]?.respond(response, null);
      const first = (await pipeline.consumer().receive()).value;
      expect(await first?.error()).toBeNull();
      await last;
    },
  );

  // Go: hashicorp/raft#612, hashicorp/raft#611
  it('times out a blocked send when the consumer stops reading', async () => {
    const clock = new ManualClock();
    const caller = await newTransport({ clock, maxRPCsInFlight: 2 });
    const server = await newTransport();
    void serveAll(server);
    const pipeline = await caller.appendEntriesPipeline('id', server.localAddr());
    await pipeline.appendEntries(request);
    const stuck = pipeline.appendEntries(request);
    await waitFor('the next delay', () => clock.delays.length >= 2);
    clock.advance(GENEROUS_MS);
    await expect(stuck).rejects.toMatchObject({ code: 'ERR_TRANSPORT_TIMEOUT' });
    await pipeline.close();
  });

  // Go: hashicorp/raft#612, hashicorp/raft#611
  it('rejects a blocked send when the connection or pipeline closes', async () => {
    for (const end of ['connection', 'pipeline']) {
      const caller = await newTransport({ maxRPCsInFlight: 2 });
      const server = await newTransport();
      const pipeline = await caller.appendEntriesPipeline('id', server.localAddr());
      await pipeline.appendEntries(request);
      const stuck = pipeline.appendEntries(request);
      await nextRPC(server);
      if (end === 'connection') {
        void server.close();
        await expect(stuck).rejects.toMatchObject({ code: 'ERR_CONNECTION_LOST' });
        await expect(pipeline.appendEntries(request)).rejects.toThrow(/EOF/);
      } else {
        void pipeline.close();
        await expect(stuck).rejects.toBe(ErrPipelineShutdown);
      }
    }
  });
});

describe('NetworkTransport timeouts', () => {
  it('times out an RPC with no response and discards its connection', async () => {
    const clock = new ManualClock();
    const caller = await newTransport({ clock });
    const server = await newTransport();
    const call = caller.appendEntries('id', server.localAddr(), request);
    const late = await nextRPC(server);
    clock.advance(GENEROUS_MS);
    await expect(call).rejects.toThrow(/i\/o timeout: no reply from .* within 60000 ms/);
    expect(caller.pooledConnections(server.localAddr())).toBe(0);
    expect(clock.pending).toBe(0);
    late.respond(response, null);
  });

  it('scales the snapshot timeout with the snapshot size', async () => {
    const clock = new ManualClock();
    const caller = await newTransport({ clock });
    const server = await newTransport();
    caller.timeoutScale = 10;
    const args = new InstallSnapshotRequest({ size: 39 });
    async function* state(): AsyncGenerator<Uint8Array> {
      yield new Uint8Array(39);
    }
    const call = caller.installSnapshot('id', server.localAddr(), args, state());
    await nextRPC(server);
    expect(clock.delays).toEqual([3 * GENEROUS_MS]);
    clock.advance(3 * GENEROUS_MS);
    await expect(call).rejects.toMatchObject({ code: 'ERR_TRANSPORT_TIMEOUT' });
  });

  it('times out a snapshot whose source hangs', async () => {
    const clock = new ManualClock();
    const caller = await newTransport({ clock });
    const server = await newTransport();
    async function* state(): AsyncGenerator<Uint8Array> {
      yield new Uint8Array(1);
      await new Promise(() => {});
    }
    const args = new InstallSnapshotRequest({ size: 2 });
    const call = caller.installSnapshot('id', server.localAddr(), args, state());
    await nextRPC(server);
    clock.advance(GENEROUS_MS);
    await expect(call).rejects.toMatchObject({ code: 'ERR_TRANSPORT_TIMEOUT' });
  });
});

describe('snapshot size mismatch', () => {
  // Go: hashicorp/raft#651
  it.each([
    [12, 'expected a snapshot of 10 bytes, got more'],
    [8, 'expected a snapshot of 10 bytes, got 8'],
  ])('fails on both sides when %i bytes are sent instead of 10', async (size, message) => {
    const caller = await newTransport();
    const server = await newTransport();
    async function* state(): AsyncGenerator<Uint8Array> {
      for (let i = 0; i < size; i += 4) yield new Uint8Array(4);
    }
    const args = new InstallSnapshotRequest({ size: 10 });
    const call = caller.installSnapshot('id', server.localAddr(), args, state());
    const rejected = expect(call).rejects.toThrow(message);
    const rpc = await nextRPC(server);
    let length = 0;
    for await (const part of rpc.reader ?? []) length += part.length;
    expect(length).toBe(8);
    rpc.respond(null, new Error(`expected a snapshot of 10 bytes, got ${length}`));
    await rejected;
    // The peer still serves other RPCs.
    void serveAll(server);
    expect(await caller.appendEntries('id', server.localAddr(), request)).toEqual(response);
  });
});

describe('NetworkTransport.close', () => {
  it('rejects dialing, in-flight and pipelined RPCs, and leaks no timers', async () => {
    const clock = new ManualClock();
    const caller = await newTransport({ clock, maxRPCsInFlight: 2 });
    const server = await newTransport();
    const address = server.localAddr();
    const pipeline = await caller.appendEntriesPipeline('id', address);
    const future = await pipeline.appendEntries(request);
    const calls = [
      caller.timeoutNow('id', address, new TimeoutNowRequest({})),
      caller.appendEntries('id', address, request),
      pipeline.appendEntries(request),
    ];
    const outcomes = Promise.allSettled(calls);
    await nextRPC(server);
    const dialing = caller.appendEntries('id', address, request);
    const dialed = Promise.allSettled([dialing]);
    await caller.close();
    expect(await future.error()).toBe(ErrTransportShutdown);
    for (const outcome of [...(await outcomes), ...(await dialed)]) {
      expect(outcome).toEqual({ status: 'rejected', reason: ErrTransportShutdown });
    }
    expect(clock.pending).toBe(0);
  });

  it('does not hang when the node has stopped consuming requests', async () => {
    const caller = await newTransport();
    const server = await newTransport();
    const calls = Array.from({ length: 100 }, () =>
      caller.appendEntries('id', server.localAddr(), request),
    );
    const outcomes = Promise.allSettled(calls);
    await waitFor('a full queue', () => server.consumer().length === 64);
    await server.close();
    for (const outcome of await outcomes) expect(outcome.status).toBe('rejected');
  });
});
