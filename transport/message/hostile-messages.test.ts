import { expect, it } from 'vitest';
import { ScriptedChannel } from '../../dev/fixtures/transport/scripted-channel.ts';
import { Receiver } from '../../dev/fixtures/transport/stream.ts';
import { utf8 } from '../../internal/bytes.ts';
import { randomInteger, seededRandom } from '../../internal/random.ts';
import { type Clock, systemClock } from '../../internal/time/clock.ts';
import { type MessageLink, type MessageStreamLayer, newMessageStreamLayer } from './index.ts';
import { decodeMessage, encodeCount, encodeHello, encodeMessage, Kind } from './message.ts';
import { MESSAGE_COST_BYTES, WINDOW_BYTES } from './message-stream.ts';
import { MAX_STREAMS } from './remote-layer.ts';

/** The other side of a layer: it sends what it likes, in valid messages. */
class Stranger {
  readonly channel = new ScriptedChannel();
  readonly layer: MessageStreamLayer;
  readonly link: MessageLink;
  readonly #id = 7;
  #to = 0;
  #sequence = 0;

  constructor(expected?: string) {
    this.layer = newMessageStreamLayer({ address: 'us' });
    this.link = this.layer.connect(this.channel.ends[0], expected ? { address: expected } : {});
    const [hello] = this.channel.waiting[0];
    this.#to = decodeMessage(hello, 1000).from;
  }

