import { describe, expect, it, vi } from 'vitest';
import { CapturingLogger } from '../../../dev/fixtures/observer/capturing-logger.ts';
import { TestCluster } from '../../../dev/fixtures/runtime.ts';
import { Register } from '../../../dev/sim/replica/register.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { Timestamp, ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { setSliceClock } from '../../../raft/fsm-capabilities.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import { persistToBytes } from '../../../testing/fake/fake-snapshot.ts';
import type { SessionInput } from './client-session.ts';
import { type Entry, encodeEntry } from './entry.ts';
import { ReplicatedFSM } from './replicated-fsm.ts';
import type { StateMachine } from './state-machine.ts';

function newFSM(machine: StateMachine) {
  const inputs: SessionInput[] = [];
  const logger = new CapturingLogger();
  const fsm = new ReplicatedFSM({
    server: 'a',
    machines: { '': machine },
    logger,
    clock: { monotonicMs: () => 0, afterIO: () => {} },
    notifyClient: (input) => void inputs.push(input),
    isHeld: () => false,
    applied: () => undefined,
    expired: () => {},
    configured: () => {},
    restored: () => {},
    versionsChanged: () => {},
    outdated: () => {},
  });
  return { fsm, told: inputs, logger };
}

const logOf = (data: Uint8Array, index = 1): Log => {
  const { LogCommand: type } = LogType;
  return { index, term: 1, type, data, extensions: null, appendedAt: ZERO_TIME };
};
const own = { server: 'a', session: 'one', token: null, version: 1 };

async function snapshotOf(fsm: ReplicatedFSM): Promise<Uint8Array> {
  return persistToBytes(await fsm.snapshot());
}

async function* chunkOf(bytes: Uint8Array) {
  yield bytes;
}

describe('ReplicatedFSM with an invalid entry', () => {
  it('rejects a raw Raft command before appending, and ignores one already in the log', () => {
    const machine = new Register();
    const { fsm, logger } = newFSM(machine);
    expect(() => fsm.checkCommand(utf8('mine'))).toThrow(/^submit commands .* replica.apply/);
    fsm.apply(logOf(utf8('mine')));
    expect(machine.commands).toEqual([]);
    expect(logger.lines).toMatchObject([{ level: 'warn', fields: { index: 1 } }]);
  });

  it.each([
    [
      'has a newer format version',
      (bytes: Uint8Array) => bytes.fill(2, 1, 2),
      'ERR_UPGRADE_REQUIRED',
    ],
    ['is corrupt', (bytes: Uint8Array) => bytes.fill(0, 2), 'ERR_MALFORMED_COMMAND'],
  ])('stops the replica if the entry %s', (_name, mutate, code) => {
    const { fsm } = newFSM(new Register());
    const entry: Entry = { kind: 'open', ...own, replaces: '', machines: [['', 1]] };
    const log = logOf(mutate(encodeEntry(entry)));
    expect(() => fsm.apply(log)).toThrow(expect.objectContaining({ code }));
  });

  it('stops the replica if the target state machine is missing locally', () => {
    const { fsm } = newFSM(new Register());
    fsm.apply(logOf(encodeEntry({ kind: 'open', ...own, replaces: '', machines: [['x', 1]] })));
    const data = fsm.encode('', 'command');
    const entry: Entry = { kind: 'command', ...own, number: 1, machine: 'x', data };
    const missing = expect.objectContaining({ code: 'ERR_UNKNOWN_MACHINE' });
    expect(() => fsm.apply(logOf(encodeEntry(entry), 2))).toThrow(missing);
  });
});

describe('session commands', () => {
  function opened() {
    const machine = new Register();
    const { fsm } = newFSM(machine);
    fsm.apply(logOf(encodeEntry({ kind: 'open', ...own, replaces: '', machines: [['', 1]] })));
    return { fsm, machine };
  }

  function send(fsm: ReplicatedFSM, numbers: readonly number[]): void {
    for (const number of numbers) {
      const data = fsm.encode('', number);
      fsm.apply(logOf(encodeEntry({ kind: 'command', ...own, number, machine: '', data })));
    }
  }

  it('are applied exactly once and in order', () => {
    const { fsm, machine } = opened();
    send(fsm, [1, 1, 3, 2, 1, 3]);
    expect(machine.commands).toEqual(['1', '2', '3']);
  });

  it('are still deduplicated after a snapshot restore', async () => {
    const from = opened();
    const to = opened();
    send(from.fsm, [1, 2]);
    await to.fsm.restore(chunkOf(await snapshotOf(from.fsm)));
    send(to.fsm, [1, 2, 3]);
    expect(to.machine.commands).toEqual(['1', '2', '3']);
  });
});

