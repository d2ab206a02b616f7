import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { voters } from '../../../dev/fixtures/core.ts';
import { Gate, ListFSM, turn } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { codeOf } from '../../errors.ts';
import type { FSM } from '../../ports/fsm.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import type { RestoreMark } from '../../ports/stable.ts';
import { FsmLoop } from '../fsm/fsm-loop.ts';
import { SnapshotReceiver } from './snapshot-receiver.ts';

/** Writes a snapshot to a sink. `steps` records each operation; the one named `failing` throws. */
async function setUp(failing = '') {
  const steps: string[] = [];
  const step = async (name: string): Promise<void> => {
    steps.push(name);
    if (name === failing) throw new Error('on purpose');
  };
  const fsm: FSM = Object.assign(new ListFSM(), {
    checkRestore: () => step('check'),
    restore: () => step('restore'),
  });
  const context = newContext({ fsm, fail: (error) => void steps.push(`stop ${codeOf(error)}`) });
  const loop = new FsmLoop(context, () => {});
  const persistRestoring = (mark: RestoreMark) =>
    step(({ none: 'unmark', restoring: 'mark', storing: 'storing' } as const)[mark]);
  const receiver = new SnapshotReceiver(context, loop, { persistRestoring });
  const { snaps, trans } = context.dependencies;
  const sink = await snaps.create(1, 9, 1, voters('a'), 1, trans);
  await sink.write(utf8('[]'));
  const close = sink.close.bind(sink);
  sink.close = () => step('close').then(close);
  sink.cancel = () => step('cancel');
  const restore = (from: SnapshotSink = sink) => receiver.restore(from, { index: 9, term: 1 });
  return { loop, sink, steps, restore };
}

describe('replacing the FSM state with a snapshot', () => {
  it('validates the snapshot, then keeps a restore marker until it is restored and stored', async () => {
    const { steps, restore, loop } = await setUp();
    expect(await restore()).toBeNull();
    expect(steps).toEqual(['check', 'mark', 'restore', 'close', 'unmark']);
    expect(loop.fsmIndex).toBe(9);
  });

  it('rejects the snapshot without stopping the node if checkRestore fails', async () => {
    const { steps, restore } = await setUp('check');
    expect(await restore()).toMatchObject({ code: 'ERR_FSM_RESTORE' });
    expect(steps).toEqual(['check', 'cancel']);
  });

  it.each([
    ['restore', ['restore', 'stop ERR_FSM_RESTORE']],
    ['close', ['restore', 'close', 'stop ERR_STORE_FAILED']],
  ])('stops the node and keeps the restore marker if %s fails', async (failing, expected) => {
    const { steps, restore } = await setUp(failing);
    await expect(restore()).rejects.toThrow('on purpose');
    expect(steps).toEqual(['check', 'mark', ...expected, 'cancel']);
  });

  it('writes the restore marker before closing a sink that is not readable', async () => {
    const { steps, restore, sink } = await setUp();
    const { write, close, cancel } = sink;
    expect(await restore({ write, close, cancel, id: () => sink.id() })).toBeNull();
    expect(steps).toEqual(['storing', 'close', 'mark', 'restore', 'unmark']);
  });

  it('blocks reads until the snapshot is stored', async () => {
    const { loop, restore, sink } = await setUp();
    const gate = new Gate();
    sink.close = async () => gate.pass();
    const restored = restore();
    await turn();
    const read = loop.untilFinished(0);
    expect(read).toBeInstanceOf(Promise);
    gate.open();
    await Promise.all([restored, read]);
  });
});
