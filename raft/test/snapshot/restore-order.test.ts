import { describe, expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { backupMeta, Gate, ListFSM } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrAbortedByRestore } from '../../errors.ts';
import { NODE_LIMITS } from '../../runtime/shared/node-limits.ts';

const BACKUP = utf8('["backup"]');

async function* backup(): AsyncIterable<Uint8Array> {
  yield BACKUP;
}

/** Starts a leader that appends one command at a time, so that the others stay queued. */
function startBusyLeader(count: number) {
  const limits = { ...NODE_LIMITS, batchEntries: 1, inFlightEntries: 1 };
  return startWithLeader(count, { limits });
}

describe('a command that is queued before a restore', () => {
  it.each([1, 3])('is never applied to the restored state of %i voters', async (count) => {
    const { nodes, time, leader, raft } = await startBusyLeader(count);
    await time.result(raft.barrier());
    raft.apply(utf8('appended'));
    const queued = [raft.apply(utf8('queued')), raft.apply(utf8('queued'))];
    const restore = raft.restore(backupMeta(BACKUP.length), backup());
    await time.result(Promise.all([restore, raft.apply(utf8('later'))]));
    expect(leader.applied).toEqual(['backup', 'later']);
    for (const future of queued) {
      expect(await time.error(future)).toEqual(ErrAbortedByRestore);
      expect(future.outcome()).toBe('not-applied');
    }
    await nodes.close();
  });

  it('is applied if the restore fails', async () => {
    const { nodes, time, leader, raft } = await startBusyLeader(3);
    const commands = ['a', 'b', 'c'].map((command) => raft.apply(utf8(command)));
    const restore = raft.restore(backupMeta(BACKUP.length + 1), backup());
    expect(await time.error(restore)).toMatchObject({ code: 'ERR_SNAPSHOT_SIZE_MISMATCH' });
    await time.result(Promise.all(commands));
    expect(leader.applied).toEqual(['a', 'b', 'c']);
    await nodes.close();
  });

  it('fails if it was waiting for an earlier restore', async () => {
    const gate = new Gate();
    const fsm = new ListFSM();
    const restore = fsm.restore.bind(fsm);
    fsm.restore = async (reader) => {
      await gate.pass();
      await restore(reader);
    };
    const { nodes, time, raft } = await startWithLeader(1, { fsm });
    raft.restore(backupMeta(BACKUP.length), backup());
    await time.until(() => gate.waiting > 0);
    const between = raft.apply(utf8('between'));
    const second = raft.restore(backupMeta(BACKUP.length), backup());
    gate.open();
    await time.result(second);
    expect(await time.error(between)).toEqual(ErrAbortedByRestore);
    expect(fsm.applied).toEqual(['backup']);
    await nodes.close();
  });
});
