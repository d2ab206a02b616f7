import { describe, expect, it } from 'vitest';
import { concatBytes, utf8 } from '../../../internal/bytes.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { seededRandom } from '../../../internal/random.ts';
import { RequestVoteRequest, RequestVoteResponse } from '../../../raft/ports/messages.ts';
import { supportsClose } from '../../../raft/ports/transport.ts';
import type { StreamConnection, StreamHandler } from '../../../transport/stream/stream-layer.ts';
import { TRANSPORT_LIMITS } from '../../../transport/transport-limits.ts';
import { type TransportPair, transportConformance } from '../../conformance/transport.ts';
import { Scheduler, SimProcess } from '../world/scheduler.ts';
import { SimNetwork } from './network.ts';
import { SimStreamLayer } from './sim-stream-layer.ts';
import { WatchedTransport } from './watched-transport.ts';

function setUp(seed = 1) {
  const scheduler = new Scheduler();
  const sent: string[] = [];
  const network = new SimNetwork(scheduler, seededRandom(seed), {
    requestSent: (from, to, { kind }) => sent.push(`${from}>${to} ${kind}`),
    replySent: (from, to, _request, { kind }) => sent.push(`${from}>${to} ${kind}`),
  });
  const random = seededRandom(seed);
  const run = (ms: number) =>
    scheduler.run(
      () => false,
      scheduler.nowMs + ms,
      () => {},
    );
  const listen = (address: string) => {
    const process = new SimProcess(scheduler, address);
    const layer = new SimStreamLayer(network, process, address, random);
    const connected = (connection: StreamConnection) => layer.enqueue(connection);
    network.listen(address, { address, process, receive() {}, connected });
    return { process, layer };
  };
  return { scheduler, network, random, sent, run, listen };
}

/** Records the events at one end of a connection. */
class RecordingHandler implements StreamHandler {
  readonly chunks: Uint8Array[] = [];
  readonly events: string[] = [];
  received(chunk: Uint8Array): void {
    this.chunks.push(chunk);
  }
  ended(): void {
    this.events.push('ended');
  }
  drained(): void {
    this.events.push('drained');
  }
  failed(error: Error): void {
    this.events.push(error.message);
  }
  get text(): string {
    return new TextDecoder().decode(concatBytes(this.chunks));
  }
}

/** Connects `a` to `b` and records the events at both ends. */
async function connect(seed = 1) {
  const world = setUp(seed);
  const a = world.listen('a');
  const b = world.listen('b');
  const dialed = a.layer.dial('b', 100);
  const accepted = b.layer.accept().catch(() => b.layer.accept());
  await world.run(20);
  const near = await dialed;
  const far = await accepted;
  const atA = new RecordingHandler();
  const atB = new RecordingHandler();
  near.start(atA);
  far.start(atB);
  return { ...world, a, b, near, far, atA, atB };
}

const SEEDS = Array.from({ length: 40 }, (_, i) => i + 1);

describe('SimStreamLayer', () => {
  it('delivers every byte once and in order, with arbitrary chunk boundaries', async () => {
    const sizes = new Set<number>();
    for (const seed of SEEDS) {
      const { near, atB, run } = await connect(seed);
      for (let i = 0; i < 10; i += 1) near.write(utf8(`${i} bottles, `));
      near.end();
      await run(100);
      expect(atB.text).toBe(Array.from({ length: 10 }, (_, i) => `${i} bottles, `).join(''));
      expect(atB.events).toEqual(['ended']);
      for (const { length } of atB.chunks) sizes.add(length);
    }
    expect(sizes.size).toBeGreaterThan(10);
    expect(Math.min(...sizes)).toBeLessThan(11);
    expect(Math.max(...sizes)).toBeGreaterThan(11);
  });

  it('either delivers buffered data or resets the connection after a partition', async () => {
    const ends = new Set<string>();
    for (const seed of SEEDS) {
      const { network, near, atA, atB, run } = await connect(seed);
      network.cut('a', 'b');
      near.write(utf8('late'));
      await run(100);
      expect(atB.text).toBe('');
      network.heal();
      await run(400);
      ends.add(atB.text || atA.events.join());
    }
    expect([...ends].sort()).toEqual(['late', 'read tcp b: connection reset by peer']);
  });

  it('applies backpressure to the writer while the reader is paused', async () => {
    const { near, far, atA, atB, run } = await connect();
    far.pause();
    expect(near.write(new Uint8Array(100_000))).toBe(false);
    await run(50);
    expect([atA.events, atB.chunks]).toEqual([[], []]);
    far.resume();
    await run(50);
    expect(atA.events).toEqual(['drained']);
    expect(concatBytes(atB.chunks)).toHaveLength(100_000);
  });

  it('sends EOF when a process is killed, but nothing on power loss', async () => {
    const killed = await connect();
    killed.b.process.kill();
    killed.network.crashed('b', true);
    await killed.run(20);
    expect(killed.atA.events).toEqual(['ended']);

    const poweredOff = await connect();
    poweredOff.b.process.kill();
    poweredOff.network.crashed('b', false);
    poweredOff.near.write(utf8('anybody?'));
    await poweredOff.run(100);
    expect(poweredOff.atA.events).toEqual([]);
    poweredOff.listen('b');
    await poweredOff.run(400);
    expect(poweredOff.atA.events).toEqual(['read tcp b: connection reset by peer']);
  });

  it('refuses a dial with no listener and times out a dial to a powered-off host', async () => {
    const { a, network, run } = await connect();
    const refused = expect(a.layer.dial('c', 50)).rejects.toThrow('dial tcp c: connection refused');
    network.crashed('b', false);
    const hangs = expect(a.layer.dial('b', 50)).rejects.toThrow('dial tcp b: i/o timeout');
    await run(60);
    await Promise.all([refused, hangs]);
  });
});

