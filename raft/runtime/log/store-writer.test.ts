import { describe, expect, it } from 'vitest';
import { voteFor } from '../../../dev/fixtures/core.ts';
import { ExtendedHookedStore, HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, turn } from '../../../dev/fixtures/runtime.ts';
import { LIMIT_MS, logsOf, newStoreWriter } from '../../../dev/fixtures/store-writer.ts';
import { ErrRaftShutdown } from '../../errors.ts';

/** Creates a writer whose store blocks every write on a gate. */
function setUpBlocked(store: HookedStore = new ExtendedHookedStore()) {
  const gate = new Gate();
  store.onWrite = gate.pass;
  return { ...newStoreWriter(store), gate };
}

describe('StoreWriter timeout', () => {
  it.each(['succeeds', 'fails'])('rejects a timed-out write that later %s', async (how) => {
    const { time, writer, store } = newStoreWriter();
    let end = (): void => {};
    store.onWrite = () =>
      new Promise((done, failed) => {
        end = how === 'succeeds' ? done : () => failed(new Error('too late'));
      });
    const written = writer.append(logsOf(1, 1));
    written.catch(() => {});
    await time.pass(2 * LIMIT_MS);
    end();
    await writer.idle();
    await expect(written).rejects.toThrow(/^append timed out after/);
  });
});

describe('StoreWriter ordering', () => {
  it('performs all kinds of writes in call order', async () => {
    const { writer, store } = newStoreWriter();
    const all = [
      writer.append(logsOf(1, 3)),
      writer.persistHardState(2, voteFor('a', 2)),
      writer.replaceTail(3, 3, logsOf(3, 4, 2)),
      writer.append(logsOf(5, 5, 2)),
    ];
    await Promise.all(all);
    expect(store.writes).toEqual([
      'store 1-3',
      'CurrentTerm=2 LastVoteCand=a:1 LastVoteTerm=2',
      'replace 3 by 3-4',
      'store 5-5',
    ]);
  });

  it('performs one write at a time', async () => {
    const { writer, gate } = setUpBlocked();
    const first = writer.persistHardState(1, null);
    const second = writer.persistHardState(2, null);
    await turn();
    expect(gate.waiting).toBe(1);
    gate.releaseOne();
    await first;
    await turn();
    expect(gate.waiting).toBe(1);
    gate.open();
    await second;
  });

  it('coalesces at most 16 MiB into one write', async () => {
    const { writer, store } = newStoreWriter();
    const data = new Uint8Array(7 * 2 ** 20);
    const logs = logsOf(1, 6).map((log) => Object.assign(log, { data }));
    await Promise.all(logs.map((log) => writer.append([log])));
    expect(store.writes).toEqual(['store 1-1', 'store 2-3', 'store 4-5', 'store 6-6']);
  });

  it('coalesces adjacent appends into one write and resolves each', async () => {
    const { writer, store, gate } = setUpBlocked();
    const done: string[] = [];
    const note = (what: string) => () => void done.push(what);
    void writer.append(logsOf(1, 1)).then(note('1'));
    void writer.append(logsOf(2, 3)).then(note('2-3'));
    void writer.append(logsOf(4, 4)).then(note('4'));
    await turn();
    gate.releaseOne();
    await turn();
    expect(done).toEqual(['1']);
    gate.open();
    await turn();
    expect(store.writes).toEqual(['store 1-1', 'store 2-4']);
    expect(done).toEqual(['1', '2-3', '4']);
  });

  it('does not move an append past another write', async () => {
    const { writer, store, gate } = setUpBlocked();
    const writes = [
      writer.append(logsOf(1, 1)),
      writer.append(logsOf(2, 2)),
      writer.persistHardState(3, null),
      writer.append(logsOf(3, 3)),
    ];
    gate.open();
    await Promise.all(writes);
    expect(store.writes).toEqual(['store 1-1', 'store 2-2', 'CurrentTerm=3', 'store 3-3']);
  });
});

