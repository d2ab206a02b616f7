import { setTimeout } from 'node:timers/promises';
import { BroadcastChannel } from 'node:worker_threads';
import { describe, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { startSoleVoter } from '../dev/fixtures/snapshot/sole-voter.ts';
import { waitFor } from '../dev/processes/cluster/wait.ts';
import type { FSM } from '../index.ts';
import { newFileSnapshotStore } from '../snapshot/index.ts';
import { withSnapshotWorker } from './with-snapshot-worker.ts';
import { newWorkerFSM } from './worker-fsm.ts';

/** `persist` awaits its header, and writes once more when the test broadcasts a message. */
const MODULE = `data:text/javascript,${encodeURIComponent(`
  import { BroadcastChannel, isMainThread } from 'node:worker_threads';
  export default ({ name, failsInThread, isUnhandled, closes }) => ({
    apply() {},
    snapshot: () => ({
      async persist(sink) {
        if (failsInThread && !isMainThread) throw new Error('cannot build');
        await sink.write(Uint8Array.of(1));
        if (closes) return sink.close();
        const channel = new BroadcastChannel(name);
        channel.onmessage = () => {
          const written = sink.write(Uint8Array.of(2));
          if (!isUnhandled) written.catch(() => {});
          channel.close();
        };
      },
      release() {},
    }),
    async restore(reader) { for await (const _ of reader); },
  });`)}`;

const UNVERIFIED = { verifyLargeState: false };

describe.each<[string, (name: string) => Promise<FSM>, number]>([
  ['newWorkerFSM', (name) => newWorkerFSM(MODULE, { name }), 1],
  ['a verified snapshot', (name) => withSnapshotWorker(MODULE, { name }), 1],
  ['a build', (name) => withSnapshotWorker(MODULE, { name }, UNVERIFIED), 2 ** 20],
  ['a fallback', (name) => withSnapshotWorker(MODULE, { name, failsInThread: true }), 1],
])('a late write in %s', (_, create, commandBytes) => {
  it('withdraws the stored snapshot, shows in the status, and restarts from the log', async () => {
    const directory = await temporaryDirectory(onTestFinished);
    const snaps = await newFileSnapshotStore(directory, 2, { write() {} });
    const config = { trailingLogs: 0, diskTimeout: 60_000 };
    const { raft, store } = await startSoleVoter(await create(directory), { snaps, config });
    await raft.apply(new Uint8Array(commandBytes));
    await raft.snapshot();
    expect(await snaps.list()).toHaveLength(1);

    const channel = new BroadcastChannel(directory);
    onTestFinished(() => channel.close());
    channel.postMessage('write');
    await waitFor(
      'the failure',
      () => raft.status().snapshotFailure?.code === 'ERR_SNAPSHOT_CLOSED',
    );
    while ((await snaps.list()).length > 0) await setTimeout(1);
    await expect(raft.snapshot()).rejects.toThrow('must await all its writes');
    await raft.shutdown();

    const restarted = await create(directory);
    expect(store.firstIndex()).toBe(1);
    await startSoleVoter(restarted, { store, snaps });
  });
});

it.each([
  ['newWorkerFSM', () => newWorkerFSM(MODULE, { closes: true })],
  ['withSnapshotWorker', () => withSnapshotWorker(MODULE, { closes: true })],
])('compacts behind the first snapshot of %s if persist() closes its sink', async (_, create) => {
  const config = { trailingLogs: 0, diskTimeout: 60_000 };
  const { raft, store } = await startSoleVoter(await create(), { config });
  await raft.apply(new Uint8Array(1));
  await raft.snapshot();
  expect(store.firstIndex()).toBe(0);
});

it('withdraws every partial build, although the first late write is an unhandled rejection', async () => {
  const name = await temporaryDirectory(onTestFinished);
  const snaps = await newFileSnapshotStore(name, 2, { write() {} });
  const fsm = await withSnapshotWorker(MODULE, { name, isUnhandled: true }, UNVERIFIED);
  const { raft } = await startSoleVoter(fsm, { snaps, config: { diskTimeout: 60_000 } });
  for (let count = 1; count <= 2; count += 1) {
    await raft.apply(new Uint8Array(2 ** 20));
    await raft.snapshot();
    expect(await snaps.list()).toHaveLength(count);
  }

  const channel = new BroadcastChannel(name);
  onTestFinished(() => channel.close());
  channel.postMessage('write');
  while ((await snaps.list()).length > 0 && raft.status().snapshotWorkerFailure === null)
    await setTimeout(1);
  expect(raft.status()).toMatchObject({
    snapshotFailure: { code: 'ERR_SNAPSHOT_CLOSED' },
    snapshotWorkerFailure: null,
  });
});