it('allows any value as a response, because responses are never serialized', async () => {
  const responses = [() => 1, new Error('no'), 10n ** 30n, 'x'.repeat(1024 * 1024)];
  const { fsm, told: inputs } = newFSM({
    apply: (index) => responses[Number(index)],
    snapshot: () => [],
    async restore() {},
  });
  fsm.apply(logOf(encodeEntry({ kind: 'open', ...own, replaces: '', machines: [['', 1]] })));
  for (const index of responses.keys()) {
    const data = fsm.encode('', index);
    const entry: Entry = { kind: 'command', ...own, number: index + 1, machine: '', data };
    fsm.apply(logOf(encodeEntry(entry), index + 2));
  }
  const outcomes = inputs.flatMap((input) => (input.kind === 'accepted' ? [input.outcome] : []));
  expect(outcomes).toEqual(responses.map((response) => ({ kind: 'applied', response })));
  expect((await snapshotOf(fsm)).length).toBeLessThan(200);
});

it('passes the state machine a command and an entry that share no memory with the log', () => {
  const buffers: unknown[] = [];
  const { fsm } = newFSM({
    apply(command: Uint8Array, { data, appendedAt }) {
      for (const bytes of [command, data]) buffers.push(bytes?.fill(0).buffer);
      Date.prototype.setTime.call(appendedAt, 5);
    },
    snapshot: () => [],
    async restore() {},
  });
  fsm.apply(logOf(encodeEntry({ kind: 'open', ...own, replaces: '', machines: [['', 1]] })));
  const data = fsm.encode('', new Uint8Array(100).fill(7));
  const entry: Entry = { kind: 'command', ...own, number: 1, machine: '', data };
  const newLog = () => ({ ...logOf(encodeEntry(entry), 2), appendedAt: new Timestamp(1, 0) });
  const log = newLog();
  fsm.apply(log);
  expect(buffers.map((buffer) => buffer === log.data?.buffer)).toEqual([false, false]);
  expect(log).toEqual(newLog());
});

/** Opens the session of this server, and applies its first command. */
function afterOneCommand(machine: StateMachine) {
  const made = newFSM(machine);
  const { fsm } = made;
  fsm.apply(logOf(encodeEntry({ kind: 'open', ...own, replaces: '', machines: [['', 1]] })));
  const data = fsm.encode('', 'command');
  fsm.apply(logOf(encodeEntry({ kind: 'command', ...own, number: 1, machine: '', data }), 2));
  return made;
}

it('isolates a snapshot from later in-place changes to the state', async () => {
  const item = { count: 0 };
  const restored: unknown[] = [];
  const { fsm } = afterOneCommand({
    apply: () => {
      item.count += 1;
    },
    snapshot: () => [item],
    async restore(items) {
      for await (const read of items) restored.push(read);
    },
  });
  const snapshot = await fsm.snapshot();
  item.count += 1;
  await fsm.restore(chunkOf(await persistToBytes(snapshot)));
  expect(restored).toEqual([{ count: 1 }]);
});

it('rejects a snapshot that predates the first command once that command is applied', async () => {
  const empty = await snapshotOf(newFSM(new Register()).fsm);
  const used = new Register();
  const unused = new Register();
  const restore = vi.spyOn(unused, 'restore');
  await expect(afterOneCommand(used).fsm.restore(chunkOf(empty))).rejects.toThrow('predates');
  await newFSM(unused).fsm.restore(chunkOf(empty));
  expect(used.commands).toHaveLength(1);
  expect(restore).not.toHaveBeenCalled();
});

it('copies the response for the caller, and the entry for the state machine', () => {
  const state = { count: 1 };
  const { told: inputs } = afterOneCommand({
    apply: (_command, log) => log.data?.fill(0) && state,
    snapshot: () => [],
    restore() {},
  });
  state.count = 2;
  expect(inputs.at(-1)).toMatchObject({
    entry: { data: msgpackCodec.encode('command') },
    outcome: { response: { count: 1 } },
  });
});

const returnError: () => void = () => new Error('not mine');

