import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { Channel, ChannelClosedError, overrideNotify } from './channel.ts';

/** Whether the promise has settled once all pending microtasks have run. */
async function isSettled(promise: Promise<unknown>): Promise<boolean> {
  let settled = false;
  promise.then(
    () => {
      settled = true;
    },
    () => {
      settled = true;
    },
  );
  await new Promise((resolve) => setTimeout(resolve, 0));
  return settled;
}

describe('buffered Channel', () => {
  it('accepts values until full and returns them in order', async () => {
    const channel = new Channel<number>(2);
    expect([channel.trySend(1), channel.trySend(2), channel.trySend(3)]).toEqual([
      true,
      true,
      false,
    ]);
    expect([channel.length, channel.capacity]).toEqual([2, 2]);
    expect(await channel.receive()).toEqual({ done: false, value: 1 });
    expect(channel.tryReceive()).toEqual({ value: 2 });
    expect(channel.tryReceive()).toBeUndefined();
  });

  it('blocks senders when full and unblocks them in order', async () => {
    const channel = new Channel<number>(1);
    await channel.send(1);
    const second = channel.send(2);
    const third = channel.send(3);
    expect(await isSettled(second)).toBe(false);
    expect(channel.tryReceive()).toEqual({ value: 1 });
    await second;
    expect(await isSettled(third)).toBe(false);
    expect([channel.tryReceive(), channel.tryReceive()]).toEqual([{ value: 2 }, { value: 3 }]);
    await third;
  });

  it('distinguishes a sent undefined from an empty channel', () => {
    const channel = new Channel<undefined>(1);
    channel.trySend(undefined);
    expect(channel.tryReceive()).toEqual({ value: undefined });
    expect(channel.tryReceive()).toBeUndefined();
  });
});

describe('unbuffered Channel', () => {
  it('completes a send only when a receiver takes the value', async () => {
    const channel = new Channel<string>();
    expect(channel.trySend('nobody waits')).toBe(false);
    const received = channel.receive();
    expect(channel.trySend('a')).toBe(true);
    expect(await received).toEqual({ done: false, value: 'a' });
    const sent = channel.send('b');
    expect(await isSettled(sent)).toBe(false);
    expect(channel.tryReceive()).toEqual({ value: 'b' });
    await sent;
    expect(channel.length).toBe(0);
  });

  it('serves receivers in FIFO order', async () => {
    const channel = new Channel<number>();
    const waiting = [channel.receive(), channel.receive()];
    channel.trySend(1);
    channel.trySend(2);
    expect((await Promise.all(waiting)).map(({ value }) => value)).toEqual([1, 2]);
  });
});

describe('closed Channel', () => {
  it('yields its buffered values and then reports done', async () => {
    const channel = new Channel<number>(3);
    channel.trySend(1);
    channel.trySend(2);
    channel.close();
    expect(channel.closed).toBe(true);
    expect(await Array.fromAsync(channel)).toEqual([1, 2]);
    expect(await channel.receive()).toEqual({ done: true, value: undefined });
  });

  it('resolves blocked receivers with done and rejects blocked senders', async () => {
    const empty = new Channel<number>();
    const receiver = empty.receive();
    empty.close();
    expect(await receiver).toEqual({ done: true, value: undefined });
    const full = new Channel<number>();
    const sender = full.send(1);
    full.close();
    await expect(sender).rejects.toBeInstanceOf(ChannelClosedError);
    expect(full.tryReceive()).toBeUndefined();
  });

  it('rejects further sends', async () => {
    const channel = new Channel<number>(1);
    channel.close();
    channel.close();
    expect(channel.trySend(1)).toBe(false);
    await expect(channel.send(1)).rejects.toMatchObject({ code: 'ERR_CHANNEL_CLOSED' });
  });
});

describe('Channel constructor', () => {
  it.each([-1, 1.5, Number.NaN, Number.POSITIVE_INFINITY])('rejects capacity %f', (capacity) => {
    expect(() => new Channel(capacity)).toThrow(/channel capacity must be an integer of 0 or more/);
  });
});

describe('overrideNotify', () => {
  // Go: TestOverrideNotifyBool
  it('keeps only the latest value and never blocks', () => {
    const channel = new Channel<boolean>(1);
    overrideNotify(channel, true);
    overrideNotify(channel, false);
    expect([channel.tryReceive(), channel.tryReceive()]).toEqual([{ value: false }, undefined]);
    overrideNotify(channel, true);
    expect(channel.tryReceive()).toEqual({ value: true });
  });

  it('leaves a closed channel closed without throwing', () => {
    const channel = new Channel<boolean>(1);
    channel.trySend(true);
    channel.close();
    overrideNotify(channel, false);
    expect(channel.trySend(false)).toBe(false);
  });
});

describe('Channel.receive with a signal', () => {
  const aborted = { code: 'ERR_ABORTED', cause: 'stop' };

  it('withdraws only the aborted receiver', async () => {
    const channel = new Channel<number>();
    const controller = new AbortController();
    const first = channel.receive();
    const second = channel.receive(controller.signal);
    const third = channel.receive();
    controller.abort('stop');
    expect([1, 2, 3].map((value) => channel.trySend(value))).toEqual([true, true, false]);
    await expect(second).rejects.toMatchObject(aborted);
    expect(await Promise.all([first, third])).toMatchObject([{ value: 1 }, { value: 2 }]);
  });

  it('does not consume a value if the signal is already aborted', async () => {
    const channel = new Channel<number>(1);
    channel.trySend(1);
    await expect(channel.receive(AbortSignal.abort('stop'))).rejects.toMatchObject(aborted);
    expect(channel.length).toBe(1);
  });

  it('does not consume a value sent by an earlier abort listener', async () => {
    const channel = new Channel<number>(1);
    const controller = new AbortController();
    controller.signal.addEventListener('abort', () => channel.trySend(1));
    const received = channel.receive(controller.signal);
    controller.abort('stop');
    await expect(received).rejects.toMatchObject(aborted);
    expect(channel.length).toBe(1);
  });

  it.each([0, 1, 2, 3, 4, 5])(
    'keeps both values when racing sends are %i microtasks apart',
    async (delay) => {
      const first = new Channel<number>(1);
      const second = new Channel<number>(1);
      const controller = new AbortController();
      const cases = [first.receive(controller.signal), second.receive(controller.signal)];
      const raced = Promise.race(cases).finally(() => controller.abort());
      first.trySend(1);
      for (let step = 0; step < delay; step += 1) await Promise.resolve();
      second.trySend(2);
      await raced;
      const results = await Promise.allSettled(cases);
      const taken = results.flatMap((one) => (one.status === 'fulfilled' ? [one.value.value] : []));
      second.close();
      expect([...taken, ...(await Array.fromAsync(second))]).toEqual([1, 2]);
    },
  );

  it('removes its listener after a value arrives or the channel closes', async () => {
    const channel = new Channel<number>();
    const { signal } = new AbortController();
    const results = Promise.all([channel.receive(signal), channel.receive(signal)]);
    channel.trySend(1);
    channel.close();
    expect(await results).toMatchObject([{ value: 1 }, { done: true }]);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  it('rejects an argument that is not a signal', async () => {
    const channel = new Channel<number>(1);
    channel.trySend(1);
    const received = Reflect.apply(channel.receive, channel, [new AbortController()]);
    await expect(received).rejects.toMatchObject({ code: 'ERR_INVALID_ARGUMENT' });
  });
});
