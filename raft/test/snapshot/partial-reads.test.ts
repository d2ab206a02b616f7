import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { applyMany, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { voters } from '../../../dev/fixtures/core.ts';
import { stoppedNode, storeSnapshot } from '../../../dev/fixtures/recovery.ts';
import { backupMeta, ListFSM, turn } from '../../../dev/fixtures/runtime.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { allBytes } from '../../../testing/kit/all-bytes.ts';
import { runnableFSM } from '../../durable/database-fsm.ts';
import { capabilitiesOf } from '../../fsm-capabilities.ts';
import { LateCalls } from '../../late-calls.ts';
import type { DurableFSM } from '../../ports/durable-fsm.ts';
import { recoverCluster } from '../../recover-cluster.ts';
import { DurableState } from '../../runtime/snapshot/durable-state.ts';
import { checkRestore, restoreFsm } from '../../runtime/snapshot/restore-fsm.ts';

type Chunks = AsyncIterable<Uint8Array>;
type Restore = (reader: Chunks) => Promise<void> | void;

const LATE = 'still reading a snapshot after its method had returned';
const NEWLINE = 10;
const CHUNKS = 4;
const CHUNK_BYTES = 100;
const SIZE_BYTES = CHUNKS * CHUNK_BYTES;

async function* chunks(): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < CHUNKS; at += 1) {
    await turn();
    yield new Uint8Array(CHUNK_BYTES).fill(at).fill(NEWLINE, 0, 1);
  }
}

/** Tells what became of `promise` in the time that it takes to read every chunk. */
async function fateOf(promise: Promise<unknown> | undefined): Promise<string> {
  let fate = 'pending';
  promise?.then(
    () => (fate = 'resolved'),
    () => (fate = 'rejected'),
  );
  for (let at = 0; at <= 2 * CHUNKS; at += 1) await turn();
  return fate;
}

/** Reads the first line, and leaves a stream behind that is reading ahead. */
function headerReader(fail: boolean) {
  let ended: Promise<unknown> | undefined;
  async function method(reader: Chunks): Promise<void> {
    const input = Readable.from(reader);
    ended = new Promise((end, error) => input.on('end', end).on('error', error));
    for await (const _line of createInterface({ input })) {
      if (fail) throw new Error('unknown format');
      return;
    }
  }
  return { method, fate: () => fateOf(ended) };
}

/** Returns a `restore` that passes a snapshot to `stage`, as a node does. */
function staging(stage: Restore, lateCalls: LateCalls): Restore {
  const unused = () => expect.unreachable();
  const methods = { position: () => null, applyBatch: unused, sync: unused, swap: unused };
  const durable: DurableFSM = { ...methods, snapshot: unused, stage };
  const fsm = runnableFSM(durable);
  const { databases } = capabilitiesOf(fsm);
  const state = DurableState.of(fsm, databases, systemClock, silentLogger, lateCalls);
  return (reader) => state?.stage(reader);
}

