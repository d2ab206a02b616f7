import { describe, expect, it } from 'vitest';
import { type Random, randomInteger, seededRandom } from '../../../internal/random.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import { Scheduler, SimProcess } from '../world/scheduler.ts';
import { corruptEntry } from './corruption.ts';
import { SimDisk } from './disk.ts';
import { SimWALStore } from './sim-wal-store.ts';

function entries(
  random: Random,
  first: number,
  count: number,
  term: number,
  maxBytes = 900,
): Log[] {
  return Array.from({ length: count }, (_, i) => ({
    index: first + i,
    term,
    type: LogType.LogCommand,
    data: new Uint8Array(randomInteger(random, 0, maxBytes)).fill(term),
    extensions: null,
    appendedAt: ZERO_TIME,
  }));
}

/** A disk whose store is opened by successive processes. */
class Machine {
  readonly random: Random;
  readonly violations: string[] = [];
  readonly disk: SimDisk;
  readonly #scheduler = new Scheduler();
  #process = new SimProcess(this.#scheduler, 'p');

  constructor(seed: number) {
    this.random = seededRandom(seed);
    this.disk = new SimDisk(
      this.#scheduler,
      this.random,
      'd',
      { minSyncMs: 1, maxSyncMs: 3 },
      {
        writeIssued() {},
        snapshotAppeared() {},
        writeSynced() {},
        writeFailed() {},
        violated: (rule, message) => this.violations.push(`${rule}: ${message}`),
      },
    );
  }

  async run(ms: number): Promise<void> {
    const { nowMs } = this.#scheduler;
    await this.#scheduler.run(
      () => false,
      nowMs + ms,
      () => {},
    );
  }

  /** Advances virtual time until `promise` settles. */
  async end<T>(promise: Promise<T>): Promise<T> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    promise.then(end, end);
    while (!isOver) await this.run(1);
    return promise;
  }

  open(): Promise<SimWALStore> {
    const profile = { segmentBytes: 2_000, readDelayMs: 0 };
    return this.end(SimWALStore.open(this.disk, this.#process, profile));
  }

  crash(kind: 'kill' | 'power-loss'): void {
    this.#process.kill();
    this.disk.crash(kind);
    this.#process = new SimProcess(this.#scheduler, 'p');
  }
}

/** Performs random log operations sequentially, forever. */
async function work(store: SimWALStore, random: Random, start: number): Promise<void> {
  for (let round = 0; ; round += 1) {
    const first = store.firstIndex();
    const last = store.lastIndex();
    const term = 100 * start + round;
    const from = randomInteger(random, Math.max(first, 1), last + 1);
    const kind = randomInteger(random, 0, 5);
    if (kind === 0) await store.deleteRange(first, from - 1);
    else if (kind === 1) await store.replaceTail(from, entries(random, from, 3, term));
    else await store.storeLogs(entries(random, last + 1, randomInteger(random, 1, 4), term));
    if (store.lastIndex() > 0) await store.getLogRange(store.firstIndex(), store.lastIndex(), 5000);
  }
}

describe('SimWALStore', () => {
  it('preserves acknowledged entries across kills and power loss at random times', async () => {
    for (let seed = 1; seed <= 60; seed += 1) {
      const machine = new Machine(seed);
      const { random } = machine;
      for (let start = 1; start <= 10; start += 1) {
        const store = await machine.open();
        expect(machine.violations, `seed ${seed}, start ${start}`).toEqual([]);
        // Some processes crash before writing anything.
        if (random.next() < 0.7) void work(store, random, start);
        await machine.run(random.next() * 60);
        machine.crash(random.next() < 0.5 ? 'kill' : 'power-loss');
      }
    }
  });

  it('reports a violation when an acknowledged entry is lost', async () => {
    const machine = new Machine(1);
    const store = await machine.open();
    for (const index of [1, 2]) {
      await machine.end(store.storeLogs(entries(machine.random, index, 1, 1, 60)));
    }
    machine.crash('kill');
    machine.disk.files.file('data/log/segment-1-0').overwrite(new Uint8Array(512), 512)();
    machine.disk.watermark = { segment: '', last: 0 };
    await machine.open();
    expect(machine.violations).toEqual([
      'stored-entries-intact: ' +
        'd stored entries 1 to 2 of term 1 but recovered entries 1 to 1 of term 1',
    ]);
  });

  it('detects corruption in any write before the last', async () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const machine = new Machine(seed);
      const store = await machine.open();
      await machine.end(store.storeLogs(entries(machine.random, 1, 1, 1, 60)));
      expect(corruptEntry(machine.disk)).toBe(false);
      await machine.end(store.storeLogs(entries(machine.random, 2, 1, 1, 60)));
      expect([corruptEntry(machine.disk), machine.disk.isCorrupt]).toEqual([true, true]);
      machine.crash('power-loss');
      const found = await machine.open().then(
        (opened) => opened.lastIndex(),
        (error: unknown) => error,
      );
      // The flipped bit may be in the padding between entries.
      if (found !== 2) expect(found).toMatchObject({ code: 'ERR_STORE_CORRUPT' });
      expect(machine.violations).toEqual([]);
    }
  });
});
