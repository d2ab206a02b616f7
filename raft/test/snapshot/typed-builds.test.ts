import { expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { typed, typedFSM } from '../../../typed.ts';
import { declareCapabilities } from '../../fsm-capabilities.ts';
import type { SnapshotBuild } from '../../ports/snapshot-builder.ts';
import { rebuildSnapshot } from '../../runtime/fsm/rebuild-snapshot.ts';

/** A build restores a copy of this constant, so only the live FSM shares it among all records. */
const NO_TAGS: string[] = [];

function newRecords() {
  const records: object[] = [];
  const fsm = typedFSM({
    apply: (id: number) => records.push({ id, tags: NO_TAGS }),
    snapshot: () => [records],
    async restore(items: AsyncIterable<object[]>) {
      for await (const item of items) records.splice(0, records.length, ...item);
    },
  });
  return { fsm, records };
}

it('accepts a snapshot build that differs only in which objects it shares', async () => {
  const { fsm, records } = newRecords();
  const build = (input: SnapshotBuild) => rebuildSnapshot(newRecords().fsm, input);
  declareCapabilities(fsm, { builder: { failure: null, build, async close() {} } });
  const { raft, time } = await startWithLeader(1, { fsm });
  const applyAndSnapshot = async (id: number) => {
    await time.result(typed(raft, fsm).apply(id));
    await time.result(raft.snapshot());
    return raft.status().snapshotWorkerFailure;
  };
  expect(await applyAndSnapshot(1)).toBeNull();
  expect(await applyAndSnapshot(2)).toBeNull();
  records.push({ id: 'only in the live FSM' });
  expect(await applyAndSnapshot(3)).toMatchObject({ code: 'ERR_SNAPSHOT_WORKER' });
});