describe.each(['restore', 'stage'])('the reader of %s()', (name) => {
  async function read(method: Restore, sizeBytes = SIZE_BYTES): Promise<LateCalls> {
    const lateCalls = new LateCalls(systemClock);
    const restore = name === 'stage' ? staging(method, lateCalls) : method;
    const opened = { meta: backupMeta(sizeBytes), reader: chunks() };
    await restoreFsm({ fsm: { restore }, logger: silentLogger, lateCalls }, opened);
    return lateCalls;
  }

  it('continues in a second loop', async () => {
    const seen: number[] = [];
    await read(async (reader) => {
      for await (const chunk of reader) if (seen.push(...chunk) > 0) break;
      for await (const chunk of reader) seen.push(...chunk);
    });
    expect(Uint8Array.from(seen)).toEqual(await allBytes(chunks()));
  });

  it('fails the restore if the method does not await a read, which never settles', async () => {
    let outcome: Promise<unknown> | undefined;
    const restoring = read((reader) => {
      outcome = allBytes(reader);
    });
    await expect(restoring).rejects.toThrow(LATE);
    expect(await fateOf(outcome)).toBe('pending');
  });

  it.each([
    [false, LATE],
    [true, 'unknown format'],
  ])('sends no error to a stream that the method abandons (throws: %s)', async (fail, message) => {
    const { method, fate } = headerReader(fail);
    await expect(read(method)).rejects.toThrow(message);
    expect(await fate()).toBe('pending');
  });

  it('reports a read that starts after the method has returned', async () => {
    let kept: Chunks = chunks();
    const lateCalls = await read((reader) => {
      kept = reader;
    });
    expect(await fateOf(allBytes(kept))).toBe('pending');
    expect((await lateCalls.lateRead).message).toContain(LATE);
  });

  it("fails if the store's stream ends early", async () => {
    const restoring = read(async (reader) => void (await allBytes(reader)), SIZE_BYTES + 1);
    await expect(restoring).rejects.toThrow('ended after 400 of its 401 bytes');
  });

  it.each<[string, Restore]>([
    ['reads nothing', () => {}],
    ['reads one chunk', async (reader) => void (await reader[Symbol.asyncIterator]().next())],
    [
      'destroys a stream that is reading ahead',
      async (reader) => {
        for await (const _chunk of Readable.from(reader)) break;
      },
    ],
    [
      'has every byte before its stream has ended',
      (reader) =>
        new Promise((done) => {
          let count = 0;
          Readable.from(reader).on('data', () => {
            count += 1;
            if (count === CHUNKS) done();
          });
        }),
    ],
  ])('accepts a method that %s', async (_, method) => {
    const lateCalls = await read(method);
    for (let at = 0; at < CHUNKS; at += 1) await turn();
    expect(() => lateCalls.throwIfAny()).not.toThrow();
  });
});

describe('the reader of checkRestore()', () => {
  const check = (method: Restore) =>
    checkRestore(
      { checkRestore: method },
      { meta: backupMeta(SIZE_BYTES), reader: chunks() },
      systemClock,
    );

  it.each([
    [false, 'resolved'],
    [true, 'rejected'],
  ])('lets a check abandon a stream after the header (throws: %s)', async (fail, verdict) => {
    const { method, fate } = headerReader(fail);
    expect(await fateOf(check(method))).toBe(verdict);
    expect(await fate()).toBe('pending');
  });

  it('fails a check that has not awaited its first read', async () => {
    await expect(check((reader) => void allBytes(reader))).rejects.toThrow(LATE);
  });

  it('rejects a first read after the check has passed, which nothing else would reveal', async () => {
    let kept: Chunks = chunks();
    await check((reader) => {
      kept = reader;
    });
    await expect(allBytes(kept)).rejects.toThrow(LATE);
  });
});

/** Starts to read only after `wait`, and does not return that promise. */
function lateFSM(wait: () => Promise<unknown>): ListFSM {
  const fsm = new ListFSM();
  fsm.restore = async (reader) => {
    wait()
      .then(() => ListFSM.prototype.restore.call(fsm, reader))
      .catch(() => {});
  };
  return fsm;
}

describe('a read after restore() has returned', () => {
  it.each(['restarted', 'joining'])('stops a %s node', async (kind) => {
    const { nodes, time, leader, raft } = await startWithLeader(1, { config: { trailingLogs: 0 } });
    await applyMany({ time }, leader, 3);
    await time.result(raft.snapshot());
    const node = kind === 'joining' ? nodes.add() : leader;
    await time.result(node.stop());
    node.prepareRestart(lateFSM(() => time.clock.sleep(200)));
    nodes.connect();
    await node.start();
    if (node !== leader) void raft.addNonvoter(node.id, node.address).error();
    expect((await time.result(node.raft.stopped))?.message).toContain(LATE);
    await nodes.close();
  });

  it('fails a recovery before it replaces the snapshot and the log', async () => {
    const { node, store, snaps } = await stoppedNode();
    await storeSnapshot(snaps, 2, 2, ['first']);
    const fsm = lateFSM(() => new Promise((resume) => setTimeout(resume, 20)));
    const config = { ...node.config, clock: systemClock };
    await expect(
      recoverCluster(config, fsm, store, store, snaps, node.transport, voters('a')),
    ).rejects.toThrow(LATE);
    expect(await snaps.list()).toMatchObject([{ index: 2 }]);
    expect(store.lastIndex()).toBe(4);
  });
});
