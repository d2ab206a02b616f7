import { json } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { startSoleVoter } from '../dev/fixtures/snapshot/sole-voter.ts';
import { withSnapshotWorker } from './with-snapshot-worker.ts';

const MODULE = `data:text/javascript,${encodeURIComponent(`
  import { isMainThread } from 'node:worker_threads';
  let serial = 0;
  export default () => ({
    apply() {},
    snapshot() {
      const bytes = Buffer.from(JSON.stringify({ serial: serial++, isMainThread }));
      return { persist: (sink) => sink.write(bytes).then(() => sink.close()), release() {} };
    },
    async restore(reader) { for await (const _ of reader); },
  });`)}`;

it.each([
  [{}, true],
  [{ verifyLargeState: false }, true],
  [{ verify: false }, false],
])('with %o, takes a varying snapshot on the main thread: %s', async (options, isMainThread) => {
  const fsm = await withSnapshotWorker(MODULE, null, options);
  const { raft } = await startSoleVoter(fsm, { config: { diskTimeout: 60_000 } });
  for (let round = 0; round < 2; round += 1) {
    await raft.apply(Uint8Array.of(1));
    const snapshot = raft.snapshot();
    await snapshot;
    expect(await json((await snapshot.open()).reader)).toMatchObject({ isMainThread });
  }
  const summary = raft.status().snapshotWorkerFailure?.summary;
  expect(summary).toEqual(isMainThread ? expect.stringContaining('cannot be verified') : undefined);
});
