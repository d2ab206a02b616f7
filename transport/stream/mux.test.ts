import net from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, describe, expect, it } from 'vitest';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { seededRandom } from '../../internal/random.ts';
import { TimeoutNowRequest, TimeoutNowResponse } from '../../raft/ports/messages.ts';
import type { NetworkTransport } from '../network/network-transport.ts';
import { newNetworkTransport } from '../network/new-network-transport.ts';
import { AcceptQueue } from './accept-queue.ts';
import { MAX_UNROUTED_CONNECTIONS, type Mux, newMux } from './mux.ts';
import type { StreamConnection, StreamHandler, StreamLayer } from './stream-layer.ts';
import { newTCPStreamLayer, newTCPTransportWithConfig } from './tcp-stream-layer.ts';

const closables: { close(): unknown }[] = [];
afterEach(async () => {
  for (const end of closables.splice(0).reverse()) await end.close();
});

function closeAfterTest<T extends { close(): unknown }>(end: T): T {
  closables.push(end);
  return end;
}

const openMux = async (): Promise<Mux> => newMux(await newTCPStreamLayer('127.0.0.1:0', null));

function transportOver(stream: StreamLayer): NetworkTransport {
  return closeAfterTest(newNetworkTransport(stream, 3, GENEROUS_MS, silentLogger));
}

async function call(caller: NetworkTransport, server: NetworkTransport): Promise<void> {
  const received = server.consumer().receive();
  const calling = caller.timeoutNow('id', server.localAddr(), new TimeoutNowRequest());
  (await received).value?.respond(new TimeoutNowResponse(), null);
  await calling;
}

/** Reads a connection to EOF and resolves with its text. */
function readToEnd(connection: StreamConnection): Promise<string> {
  const bytes: number[] = [];
  return new Promise((resolve, reject) => {
    connection.start({
      received: (chunk) => void bytes.push(...chunk),
      ended: () => {
        resolve(Buffer.from(bytes).toString());
        connection.destroy();
      },
      drained() {},
      failed: reject,
    });
  });
}

function connectTo(layer: StreamLayer): net.Socket {
  return net.connect(Number(layer.addr().split(':')[1]), '127.0.0.1').on('error', () => {});
}

const waitForClose = (socket: net.Socket) =>
  new Promise((resolve) => socket.resume().once('close', resolve));

describe('Mux', () => {
  it('carries Raft and other protocols over one port', async () => {
    const near = await openMux();
    const far = await openMux();
    const caller = transportOver(near.layer());
    const server = transportOver(far.layer());
    const custom = closeAfterTest(far.layer(0x71));
    expect(custom.addr()).toBe(server.localAddr());
    await call(caller, server);
    const client = await near.layer(0x71).dial(custom.addr(), GENEROUS_MS);
    client.write(Buffer.from('a greeting'));
    client.end();
    expect(await readToEnd(await custom.accept())).toBe('a greeting');
    await call(caller, server);
  });

  it('buffers data received before accept and delivers it in order', async () => {
    const mux = await openMux();
    const custom = closeAfterTest(mux.layer(0x71));
    const accepting = custom.accept();
    const socket = connectTo(custom);
    for (const part of ['q', 'a ', 'long ', 'greeting']) {
      socket.write(part);
      await turn();
    }
    const connection = await accepting;
    socket.end('!');
    expect(await readToEnd(connection)).toBe('a long greeting!');
  });

  it('closes a connection with an unknown header and keeps accepting', async () => {
    const mux = await openMux();
    const custom = closeAfterTest(mux.layer(0x71));
    const accepting = custom.accept();
    const unknownClient = connectTo(custom);
    unknownClient.write('GET / HTTP/1.1\r\n\r\n');
    await waitForClose(unknownClient);
    connectTo(custom).end('qhello');
    expect(await readToEnd(await accepting)).toBe('hello');
  });

  it('keeps the port open until its last layer is closed', async () => {
    const mux = await openMux();
    const raft = mux.layer();
    const custom = mux.layer(0x71);
    const accepting = raft.accept();
    await raft.close();
    await expect(accepting).rejects.toMatchObject({ code: 'ERR_LISTENER_CLOSED' });
    const served = custom.accept();
    connectTo(custom).end('qhello');
    expect(await readToEnd(await served)).toBe('hello');
    const silent = connectTo(custom);
    await new Promise((resolve) => silent.once('connect', resolve));
    await turn();
    await custom.close();
    await waitForClose(silent);
    await expect(custom.dial(custom.addr(), GENEROUS_MS)).rejects.toThrow('ECONNREFUSED');
  });

  it('evicts the oldest connection that has sent nothing when too many are pending', async () => {
    const mux = await openMux();
    const custom = closeAfterTest(mux.layer(0x71));
    const accepting = custom.accept();
    const first = connectTo(custom);
    const others = Array.from({ length: MAX_UNROUTED_CONNECTIONS }, () => connectTo(custom));
    await waitForClose(first);
    connectTo(custom).end('qhello');
    expect(await readToEnd(await accepting)).toBe('hello');
    for (const socket of others) socket.destroy();
  });

  it('reports an accept failure to every layer and retries on the next accept', async () => {
    const queue = new AcceptQueue();
    let acceptCalls = 0;
    const port: StreamLayer = {
      accept: () => {
        acceptCalls += 1;
        return queue.next();
      },
      addr: () => 'a:1',
      close: async () => queue.close(),
      dial: () => Promise.reject(new Error('nobody')),
    };
    const mux = newMux(port);
    const raft = mux.layer();
    const custom = mux.layer(0x71);
    const waiting = [raft.accept(), custom.accept()];
    expect(acceptCalls).toBe(1); // a stream layer need not serve two callers at once
    queue.fail(new Error('too many open files'));
    for (const accept of waiting) await expect(accept).rejects.toThrow('too many open files');
    await turn();
    expect(acceptCalls).toBe(1);
    const again = custom.accept();
    expect(acceptCalls).toBe(2);
    await Promise.all([expect(again).rejects.toThrow('closed'), raft.close(), custom.close()]);
  });

  it.each([
    [[256], 'header must be a byte, 0 to 255, got 256'],
    [[1.5], 'header must be a byte, 0 to 255, got 1.5'],
    [[7, 7], 'header 7 is already in use'],
    [[undefined, 4], 'header must be above 4, got 4: Raft messages without a header begin with'],
    [[4, undefined], 'header must be above 4, got 4: Raft messages without a header begin with'],
  ])('rejects invalid or ambiguous headers: %j', async (headers, text) => {
    const mux = await openMux();
    closeAfterTest(mux.layer(9));
    expect(() => {
      for (const header of headers) closeAfterTest(mux.layer(header));
    }).toThrow(text);
  });
});

