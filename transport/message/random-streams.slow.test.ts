import { expect, it } from 'vitest';
import { seeds } from '../../dev/fixtures/tier.ts';
import { ScriptedChannel } from '../../dev/fixtures/transport/scripted-channel.ts';
import { type Random, randomInteger, seededRandom } from '../../internal/random.ts';
import type { StreamConnection, StreamHandler } from '../stream/stream-layer.ts';
import { type MessageStreamLayer, newMessageStreamLayer } from './index.ts';

/** The fault injected into one message per run. */
type Fault = 'none' | 'lost' | 'repeated' | 'reordered' | 'changed' | 'cut';

const MAX_WRITE_BYTES = 400_000;
/** Stream content repeats with this period in bytes, a prime number. */
const PERIOD = 65_521;
const content = Uint8Array.from({ length: PERIOD + MAX_WRITE_BYTES }, (_, i) => (i % PERIOD) * 31);

function contentAt(start: number, length: number): Uint8Array {
  return content.subarray(start % PERIOD, (start % PERIOD) + length);
}

/** One end of a stream, checked against a simple model that counts its bytes. */
class ModelEnd implements StreamHandler {
  readonly stream: StreamConnection;
  other: ModelEnd | null = null;
  writtenBytes = 0;
  readBytes = 0;
  /** The last close method called on this end, or `open`. */
  action: 'open' | 'endWriting' | 'end' | 'destroy' = 'open';
  lastEvent: 'nothing' | 'end' | 'failure' = 'nothing';
  isWritable = true;
  isPaused = false;
  isClosed = false;

  constructor(stream: StreamConnection) {
    this.stream = stream;
    stream.start(this);
    void stream.closed.then(() => {
      this.isClosed = true;
    });
  }

  received(chunk: Uint8Array): void {
    expect(this.isPaused).toBe(false);
    expect(this.lastEvent).toBe('nothing');
    if (Buffer.compare(chunk, contentAt(this.readBytes, chunk.length)) !== 0) {
      expect.fail(`content mismatch in the chunk at offset ${this.readBytes}`);
    }
    this.readBytes += chunk.length;
    if (this.other !== null) expect(this.readBytes).toBeLessThanOrEqual(this.other.writtenBytes);
  }

  ended(): void {
    expect(this.lastEvent).toBe('nothing');
    this.lastEvent = 'end';
  }

  drained(): void {
    expect(this.isWritable).toBe(false);
    this.isWritable = true;
  }

  failed(): void {
    expect(this.lastEvent).not.toBe('failure');
    this.lastEvent = 'failure';
  }

  write(length: number): void {
    if (this.action !== 'open' || !this.isWritable) return;
    const chunk = contentAt(this.writtenBytes, length);
    this.writtenBytes += length;
    this.isWritable = this.stream.write(chunk);
  }

  pause(isPaused: boolean): void {
    this.isPaused = isPaused;
    if (isPaused) this.stream.pause();
    else this.stream.resume();
  }

  close(action: 'endWriting' | 'end' | 'destroy'): void {
    if (this.action === 'end' || this.action === 'destroy') return;
    this.action = action;
    this.stream[action]?.();
  }
}

/** Two layers with random streams over a channel whose delivery the test controls. */
class Run {
  readonly #random: Random;
  readonly #channel = new ScriptedChannel();
  readonly layers: readonly [MessageStreamLayer, MessageStreamLayer];
  readonly links;
  readonly ends: ModelEnd[] = [];
  /** The dialed and accepted stream ends, indexed by the dialing side. */
  readonly #pairs = [0, 1].map(() => ({ dialed: [] as ModelEnd[], accepted: [] as ModelEnd[] }));