describe('StoreWriter.durableIndex', () => {
  it('advances only when the store confirms the write', async () => {
    const { writer, gate } = setUpBlocked();
    const written = writer.append(logsOf(1, 5));
    await turn();
    expect(writer.durableIndex).toBe(0);
    expect(writer.pendingBytes).toBeGreaterThan(0);
    gate.open();
    await written;
    expect(writer.durableIndex).toBe(5);
    expect(writer.pendingBytes).toBe(0);
  });

  it('drops below a suffix while that suffix is being replaced', async () => {
    const { writer, gate, store } = setUpBlocked();
    store.inner.storeLogs(logsOf(1, 9));
    gate.open();
    await writer.append(logsOf(1, 9));
    const replaceGate = new Gate();
    store.onWrite = replaceGate.pass;
    const replaced = writer.replaceTail(4, 9, logsOf(4, 5, 2));
    await turn();
    expect(writer.durableIndex).toBe(3);
    replaceGate.open();
    await replaced;
    expect(writer.durableIndex).toBe(5);
  });

  it('lets a caller wait for a write that another caller started', async () => {
    const { writer, gate } = setUpBlocked();
    void writer.append(logsOf(1, 3));
    let isDurable = false;
    const waited = writer.untilSynced(2)?.then(() => {
      isDurable = true;
    });
    await turn();
    expect(isDurable).toBe(false);
    gate.open();
    await waited;
    expect(writer.untilSynced(3)).toBeUndefined();
  });
});

describe('StoreWriter with a store that has no optional methods', () => {
  it('writes the term, candidate and vote term in crash-safe order', async () => {
    const { writer, store } = newStoreWriter(new HookedStore());
    await writer.persistHardState(7, voteFor('b', 7));
    await writer.persistHardState(8, null);
    expect(store.writes).toEqual([
      'CurrentTerm=7',
      'LastVoteCand=b:1',
      'LastVoteTerm=7',
      'CurrentTerm=8',
    ]);
  });

  // Covers invariant 9: write the term and vote together
  it('treats a vote as durable only after its last key is written', async () => {
    const { writer, store } = newStoreWriter(new HookedStore());
    const gate = new Gate();
    store.onWrite = (what) => (what.startsWith('LastVoteTerm') ? gate.pass() : undefined);
    const saved = writer.persistHardState(7, voteFor('b', 7));
    await turn();
    expect(writer.durableTerm).toBeLessThan(7);
    gate.open();
    await saved;
    expect(writer.durableTerm).toBe(7);
  });

  it('replaces a suffix by deleting it and then appending', async () => {
    const { writer, store } = newStoreWriter(new HookedStore());
    await writer.append(logsOf(1, 5));
    await writer.replaceTail(3, 5, logsOf(3, 3, 2));
    expect(store.writes).toEqual(['store 1-5', 'delete 3-5', 'store 3-3']);
    expect(store.lastIndex()).toBe(3);
    expect(writer.durableIndex).toBe(3);
  });
});

describe('StoreWriter.compact', () => {
  it('deletes in ascending chunks, and alternates with other writes', async () => {
    const { writer, store } = newStoreWriter();
    store.inner.storeLogs(logsOf(1, 10_000));
    writer.compact(9000);
    const written = [10_001, 10_002].map((index) => {
      const done = writer.append(logsOf(index, index));
      return done;
    });
    await Promise.all(written);
    await turn();
    expect(store.writes).toEqual([
      'delete 1-4096',
      'store 10001-10002',
      'delete 4097-8192',
      'delete 8193-9000',
    ]);
    expect(store.firstIndex()).toBe(9001);
  });

  it('interleaves with a steady stream of appends, starving neither', async () => {
    const { writer, store } = newStoreWriter();
    store.inner.storeLogs(logsOf(1, 10_000));
    writer.compact(8192);
    for (let index = 10_001; index <= 10_003; index += 1) {
      await writer.append(logsOf(index, index));
    }
    expect(store.writes.slice(0, 4)).toEqual([
      'delete 1-4096',
      'store 10001-10001',
      'delete 4097-8192',
      'store 10002-10002',
    ]);
  });

  it('cancels a pending compaction when the whole log is deleted', async () => {
    const { writer, store } = newStoreWriter();
    store.inner.storeLogs(logsOf(1, 10));
    const dropped = writer.dropLog();
    writer.compact(5);
    await dropped;
    await writer.append(logsOf(3, 20));
    await turn();
    expect(store.firstIndex()).toBe(3);
    expect(writer.durableIndex).toBe(20);
  });
});