describe('a transport with a header', () => {
  const open = async (header?: number) => {
    const config = { maxPool: 3, timeout: GENEROUS_MS, logger: silentLogger };
    const options = header === undefined ? config : { ...config, header };
    return closeAfterTest(await newTCPTransportWithConfig('127.0.0.1:0', null, options));
  };

  it('exchanges RPCs with a server behind a mux', async () => {
    const mux = await openMux();
    const member = await open(1);
    const behind = transportOver(mux.layer(1));
    await call(member, behind);
    await call(behind, member);
  });

  it('drops connections from a transport without a header', async () => {
    const member = await open(9);
    const plain = await open();
    const calling = plain.timeoutNow('id', member.localAddr(), new TimeoutNowRequest());
    await expect(calling).rejects.toMatchObject({ code: 'ERR_CONNECTION_LOST' });
  });
});

describe('PeekedConnection', () => {
  /** A fake connection that delivers its chunks synchronously whenever it is not paused. */
  class ScriptedConnection implements StreamConnection {
    readonly localAddress = 'a:1';
    readonly remoteAddress = 'b:1';
    readonly closed = Promise.resolve();
    readonly #parts: string[];
    #handler: StreamHandler | null = null;
    #isPaused = false;

    constructor(parts: string[]) {
      this.#parts = parts;
    }

    start(handler: StreamHandler): void {
      this.#handler = handler;
      this.resume();
    }

    resume(): void {
      this.#isPaused = false;
      while (!this.#isPaused && this.#handler !== null) {
        const part = this.#parts.shift();
        if (part === undefined) return;
        this.#handler.received(Buffer.from(part));
      }
    }

    pause(): void {
      this.#isPaused = true;
    }

    destroy(): void {
      this.#handler = null;
    }

    write(): boolean {
      return true;
    }

    end(): void {}
  }

  it('delivers every byte once and in order across random pauses and resumes', async () => {
    for (let seed = 1; seed <= 200; seed += 1) {
      const random = seededRandom(seed);
      const text = 'qwertyuiop';
      const parts: string[] = [];
      for (let at = 0; at < text.length;) {
        const next = at + 1 + Math.floor(random.next() * 4);
        parts.push(text.slice(at, next));
        at = next;
      }
      const queue = new AcceptQueue();
      const mux = newMux({
        accept: () => queue.next(),
        addr: () => 'a:1',
        close: async () => queue.close(),
        dial: () => Promise.reject(new Error('nobody')),
      });
      const layer = mux.layer(0x71);
      const accepting = layer.accept();
      queue.push(new ScriptedConnection(parts));
      const connection = await accepting;
      let got = '';
      connection.start({
        received(chunk) {
          got += Buffer.from(chunk).toString();
          if (random.next() < 0.5) connection.pause();
          if (random.next() < 0.5) connection.resume();
        },
        ended() {},
        drained() {},
        failed() {},
      });
      while (got.length < text.length - 1) connection.resume();
      expect(got, `seed ${seed}`).toBe(text.slice(1));
      await layer.close();
    }
  });
});
