import { expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { typed, typedFSM } from '../../../typed.ts';
import { declareCapabilities, setSliceClock } from '../../fsm-capabilities.ts';
import type { FSM } from '../../ports/fsm.ts';
import type { SnapshotBuild } from '../../ports/snapshot-builder.ts';
import { rebuildSnapshot } from '../../runtime/fsm/rebuild-snapshot.ts';

/** A build restores a copy of this constant, so only the live FSM shares it among all records. */
const NO_TAGS: string[] = [];

function newRecords(paddingBytes: number, tags = NO_TAGS) {
  const records: object[] = [{ tags }];
  const inner = typedFSM({
    sharedObjects: 'keep',
    apply: (id: number) => records.push({ id, tags: NO_TAGS }),
    snapshot: () => [records, new Uint8Array(paddingBytes)],
    async restore(items: AsyncIterable<object[] | Uint8Array>) {
      for await (const item of items)
        if (Array.isArray(item)) records.splice(0, records.length, ...item);
    },
  });
  // A wrapper hides the FSM from the node, which would give it the virtual clock.
  setSliceClock(inner, { monotonicMs: () => 0, afterIO: (resume) => resume() });
  const wrapper: FSM = {
    apply: (log) => inner.apply(log),
    snapshot: () => inner.snapshot(),
    restore: (reader) => inner.restore(reader),
  };
  return { inner, wrapper, records };
}

async function startBuilding(paddingBytes: number, liveTags = NO_TAGS) {
  const { inner, wrapper: fsm, records } = newRecords(paddingBytes, liveTags);
  const build = (input: SnapshotBuild) => rebuildSnapshot(newRecords(paddingBytes).wrapper, input);
  const builder = { failure: null, codec: msgpackCodec, build, async close() {} };
  declareCapabilities(fsm, { builder });
  const { raft, time } = await startWithLeader(1, { fsm });
  const applyAndSnapshot = async (id: number) => {
    await time.result(typed(raft, inner).apply(id));
    await time.result(raft.snapshot());
    return raft.status().snapshotWorkerFailure;
  };
  return { records, applyAndSnapshot };
}

it('accepts a build of a wrapped FSM that differs only in which objects it shares', async () => {
  const { records, applyAndSnapshot } = await startBuilding(1);
  expect(await applyAndSnapshot(1)).toBeNull();
  expect(await applyAndSnapshot(2)).toBeNull();
  records.push({ id: 'only in the live FSM' });
  expect(await applyAndSnapshot(3)).toMatchObject({ code: 'ERR_SNAPSHOT_WORKER' });
});

it.each([
  [[], null],
  [['other'], expect.objectContaining({ code: 'ERR_SNAPSHOT_WORKER' })],
])('compares the values of a snapshot that is too large to keep: %j', async (tags, failure) => {
  const { applyAndSnapshot } = await startBuilding(5 * 2 ** 20, tags);
  expect(await applyAndSnapshot(1)).toEqual(failure);
});

it('builds from a snapshot with a frozen constant and a date that items share', async () => {
  const roles = Object.freeze(['read']);
  function newFSM() {
    const rows: { end: Date; roles: unknown[] }[] = [];
    const fsm = typedFSM({
      sharedObjects: 'keep',
      apply(end: Date) {
        rows[0]?.end.setTime(end.getTime());
        rows.push({ end, roles: [roles, roles] }, { end, roles: [] });
        for (const row of rows.slice(0, -2)) row.roles = [];
      },
      snapshot: () => rows,
      async restore(items: AsyncIterable<(typeof rows)[number]>) {
        for await (const row of items) rows.push(row);
      },
    });
    setSliceClock(fsm, { monotonicMs: () => 0, afterIO: (resume) => resume() });
    return fsm;
  }
  const fsm = newFSM();
  const build = (input: SnapshotBuild) => rebuildSnapshot(newFSM(), input);
  const builder = { failure: null, codec: msgpackCodec, build, async close() {} };
  declareCapabilities(fsm, { builder });
  const { raft, time } = await startWithLeader(1, { fsm });
  for (const ms of [1, 2, 3]) {
    await time.result(typed(raft, fsm).apply(new Date(ms)));
    await time.result(raft.snapshot());
    expect(raft.status().snapshotWorkerFailure).toBeNull();
  }
});
