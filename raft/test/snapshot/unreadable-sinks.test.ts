import { describe, expect, it, vi } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { backupMeta, Gate, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { Future } from '../../future.ts';
import type { ReadCloserWrapper } from '../../ports/snapshot.ts';

const BACKUP = '["backup"]';

function restore({ raft }: TestNode, text: string, sizeBytes = text.length): Future<void> {
  async function* read(): AsyncIterable<Uint8Array> {
    yield utf8(text);
  }
  return raft.restore(backupMeta(sizeBytes), read());
}

/** Starts a cluster whose leader has sinks like Go's. */
async function start(voterCount: number) {
  const started = await startWithLeader(voterCount, { config: { restoreGracePeriod: 100 } });
  await started.time.result(started.raft.barrier());
  const { snaps } = started.leader;
  const create = snaps.create.bind(snaps);
  snaps.create = async (...args) => Object.assign(await create(...args), { read: null });
  return started;
}

describe('restore() with a sink that cannot be read', () => {
  it.each([1, 3])('gives the FSM the reader of the stored snapshot; %i voters', async (count) => {
    const { nodes, time, leader } = await start(count);
    const { fsm, snaps } = leader;
    const open = vi.spyOn(snaps, 'open');
    const checkRestore = vi.fn();
    const restoreState = fsm.restore.bind(fsm);
    let source: unknown = null;
    Object.assign(fsm, {
      checkRestore,
      restore(reader: ReadCloserWrapper) {
        source = reader.wrappedReadCloser();
        return restoreState(reader);
      },
    });
    await time.result(restore(leader, BACKUP));
    expect(source).toBe((await open.mock.results[0]?.value)?.reader);
    expect(checkRestore).not.toHaveBeenCalled();
    await nodes.waitForConvergence(1);
    expect(leader.applied).toEqual(['backup']);
    await nodes.close();
  });

  it('does not reject a backup because it is large', async () => {
    const { nodes, time, leader } = await start(3);
    // Only the copy can discover that the stream is shorter than it claims.
    const error = await time.error(restore(leader, BACKUP, 2 ** 30));
    expect(error).toMatchObject({ code: 'ERR_SNAPSHOT_SIZE_MISMATCH' });
    await nodes.close();
  });

  it('stops the leader and keeps a backup that the FSM cannot read', async () => {
    const { nodes, time, leader, raft } = await start(3);
    expect(await time.error(restore(leader, 'no JSON'))).toMatchObject({ code: 'ERR_FSM_RESTORE' });
    await time.result(raft.stopped);
    expect(await leader.snaps.list()).toMatchObject([{ size: 'no JSON'.length }]);
    await nodes.close();
  });

  it('stores nothing if the quorum is lost while the FSM applies earlier commands', async () => {
    const { nodes, time, leader, raft } = await start(3);
    const gate = new Gate();
    Object.assign(leader.fsm, { apply: () => gate.pass() });
    raft.apply(utf8('slow'));
    await time.until(() => gate.waiting > 0);
    const restoring = restore(leader, BACKUP);
    await time.pass(50);
    nodes.isolate(leader);
    gate.open();
    expect(await time.error(restoring)).toMatchObject({ code: 'ERR_RESTORE_INTERRUPTED' });
    expect([await leader.snaps.list(), leader.applied]).toEqual([[], []]);
    await nodes.close();
  });
});