describe('NetworkTransport on simulated streams', () => {
  function transports(seed = 1, timeoutMs = 50) {
    const { network, scheduler, random, ...rest } = setUp(seed);
    const make = (address: string) => {
      const process = new SimProcess(scheduler, address);
      const { maxBytes } = TRANSPORT_LIMITS;
      const logger = silentLogger;
      return new WatchedTransport({
        network,
        process,
        address,
        random,
        timeoutMs,
        maxBytes,
        logger,
      });
    };
    return { ...rest, network, caller: make('a'), server: make('b') };
  }

  it('reports every request and reply to the watcher, except from a killed process', async () => {
    const { caller, server, sent, run } = transports();
    const ask = () => caller.requestVote('b', 'b', new RequestVoteRequest({ term: 3 }));
    const completed = ask();
    await run(20);
    const first = await server.consumer().receive();
    first.value?.respond(new RequestVoteResponse({ term: 3 }), null);
    await run(20);
    expect((await completed).term).toBe(3);
    const lost = expect(ask()).rejects.toThrow();
    await run(20);
    const second = server.consumer().tryReceive();
    server.process.kill();
    second?.value.respond(new RequestVoteResponse({ term: 3 }), null);
    await run(100);
    await lost;
    const request = 'a>b RequestVoteRequest';
    const reply = 'b> RequestVoteResponse';
    expect(sent).toEqual([request, reply, request]);
  });

  /** Virtual time advances for as long as a transport pair is open. */
  const running = new Map<TransportPair, { isOpen: boolean }>();
  const cases = transportConformance({
    open() {
      const { caller, server, run } = transports(7, 5000);
      const pair = { caller, server };
      const state = { isOpen: true };
      running.set(pair, state);
      void (async () => {
        while (state.isOpen) await run(1);
      })();
      return pair;
    },
    async close(pair) {
      for (const end of [pair.caller, pair.server]) if (supportsClose(end)) await end.close();
      const state = running.get(pair);
      if (state !== undefined) state.isOpen = false;
    },
  });
  it.each(cases.map((c) => [c.name, c] as const))('%s', (_name, { run }) => run());
});

/** Like {@link connect}, and can open further connections from `a`. */
async function connectMany() {
  const world = await connect();
  const dial = async (address: string, { layer } = world.listen(address)) => {
    const dialed = world.a.layer.dial(address, 100);
    const accepted = layer.accept().catch(() => layer.accept());
    await world.run(20);
    const atPeer = new RecordingHandler();
    (await accepted).start(atPeer);
    return { near: await dialed, atPeer };
  };
  return { ...world, dial };
}

describe('a limited uplink', () => {
  const TEXT = Array.from({ length: 2000 }, (_, i) => String(i).padStart(5)).join('');

  it('divides its bandwidth among the connections to all peers', async () => {
    const { network, near, atB, dial, run } = await connectMany();
    const toC = await dial('c');
    network.setBandwidth('a', 10);
    for (const connection of [near, toC.near]) {
      connection.write(utf8(TEXT));
      connection.end();
    }
    await run(1020);
    expect([atB.text.length, toC.atPeer.text.length]).toEqual([5000, 5000]);
    await run(1000);
    for (const { text, events } of [atB, toC.atPeer]) {
      expect({ text, events }).toEqual({ text: TEXT, events: ['ended'] });
    }
  });

  it('does not limit inbound traffic', async () => {
    const { network, far, atA, run } = await connect();
    network.setBandwidth('a', 10);
    far.write(utf8(TEXT));
    await run(20);
    expect(atA.text).toBe(TEXT);
  });

  it('sends its backlog when the limit is lifted', async () => {
    const { network, near, atB, run } = await connect();
    network.setBandwidth('a', 10);
    near.write(utf8(TEXT));
    network.setBandwidth('a', Number.POSITIVE_INFINITY);
    await run(50);
    expect(atB.text).toBe(TEXT);
  });

  it('loses its backlog in a power loss', async () => {
    const { network, near, atB, run } = await connect();
    network.setBandwidth('a', 10);
    near.write(utf8(TEXT));
    await run(120);
    network.crashed('a', false);
    network.powerOn('a');
    await run(2000);
    expect(atB.text).toBe(TEXT.slice(0, 1000));
  });
});

describe('a silent connection', () => {
  it('delivers neither data nor a close, while a new connection works', async () => {
    const { network, b, near, far, atA, atB, dial, run } = await connectMany();
    near.write(utf8('in flight'));
    const fail = network.streamsOf('a')[0]?.silence();
    near.write(utf8('request'));
    await run(20);
    far.write(utf8('reply'));
    far.destroy();
    const fresh = await dial('b', b);
    fresh.near.write(utf8('retry'));
    await run(60_000);
    expect([atA.text, atB.text, fresh.atPeer.text]).toEqual(['', '', 'retry']);
    expect(atA.events).toEqual([]);
    fail?.();
    await run(20);
    expect(atA.events).toEqual(['read tcp b: connection timed out']);
  });
});
