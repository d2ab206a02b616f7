import { describe, expect, it } from 'vitest';
import { applyMany, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { voters } from '../../../dev/fixtures/core.ts';
import { ListFSM, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';

const config = { noSnapshotRestoreOnStart: true, trailingLogs: 0 };
const HALF = 'half of a snapshot';
const BACKUP_INDEX = 9;

/** Injects a crash before or after a chosen step of a restore. */
class CrashPoints {
  #left: number;
  isKilled = false;

  constructor(untilKill: number) {
    this.#left = untilKill;
  }

  async take<T>(step: () => T | Promise<T>): Promise<T> {
    this.#maybeCrash();
    const result = await step();
    this.#maybeCrash();
    return result;
  }

  #maybeCrash(): void {
    this.#left -= 1;
    this.isKilled ||= this.#left === -1;
    if (this.#left === -1) throw new Error('killed');
  }
}

/** Adds crash points to a node's stores and FSM, and returns the FSM's persistent state. */
function addCrashPoints(node: TestNode, steps: CrashPoints, isReadable: boolean): ListFSM {
  const { store, snaps } = node;
  const onDisk = new ListFSM();
  const restore = onDisk.restore.bind(onDisk);
  onDisk.restore = async (reader) => {
    await steps.take(() => onDisk.applied.push(HALF));
    await restore(reader);
  };
  Object.assign(node.fsm, { restore: onDisk.restore });
  const setUint64 = store.setUint64.bind(store);
  const create = snaps.create.bind(snaps);
  const set = store.set.bind(store);
  store.set = (key, value) => steps.take(() => set(key, value));
  store.setUint64 = (key, value) => steps.take(() => setUint64(key, value));
  snaps.create = async (...args): Promise<SnapshotSink> => {
    const sink = await create(...args);
    const close = sink.close.bind(sink);
    return Object.assign(sink, { close: () => steps.take(close) }, isReadable || { read: null });
  };
  return onDisk;
}

function restoreBackup({ raft }: TestNode, text: string): void {
  const members = { peers: null, configuration: voters('x'), configurationIndex: 1 };
  async function* read(): AsyncIterable<Uint8Array> {
    yield utf8(text);
  }
  const meta = { version: 1, id: 'backup', index: BACKUP_INDEX, term: 1, size: text.length };
  raft.restore({ ...meta, ...members }, read());
}

/** Restarts a crashed node with the FSM state that it had persisted. */
async function restart(node: TestNode, onDisk: ListFSM): Promise<void> {
  await node.stop();
  node.prepareRestart(onDisk);
  await node.start();
  expect(onDisk.applied).not.toContain(HALF);
}

describe.each([
  ['can', true],
  ['cannot', false],
])('with noSnapshotRestoreOnStart, and a sink that %s be read', (_, isReadable) => {
  // Before and after five steps: three marker writes, closing the sink, and the restore.
  const kills = Array.from({ length: 10 }, (_, untilKill) => untilKill);

  it.each(kills)('catches up a new server after a crash at point %i', async (untilKill) => {
    const { nodes, time, leader, raft } = await startWithLeader(1, { config });
    await applyMany(nodes, leader, 3);
    await time.result(raft.snapshot());
    const joiner = nodes.add({ config });
    await joiner.start();
    nodes.connect();
    // The first step persists the leader's term.
    const steps = new CrashPoints(untilKill + 2);
    const onDisk = addCrashPoints(joiner, steps, isReadable);
    raft.addNonvoter(joiner.id, joiner.address);
    await time.until(() => steps.isKilled && joiner.raft.fatal !== null, 'it is killed');
    await time.result(restart(joiner, onDisk));
    nodes.connect();
    await nodes.waitForConvergence(3);
    await nodes.close();
  });

  it.each(kills)(
    'keeps the first user restore atomic across a crash at point %i',
    async (untilKill) => {
      const { nodes, time, leader, raft } = await startWithLeader(1, { config });
      await time.result(raft.barrier());
      // The first step closes the leader's own snapshot.
      const steps = new CrashPoints(untilKill);
      const onDisk = addCrashPoints(leader, steps, isReadable);
      restoreBackup(leader, '["x"]');
      await time.until(() => steps.isKilled, 'it is killed');
      await time.result(restart(leader, onDisk));
      const [newest] = await leader.snaps.list();
      expect(onDisk.applied).toEqual((newest?.index ?? 0) > BACKUP_INDEX ? ['x'] : []);
      await nodes.leader();
      await nodes.close();
    },
  );
});

it('rolls a persistent FSM back to its previous state if the leader’s first restore fails', async () => {
  const { nodes, time, leader, raft } = await startWithLeader(3, { config });
  await applyMany(nodes, leader, 3);
  const before = [...leader.applied];
  const onDisk = addCrashPoints(leader, new CrashPoints(Number.POSITIVE_INFINITY), true);
  restoreBackup(leader, 'no JSON');
  await time.result(raft.stopped);
  await time.result(restart(leader, onDisk));
  expect(onDisk.applied).toEqual(before);
  await nodes.close();
});