describe('StoreWriter failures', () => {
  it('rejects all writes after the first failure without performing them', async () => {
    const { writer, store, failures } = newStoreWriter();
    store.onWrite = (what) => {
      if (what === 'store 2-2') throw new Error('disk is gone');
    };
    const ok = writer.append(logsOf(1, 1));
    const bad = writer.append(logsOf(2, 2));
    const queued = [
      writer.persistHardState(2, null),
      writer.append(logsOf(3, 3)),
      writer.untilSynced(3),
      writer.dropLog(),
    ];
    await ok;
    await expect(bad).rejects.toThrow('append failed: disk is gone');
    for (const write of queued) await expect(write).rejects.toThrow('append failed: disk is gone');
    await expect(writer.persistHardState(9, null)).rejects.toThrow('disk is gone');
    expect(store.writes).toEqual(['store 1-1']);
    expect(writer.durableIndex).toBe(1);
    expect(failures.map(({ message }) => message)).toEqual(['append failed: disk is gone']);
  });

  it('stops the node whether the store rejects or throws', async () => {
    for (const fault of [
      () => Promise.reject(new Error('no')),
      () => {
        throw new Error('no');
      },
    ]) {
      const { writer, store, failures } = newStoreWriter();
      store.onWrite = fault;
      await expect(writer.persistHardState(1, null)).rejects.toThrow('persistHardState failed: no');
      expect(failures).toHaveLength(1);
    }
  });

  it('stops the node when a compaction fails', async () => {
    const { writer, store, failures } = newStoreWriter();
    store.inner.storeLogs(logsOf(1, 10));
    store.onWrite = () => Promise.reject(new Error('no'));
    writer.compact(5);
    await turn();
    expect(failures.map(({ message }) => message)).toEqual(['compactLog failed: no']);
    await expect(writer.append(logsOf(11, 11))).rejects.toThrow('compactLog failed');
  });

  it('stops the node when a write times out', async () => {
    const { writer, time, gate, failures, store } = setUpBlocked();
    const hung = writer.append(logsOf(1, 1));
    const queued = writer.append(logsOf(2, 2));
    hung.catch(() => {});
    queued.catch(() => {});
    await time.pass(LIMIT_MS - 1);
    expect(failures).toEqual([]);
    await time.pass(2);
    expect(failures.map(({ message }) => message)).toEqual([
      `append timed out after ${LIMIT_MS} ms`,
    ]);
    gate.open();
    await expect(hung).rejects.toThrow('timed out');
    await expect(queued).rejects.toThrow('timed out');
    await turn();
    expect(store.writes).toEqual(['store 1-1']);
    expect(writer.durableIndex).toBe(0);
  });

  it('does not time out a long series of writes that each finish in time', async () => {
    const { writer, time, store, failures } = newStoreWriter();
    store.onWrite = () => time.clock.sleep(LIMIT_MS * 0.9);
    const all = Promise.all([1, 2, 3, 4].map((term) => writer.persistHardState(term, null)));
    await time.result(all, 10 * LIMIT_MS);
    expect(failures).toEqual([]);
  });
});

describe('StoreWriter.close', () => {
  // Covers invariant 19: wait for the last write at shutdown
  it('lets the current write finish and drops queued writes', async () => {
    const { writer, store, gate } = setUpBlocked();
    const first = writer.persistHardState(1, null);
    const second = writer.persistHardState(2, null);
    await turn();
    writer.close(ErrRaftShutdown);
    await expect(second).rejects.toEqual(ErrRaftShutdown);
    let isIdle = false;
    const idle = writer.idle().then(() => {
      isIdle = true;
    });
    await turn();
    expect(isIdle).toBe(false);
    gate.open();
    await idle;
    await expect(first).rejects.toEqual(ErrRaftShutdown);
    expect(store.writes).toEqual(['CurrentTerm=1']);
  });

  it('leaves no timer running', async () => {
    const { writer, time } = newStoreWriter();
    await writer.persistHardState(1, null);
    writer.close(ErrRaftShutdown);
    const { eventsRun } = time.scheduler;
    await time.pass(10 * LIMIT_MS);
    expect(time.scheduler.eventsRun).toBe(eventsRun);
  });
});

it('resolves idle() only after all queued writes have finished', async () => {
  const { writer, gate } = setUpBlocked();
  const all = [writer.persistHardState(1, null), writer.persistHardState(2, null)];
  await turn();
  let isIdle = false;
  void writer.idle().then(() => {
    isIdle = true;
  });
  gate.releaseOne();
  await turn();
  expect([isIdle, gate.waiting]).toEqual([false, 1]);
  gate.open();
  await Promise.all(all);
  await turn();
  expect(isIdle).toBe(true);
});
