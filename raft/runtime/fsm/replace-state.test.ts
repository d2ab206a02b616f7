import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { newNode, recordingLogger, voters } from '../../../dev/fixtures/core.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, ListFSM, logOf, turn, VirtualTime } from '../../../dev/fixtures/runtime.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { InmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { newInmemTransport } from '../../../transport/inmem-transport.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import { Watchdog } from '../log/watchdog.ts';
import { FsmLoop } from './fsm-loop.ts';
import { replacementIn } from './replace-state.ts';

const COMMANDS = ['one', 'two', 'three', 'four'];

/** An FSM that has applied four commands; `snapshotAt` of them are in a snapshot as well. */
async function setUp({ snapshotAt = 0 } = {}) {
  const { clock } = new VirtualTime();
  const [, trans] = newInmemTransport('a:1', { clock });
  const store = new HookedStore();
  const data = COMMANDS.map((command) => new TextEncoder().encode(command));
  store.inner.storeLogs(data.map((bytes, at) => ({ ...logOf(at + 1, 1), data: bytes })));
  const snaps = new InmemSnapshotStore();
  const fsm = new ListFSM();
  const fatal: Error[] = [];
  const { log, lines } = recordingLogger();
  const node = newNode({ log: [], logger: log });
  const fail = (error: Error): void => void fatal.push(error);
  const context = newContext({ fsm, store, clock, node, fail });
  const loop = new FsmLoop(context, () => {});
  const write = async (state: string, index: number): Promise<SnapshotSink> => {
    const sink = snaps.create(1, index, 1, voters('a'), 1, trans);
    await sink.write(new TextEncoder().encode(state));
    return sink;
  };
  const watchdog = new Watchdog(clock, 1000, () => {});
  const restore = (sink: SnapshotSink) =>
    loop.restore(replacementIn(sink, { index: 9, term: 1 }, { snaps, watchdog }));
  if (snapshotAt > 0) {
    const state = JSON.stringify(COMMANDS.slice(0, snapshotAt));
    await (await write(state, snapshotAt)).close();
  }
  loop.applyUpTo(COMMANDS.length);
  await turn();
  expect(fsm.applied).toEqual(COMMANDS);
  return { fsm, loop, snaps, fatal, lines, write, restore };
}

/** A sink with only the methods of Go's: its snapshot can be read only after `close()`. */
function withoutRead(sink: SnapshotSink): SnapshotSink {
  return {
    write: (chunk) => sink.write(chunk),
    close: () => sink.close(),
    cancel: () => sink.cancel(),
    id: () => sink.id(),
  };
}

/** Takes the place of the state, and then fails. */
function failsHalfWay(fsm: ListFSM): void {
  const restore = fsm.restore.bind(fsm);
  fsm.restore = async (reader) => {
    fsm.applied = ['half'];
    await restore(reader);
  };
}

describe('a snapshot that the state machine cannot restore', () => {
  it.each([
    ['the newest snapshot and the log behind it', 2],
    ['a snapshot of its own, where there is no snapshot', 0],
  ])('leaves it with its old state, from %s', async (_what, snapshotAt) => {
    const { fsm, loop, snaps, fatal, write, restore } = await setUp({ snapshotAt });
    failsHalfWay(fsm);
    const error = await restore(await write('no JSON', 9));
    expect(error?.message).toMatch(/^failed to restore snapshot 1-9-\d+: Unexpected token/);
    await loop.untilFinished(COMMANDS.length);
    expect([fsm.applied, loop.finishedIndex]).toEqual([COMMANDS, COMMANDS.length]);
    expect(snaps.list().map(({ index }) => index)).toEqual(snapshotAt > 0 ? [snapshotAt] : []);
    expect(fatal).toEqual([]);
  });

  it('is not undone with an older snapshot if the newest one cannot be read', async () => {
    const { snaps, write, restore } = await setUp({ snapshotAt: 2 });
    const older = snaps.list();
    const newer = older.map((meta) => ({ ...meta, id: 'unreadable', index: 3 }));
    snaps.list = () => [...newer, ...older];
    const undone = restore(await write('no JSON', 9));
    await expect(undone).rejects.toThrow('its old state cannot be restored either');
  });

  it('is not visible to reads', async () => {
    const { fsm, loop, write, restore } = await setUp({ snapshotAt: 4 });
    const gate = new Gate();
    const original = fsm.restore.bind(fsm);
    fsm.restore = async (reader) => {
      fsm.applied = ['half'];
      await gate.pass();
      await original(reader);
    };
    const refused = restore(await write('no JSON', 9));
    await turn();
    const seen = loop.untilFinished(1)?.then(() => fsm.applied);
    gate.open();
    await refused;
    expect(await seen).toEqual(COMMANDS);
  });

  it('stops the node if its old state cannot be restored either', async () => {
    const { fsm, write, restore } = await setUp({ snapshotAt: 2 });
    fsm.restore = () => Promise.reject(new Error('never'));
    await expect(restore(await write('[]', 9))).rejects.toThrow(
      /: never; its old state cannot be restored either: failed to restore .*: never$/,
    );
  });

  it('stops the node if the sink cannot be read: the snapshot is already the newest', async () => {
    const { write, restore } = await setUp({ snapshotAt: 2 });
    const sink = await write('no JSON', 9);
    await expect(restore(withoutRead(sink))).rejects.toThrow('Unexpected token');
  });

  it('stops the node if a snapshot that is already the newest cannot be opened', async () => {
    const { snaps, write, restore } = await setUp({ snapshotAt: 2 });
    const sink = await write('["new"]', 9);
    snaps.open = () => {
      throw new Error('EMFILE');
    };
    const restored = restore(withoutRead(sink));
    await expect(restored).rejects.toThrow('failed to open snapshot: EMFILE');
  });

  it('needs no snapshot of a state machine that gives none, unless it fails', async () => {
    const { fsm, lines, write, restore } = await setUp();
    fsm.snapshot = () => {
      throw new Error('none');
    };
    expect(await restore(await write('["new"]', 9))).toBe(null);
    expect(fsm.applied).toEqual(['new']);
    expect(lines).toContain('warn: failed to keep the state that a snapshot replaces');
    await expect(restore(await write('no JSON', 10))).resolves.toBeInstanceOf(Error);
  });
});

it('a snapshot that the store cannot keep leaves the state machine as it was', async () => {
  const { fsm, loop, write, restore } = await setUp({ snapshotAt: 3 });
  const sink = await write('["new"]', 9);
  sink.close = () => Promise.reject(new Error('disk is full'));
  expect((await restore(sink))?.message).toBe('disk is full');
  await loop.untilFinished(COMMANDS.length);
  expect(fsm.applied).toEqual(COMMANDS);
});

it('a snapshot that the store can neither keep nor remove stops the node', async () => {
  const { write, restore } = await setUp({ snapshotAt: 3 });
  const sink = await write('["new"]', 9);
  sink.close = () => Promise.reject(new RaftError('ERR_STORE_FAILED', 'it may come back'));
  await expect(restore(sink)).rejects.toThrow('it may come back');
});

it('a snapshot that the store has kept although it says otherwise stops the node', async () => {
  const { write, restore } = await setUp({ snapshotAt: 3 });
  const sink = await write('["new"]', 9);
  const close = sink.close.bind(sink);
  sink.close = () => close().then(() => Promise.reject(new Error('timeout')));
  await expect(restore(sink)).rejects.toThrow('may have kept it: timeout');
});

it('a snapshot that fails to close in a store that cannot be listed stops the node', async () => {
  const { write, restore, snaps } = await setUp();
  const sink = await write('["new"]', 9);
  sink.close = () => {
    snaps.list = () => {
      throw new Error('EIO');
    };
    return Promise.reject(new Error('timeout'));
  };
  await expect(restore(sink)).rejects.toThrow('may have kept it: timeout');
});
