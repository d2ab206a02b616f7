import { beforeEach, describe, expect, it } from 'vitest';
import { Configuration } from './configuration.ts';
import { ErrRaftShutdown } from './errors.ts';
import { EntryFuture, KnownConfiguration, ProposalFuture, SettableFuture } from './future.ts';

let failure: Error;
beforeEach(() => {
  failure = new Error('failed');
});

describe('a future', () => {
  // Go: TestDeferFutureSuccess
  it('resolves with its value and a null error on success', async () => {
    const future = new SettableFuture<string>();
    expect(future.isSettled).toBe(false);
    expect(future.succeed('done')).toBe(true);
    expect(future.isSettled).toBe(true);
    expect(await future.error()).toBeNull();
    expect(await future.error()).toBeNull();
    expect(await future).toBe('done');
  });

  // Go: TestDeferFutureError
  it('returns the same error on every call after a failure', async () => {
    const future = new SettableFuture<string>();
    future.fail(failure);
    expect(await future.error()).toBe(failure);
    expect(await future.error()).toBe(failure);
    await expect(future).rejects.toBe(failure);
  });

  // Go: TestDeferFutureConcurrent
  it('wakes all waiters when it settles', async () => {
    const future = new SettableFuture<number>();
    const waiting = [future.error(), future.error(), future.then((n) => n + 1)];
    setTimeout(() => future.succeed(41), 1);
    expect(await Promise.all(waiting)).toEqual([null, null, 42]);
    const failing = new SettableFuture<number>();
    const errors = [failing.error(), failing.then(null, (error: unknown) => error)];
    setTimeout(() => failing.fail(failure), 1);
    expect(await Promise.all(errors)).toEqual([failure, failure]);
  });

  it('wakes any number of callers, in order', async () => {
    const future = new SettableFuture<number>();
    const woken: number[] = [];
    const waiting = Array.from({ length: 100_000 }, (_, i) => future.then(() => woken.push(i)));
    expect(future.succeed(1)).toBe(true);
    await Promise.all(waiting);
    expect(woken).toEqual(waiting.map((_, i) => i));
  });

  it('settles once and ignores later results', async () => {
    const good = new SettableFuture<string>();
    good.succeed('first');
    expect([good.succeed('second'), good.fail(failure)]).toEqual([false, false]);
    expect(await good).toBe('first');
    const bad = new SettableFuture<string>();
    bad.fail(failure);
    expect([bad.succeed('late'), bad.fail(new Error('other'))]).toEqual([false, false]);
    expect(await bad.error()).toBe(failure);
  });

  it('has an index once it is done', () => {
    const future = new SettableFuture<void>();
    future.setIndex(7);
    expect(() => future.index()).toThrow(/not done/);
    future.fail(failure);
    expect(future.index()).toBe(7);
    const refused = new SettableFuture<void>();
    refused.fail(failure);
    expect(refused.index()).toBe(0);
  });

  it('causes no unhandled rejection when its failure is ignored', async () => {
    const unhandled: unknown[] = [];
    const listen = (reason: unknown) => unhandled.push(reason);
    process.on('unhandledRejection', listen);
    try {
      new SettableFuture<void>().fail(failure);
      const asked = new SettableFuture<void>();
      const error = asked.error();
      asked.fail(failure);
      expect(await error).toBe(failure);
      await new Promise((resolve) => setTimeout(resolve, 5));
      expect(unhandled).toEqual([]);
    } finally {
      process.off('unhandledRejection', listen);
    }
  });
});

describe('EntryFuture', () => {
  it('returns the response once the entry is applied', async () => {
    const future = new EntryFuture();
    expect(() => future.response()).toThrow(/not done/);
    expect(() => future.outcome()).toThrow(/not done/);
    future.setIndex(3);
    future.applied({ answer: 42 });
    expect(await future).toEqual({ answer: 42 });
    expect(future.response()).toEqual({ answer: 42 });
    expect([future.outcome(), future.index()]).toEqual(['applied', 3]);
  });

  it('reports "not-applied" if the entry was never appended', async () => {
    const future = new EntryFuture();
    future.rejected(failure);
    expect([await future.error(), future.outcome()]).toEqual([failure, 'not-applied']);
    expect(future.response()).toBeUndefined();
  });

  it('reports "unknown" if the entry was lost in flight', async () => {
    const future = new EntryFuture();
    future.lost(failure);
    expect([await future.error(), future.outcome()]).toEqual([failure, 'unknown']);
  });

  it('keeps its first outcome', () => {
    const applied = new EntryFuture();
    applied.applied(1);
    applied.lost(failure);
    applied.rejected(failure);
    expect([applied.outcome(), applied.response()]).toEqual(['applied', 1]);
    const lost = new EntryFuture();
    lost.lost(failure);
    lost.rejected(failure);
    lost.applied(1);
    expect([lost.outcome(), lost.response()]).toEqual(['unknown', undefined]);
  });
});

describe('KnownConfiguration', () => {
  it('is settled on construction', async () => {
    const configuration = new Configuration();
    const future = new KnownConfiguration(configuration, 5);
    expect(await future).toBe(configuration);
    expect(future.configuration()).toBe(configuration);
    expect([future.index(), await future.error()]).toEqual([5, null]);
  });
});

it("puts each proposal's own outcome on its error", async () => {
  for (const shared of [ErrRaftShutdown, failure]) {
    const [queued, appended] = [new ProposalFuture(), new ProposalFuture()];
    queued.rejected(shared);
    appended.lost(shared);
    const errors = await Promise.all([queued.error(), appended.catch((error: unknown) => error)]);
    expect(errors.map((error) => Object(error).outcome)).toEqual(['not-applied', 'unknown']);
  }
  expect(ErrRaftShutdown.outcome).toBeUndefined();
});