it.each<[string, StateMachine['restore'], RegExp]>([
  ['returns an error', returnError, /not mine/],
  [
    'swallows an error from reading an item',
    async (items) => {
      try {
        for await (const _ of items);
      } catch {}
    },
    /snapshot/,
  ],
])('fails a restore if the state machine %s', async (_name, restore, reason) => {
  const fsm = afterOneCommand({ apply: () => {}, snapshot: () => [1, 2, 3], restore }).fsm;
  const truncated = (await snapshotOf(fsm)).subarray(0, -5);
  await expect(fsm.restore(chunkOf(truncated))).rejects.toThrow(reason);
});

it('rejects a snapshot that lacks a machine modified by an earlier failed restore', async () => {
  const { fsm: writer } = newFSM(new Register());
  const older = await snapshotOf(writer);
  writer.apply(logOf(encodeEntry({ kind: 'open', ...own, replaces: '', machines: [['', 1]] })));
  const data = writer.encode('', 'command');
  writer.apply(logOf(encodeEntry({ kind: 'command', ...own, number: 1, machine: '', data }), 2));
  const newer = await snapshotOf(writer);
  const { fsm } = newFSM(new Register());
  await expect(fsm.restore(chunkOf(newer.subarray(0, -1)))).rejects.toThrow();
  await expect(fsm.restore(chunkOf(older))).rejects.toThrow('which already has state');
  await fsm.restore(chunkOf(newer));
});

it('validates all items and rejects trailing data in checkRestore, without restoring', async () => {
  const parseItem = vi.fn((value: unknown) => value);
  const restore = vi.fn();
  const { fsm } = afterOneCommand({ apply() {}, snapshot: () => [1, 2], parseItem, restore });
  const bytes = await snapshotOf(fsm);
  await fsm.checkRestore(chunkOf(bytes));
  expect(parseItem.mock.calls).toEqual([
    [1, 1],
    [2, 1],
  ]);
  await expect(fsm.checkRestore(chunkOf(Uint8Array.of(...bytes, 1)))).rejects.toThrow(
    'unexpected trailing',
  );
  parseItem.mockReturnValue(new Error('no item'));
  await expect(fsm.checkRestore(chunkOf(bytes))).rejects.toThrow('no item');
  expect(restore).not.toHaveBeenCalled();
});

it('identifies the machine, item and path of a value that cannot be encoded', async () => {
  const snapshot = () => new Map([['ann', { tags: new Set() }]]);
  const { fsm } = afterOneCommand({ apply() {}, snapshot, restore() {} });
  await expect(snapshotOf(fsm)).rejects.toThrow(
    'item 0 (key "ann") of the main state machine cannot be encoded: [1].tags: a Set',
  );
});

it('encodes, checks and restores a snapshot in time slices', async () => {
  let nowMs = 0;
  const work = (item: unknown): unknown => {
    nowMs += 1;
    return item;
  };
  const { fsm } = afterOneCommand({
    apply() {},
    *snapshot() {
      for (let n = 0; n < 10; n += 1) yield work(n);
    },
    parseItem: work,
    async restore(items) {
      for await (const _ of items);
    },
  });
  const yieldsMs: number[] = [];
  const afterIO = (resume: () => void): void => {
    yieldsMs.push(nowMs);
    resume();
  };
  setSliceClock(fsm, { monotonicMs: () => nowMs, afterIO });
  const bytes = await snapshotOf(fsm);
  await fsm.checkRestore(chunkOf(bytes));
  await fsm.restore(chunkOf(bytes));
  expect([...new Set(yieldsMs)]).toEqual([5, 10, 15, 20, 25, 30]);
});

it('stops encoding mutable items when its node shuts down', async () => {
  const cluster = new TestCluster();
  const { time } = cluster;
  let pulled = 0;
  async function* snapshot() {
    for (; pulled < 50; pulled += 1) {
      yield await new Promise((resolve) => time.clock.setTimer(10, () => resolve('page')));
    }
  }
  const { fsm } = afterOneCommand({ apply() {}, snapshot, restore() {} });
  await cluster.start(1, () => ({ fsm }));
  const { raft } = await cluster.leader();
  await time.result(raft.barrier());
  void raft.snapshot().error();
  await time.until(() => pulled === 3);
  await time.result(raft.shutdown());
  expect(pulled).toBe(3);
});