  constructor(random: Random) {
    this.#random = random;
    this.layers = [
      newMessageStreamLayer({ address: 'a' }),
      newMessageStreamLayer({ address: 'b' }),
    ];
    const maxPayloadBytes = this.#draw(0, 1) === 0 ? 256 : 65_536;
    this.links = this.layers.map((layer, side) =>
      layer.connect(this.#channel.ends[side === 0 ? 0 : 1], { maxPayloadBytes }),
    );
    for (const side of [0, 1] as const) void this.#accept(side);
  }

  /** Runs one event loop turn without delivering messages. */
  async turn(): Promise<void> {
    await new Promise((resolve) => setImmediate(resolve));
  }

  /** Delivers all messages, including those sent in response. */
  async settle(): Promise<void> {
    for (let isQuiet = false; !isQuiet; await this.turn()) {
      isQuiet = true;
      for (const side of [0, 1] as const) while (this.#channel.deliver(side)) isQuiet = false;
    }
  }

  /** One random step. */
  async step(): Promise<void> {
    const side = this.#draw(0, 1) === 0 ? 0 : 1;
    const end = this.ends[this.#draw(0, Math.max(0, this.ends.length - 1))];
    const action = this.#draw(0, 99);
    if (action < 5) this.dial(side);
    else if (action < 50) this.#channel.deliver(side);
    else if (action < 80)
      end?.write(this.#draw(0, 9) === 0 ? this.#draw(0, MAX_WRITE_BYTES) : this.#draw(0, 300));
    else if (action < 94) end?.pause(action < 87);
    else if (action < 97) end?.close('endWriting');
    else end?.close(action < 98 ? 'end' : 'destroy');
    await this.turn();
  }

  dial(side: 0 | 1): void {
    const dialing = this.layers[side].dial(side === 0 ? 'b' : 'a', 0);
    dialing.then(
      (stream) => this.#add('dialed', side, stream),
      () => {},
    );
  }

  /** Applies `fault` to an in-flight message. Returns false if there is none. */
  injectFault(fault: Fault): boolean {
    const waiting = this.#channel.waiting[this.#draw(0, 1) === 0 ? 0 : 1];
    const [first, second] = waiting;
    if (!(first instanceof ArrayBuffer)) return false;
    if (fault === 'cut') this.#channel.cut();
    else if (fault === 'lost') waiting.shift();
    else if (fault === 'repeated') waiting.unshift(first.slice(0));
    else if (fault === 'reordered') {
      if (!(second instanceof ArrayBuffer)) return false;
      waiting.splice(0, 2, second, first);
    } else {
      const bytes = new Uint8Array(first);
      const at = this.#draw(0, bytes.length - 1);
      bytes[at] = (bytes[at] ?? 0) ^ (1 << this.#draw(0, 7));
    }
    return true;
  }

  async #accept(side: 0 | 1): Promise<void> {
    const layer = this.layers[side];
    for (;;) {
      const stream = await layer.accept().catch(() => null);
      if (stream === null) return;
      this.#add('accepted', side === 0 ? 1 : 0, stream);
    }
  }

  /** Streams are accepted in the order in which they were dialed. */
  #add(how: 'dialed' | 'accepted', by: 0 | 1, stream: StreamConnection): void {
    const end = new ModelEnd(stream);
    this.ends.push(end);
    const pairs = this.#pairs[by] ?? expect.fail();
    pairs[how].push(end);
    const place = pairs[how].length - 1;
    const other = pairs[how === 'dialed' ? 'accepted' : 'dialed'][place];
    if (other === undefined) return;
    end.other = other;
    other.other = end;
  }

  #draw(low: number, high: number): number {
    return randomInteger(this.#random, low, high);
  }
}

async function startRun(seed: number, steps: number): Promise<Run> {
  const run = new Run(seededRandom(seed));
  await run.settle();
  for (let i = 0; i < steps; i += 1) await run.step();
  return run;
}

it('delivers every byte and closes streams as the model predicts under random operations', async () => {
  for (const seed of seeds(15)) {
    const run = await startRun(seed, 400);
    for (const end of run.ends) end.pause(false);
    await run.settle();
    for (const end of run.ends) end.close('endWriting');
    await run.settle();
    for (const [i, end] of run.ends.entries()) {
      const { other } = end;
      const where = `seed ${seed}, end ${i}: ${end.action}, the other ${other?.action}`;
      if (other === null) expect.fail(where);
      expect(end.isClosed, where).toBe(true);
      if (end.action === 'endWriting') {
        // A stream fails only if the peer closes it with bytes in flight.
        const isComplete = end.readBytes === other.writtenBytes;
        if (other.action === 'endWriting')
          expect([end.lastEvent, isComplete], where).toEqual(['end', true]);
        else expect(end.lastEvent === 'failure' || isComplete, where).toBe(true);
      }
    }
    await Promise.all(run.layers.map((layer) => layer.close()));
    await run.settle();
    const reasons = await Promise.all(run.links.map(({ closed }) => closed));
    expect(reasons.map(({ message }) => message)).toContain('the channel was closed');
  }
});

it.each<[Fault, RegExp]>([
  [
    'lost',
    /^the channel lost, repeated or reordered messages from [ab]: expected sequence number \d+, got/,
  ],
  ['repeated', /^the channel lost, repeated or reordered messages/],
  ['reordered', /^the channel lost, repeated or reordered messages/],
  ['changed', /^corrupt channel message|^expected channel protocol version 1,/],
  ['cut', /^connection refused/],
])('fails streams without delivering corrupt data when a message is %s', async (fault, text) => {
  for (const seed of seeds(15)) {
    const run = await startRun(seed, 200);
    while (!run.injectFault(fault)) await run.step();
    for (let i = 0; i < 50; i += 1) await run.step();
    // A gap is detected only when a later message arrives from the same side.
    for (const side of [0, 1] as const) run.dial(side);
    for (const end of run.ends) end.pause(false);
    await run.settle();
    const [one, other] = await Promise.all(run.links.map(({ closed }) => closed));
    const reasons = [one?.message ?? '', other?.message ?? ''];
    expect(
      reasons.some((reason) => text.test(reason)),
      `seed ${seed}: ${reasons}`,
    ).toBe(true);
    for (const end of run.ends) end.close('end');
    await run.settle();
    expect(run.ends.filter(({ isClosed }) => !isClosed)).toEqual([]);
    await Promise.all(run.layers.map((layer) => layer.close()));
  }
});