  greet(address = 'them'): this {
    const header = { from: this.#id, to: this.#to, sequence: 0, stream: 0 };
    const payload = encodeHello({ address, maxPayloadBytes: 1000 });
    return this.raw(encodeMessage({ ...header, kind: Kind.Hello }, payload));
  }

  say(kind: number, stream = 0, payload: Uint8Array = new Uint8Array(0), skipped = 0): this {
    this.#sequence += 1 + skipped;
    const header = { kind, from: this.#id, to: this.#to, sequence: this.#sequence, stream };
    return this.raw(encodeMessage(header, [payload]));
  }

  open(stream = 1): this {
    return this.say(Kind.Open, stream, encodeCount(1000));
  }

  raw(data: unknown): this {
    this.channel.waiting[1].push(data);
    this.channel.deliver(1);
    return this;
  }
}

const tooMuch = new Uint8Array(65_000);

it.each<[string, (stranger: Stranger) => unknown, string]>([
  ['text', (them) => them.raw('{}'), 'expected a message of bytes, got string'],
  ['no greeting', (them) => them.open(), 'expected a greeting, got kind 2'],
  ['our address', (them) => them.greet('us'), 'both sides say that their address is us'],
  ['a gap', (them) => them.greet().say(Kind.Ping, 0, tooMuch, 2), 'expected number 1, got 3'],
  ['an unknown kind', (them) => them.greet().open().say(99, 1), 'a stream, got kind 99'],
  ['no stream', (them) => them.greet().say(Kind.Data, 1), 'stream 1, which was never opened'],
  ['a stream of ours', (them) => them.greet().say(Kind.End, -1), 'stream -1, which was never'],
  ['a stream too early', (them) => them.greet().open(2), 'expected stream 1 to be opened, got 2'],
  ['a stream twice', (them) => them.greet().open().open(), 'expected stream 2 to be opened, got 1'],
  [
    'two ends',
    (them) =>
      them
        .greet()
        .open()
        .say(6 - 1, 1)
        .say(Kind.End, 1),
    'the end of a stream twice',
  ],
  [
    'bytes after the end',
    (them) => them.greet().open().say(Kind.End, 1).say(Kind.Data, 1, utf8('x')),
    'got bytes of a stream after its end',
  ],
  [
    'more bytes than were allowed',
    (them) => [1, 2, 3, 4, 5].reduce((to) => to.say(Kind.Data, 1, tooMuch), them.greet().open()),
    'got more bytes of a stream than were allowed',
  ],
  [
    'too much credit',
    (them) => them.greet().say(Kind.Open, 1, encodeCount(WINDOW_BYTES + 1)),
    'expected credit for at most 262144 bytes, got more',
  ],
  ['a short number', (them) => them.greet().say(Kind.Open, 1, utf8('x')), 'a number, got 1 bytes'],
])('a channel is given up after %s, and others go on', async (_what, act, text) => {
  const them = new Stranger();
  const { port1, port2 } = new MessageChannel();
  const friend = newMessageStreamLayer({ address: 'friend' });
  them.layer.connect(port1);
  await friend.connect(port2).opened;
  act(them);
  const reason = await them.link.closed;
  expect(reason).toMatchObject({ message: expect.stringContaining(text) });
  const bye = them.channel.waiting[0].at(-2);
  expect(decodeMessage(bye, 1000)).toMatchObject({ kind: Kind.Bye });

  const stream = await them.layer.dial('friend', 0);
  stream.end();
  expect(await new Receiver(await friend.accept()).text).toBe('');
  for (const layer of [them.layer, friend]) await layer.close();
});

it('a side with another address than expected is refused, and told why', async () => {
  const them = new Stranger('page-1').greet('page-2');
  expect((await them.link.closed).message).toBe('expected page-1 to answer, got page-2');
  const { port1, port2 } = new MessageChannel();
  newMessageStreamLayer({ address: 'server' }).connect(port1, { address: 'page-1' });
  const link = newMessageStreamLayer({ address: 'page-2' }).connect(port2);
  await expect(link.opened).rejects.toThrow(
    'the other side gave up the channel: expected page-1 to answer, got page-2',
  );
});

it('streams that are never read hold a limited number of bytes', async () => {
  const them = new Stranger().greet();
  const part = new Uint8Array(1024);
  const parts = Math.floor(WINDOW_BYTES / (part.length + MESSAGE_COST_BYTES));
  for (let stream = 1; stream <= MAX_STREAMS + 3; stream += 1) {
    them.open(stream);
    for (let i = 0; i < parts; i += 1) them.say(Kind.Data, stream, part);
  }
  const answers = them.channel.waiting[0].map((data) => decodeMessage(data, 1000));
  // Each message for a stream that was not accepted is answered, the first one to open it.
  expect(answers.filter(({ kind }) => kind === Kind.Reset)).toHaveLength(3 * (parts + 1));
  expect(answers.filter(({ kind }) => kind === Kind.Credit)).toHaveLength(MAX_STREAMS);
  them.say(Kind.Data, 1, new Uint8Array(2000));
  expect((await them.link.closed).message).toBe('got more bytes of a stream than were allowed');
});

it('a stranger who says random things gets an error or an answer, and breaks nothing', async () => {
  const reasons = new Set<string>();
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = seededRandom(seed);
    const draw = (low: number, high: number) => randomInteger(random, low, high);
    const them = new Stranger().greet();
    for (let i = 1; i <= 4; i += 1) them.open(i);
    for (let i = 0; i < 4; i += 1) {
      them.layer.dial('them', 0).then((stream) => new Receiver(stream), String);
      const receiver = new Receiver(await them.layer.accept());
      receiver.text.catch(String);
    }
    for (let i = 0; i < 100; i += 1) {
      const payload = new Uint8Array(draw(0, 2) === 0 ? 4 : draw(0, 3000)).fill(draw(0, 1));
      them.say(draw(0, 99) === 0 ? draw(0, 20) : draw(2, 9), draw(-4, 4), payload);
    }
    them.channel.cut();
    them.channel.deliver(1);
    const { message } = await them.link.closed;
    reasons.add(message.replace(/\d+/g, 'N'));
    await them.layer.close();
  }
  expect(reasons.size).toBeGreaterThan(5);
});

/** A clock whose timers fire when the test says so. */
function newStoppedClock(): { readonly clock: Clock; fire(): void } {
  const timers = new Map<() => void, number>();
  let nowMs = 0;
  const setTimer = (delayMs: number, fire: () => void) => {
    timers.set(fire, nowMs + delayMs);
    return { cancel: () => timers.delete(fire) };
  };
  const fire = () => {
    nowMs = Math.max(nowMs, ...timers.values());
    for (const run of [...timers.keys()]) if (timers.delete(run)) run();
  };
  const monotonicMs = () => nowMs;
  return { clock: { ...systemClock, monotonicMs, setTimer, afterIO: (run) => run() }, fire };
}

/** A socket on which the test is the other side. */
function newSocket(bufferedAmount = 0, readyState = 1) {
  const listeners = new Map<string, () => unknown>();
  return {
    sent: [] as number[],
    bufferedAmount,
    readyState,
    isClosed: false,
    onmessage: (_event: { readonly data: unknown }): unknown => expect.fail('not set'),
    send(message: ArrayBuffer) {
      this.sent.push(decodeMessage(message, 1000).kind);
    },
    addEventListener: (type: string, run: () => unknown) => listeners.set(type, run),
    tell: (type: string) => listeners.get(type)?.(),
    close() {
      this.isClosed = true;
    },
  };
}

it('a network channel is given up when the other side is silent', async () => {
  const { clock, fire } = newStoppedClock();
  const socket = newSocket();
  const link = newMessageStreamLayer({ address: 'us', clock }).connect(socket);
  const greeting = encodeHello({ address: 'them', maxPayloadBytes: 1000 });
  const header = { kind: Kind.Hello, from: 7, to: 0, sequence: 0, stream: 0 };
  socket.onmessage({ data: encodeMessage(header, greeting) });
  fire();
  expect(socket.sent).toEqual([Kind.Hello, Kind.Hello, Kind.Ping]);
  fire();
  expect((await link.closed).message).toBe('i/o timeout: the other side was silent for 15000 ms');
  expect(socket.isClosed).toBe(true);
});

it('an old channel is given up soon if a new one comes and the old one is silent', async () => {
  const { clock, fire } = newStoppedClock();
  const layer = newMessageStreamLayer({ address: 'us', clock });
  const channels = [0, 1, 2].map(() => new ScriptedChannel());
  const links = channels.map((channel) => {
    const link = layer.connect(channel.ends[0]);
    newMessageStreamLayer({ address: 'them' }).connect(channel.ends[1]);
    while (channel.deliver(1));
    return link;
  });
  // The first one answers, the second does not.
  while (channels[0]?.deliver(0));
  while (channels[0]?.deliver(1));
  fire();
  expect((await links[1]?.closed)?.message).toBe(
    'i/o timeout: the other side was silent for 2000 ms',
  );
  const others = [links[0]?.closed, links[2]?.closed, Promise.resolve('open')];
  expect(await Promise.race(others)).toBe('open');
});

it('a network channel is given up when the other side reads nothing', async () => {
  const link = newMessageStreamLayer({ address: 'us' }).connect(newSocket(1e9));
  expect((await link.closed).message).toBe('the other side does not read its messages');
});

it('a socket is used once it is open, and not if it is closed already', async () => {
  const opening = newSocket(0, 0);
  const link = newMessageStreamLayer({ address: 'us' }).connect(opening);
  expect(opening.sent).toEqual([]);
  opening.tell('open');
  expect(opening.sent).toEqual([Kind.Hello]);
  link.close();
  const late = newMessageStreamLayer({ address: 'us' }).connect(newSocket(0, 3));
  expect((await late.closed).message).toBe('the channel was closed');
});

it('a closed layer closes a new channel, and does not greet on it', async () => {
  const layer = newMessageStreamLayer({ address: 'us' });
  await layer.close();
  const opening = newSocket(0, 0);
  const link = layer.connect(opening);
  expect(opening.isClosed).toBe(true);
  opening.tell('open');
  expect(opening.sent).not.toContain(Kind.Hello);
  expect((await link.closed).message).toBe('the channel was closed');
});

it('a dial ends after its time limit, and when it is aborted', async () => {
  const { clock, fire } = newStoppedClock();
  const channel = new ScriptedChannel();
  const layer = newMessageStreamLayer({ address: 'us', clock });
  layer.connect(channel.ends[0]);
  newMessageStreamLayer({ address: 'them' }).connect(channel.ends[1]);
  channel.deliver(1);
  const late = layer.dial('them', 100);
  fire();
  await expect(late).rejects.toThrow('dial them: i/o timeout');
  const giving = new AbortController();
  const aborted = layer.dial('them', 100, giving.signal);
  giving.abort();
  await expect(aborted).rejects.toThrow('dial them: operation was canceled');
});
