import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { countUnsyncedBytes } from '../dev/fixtures/unsynced-bytes.ts';
import { userDirectory } from '../dev/processes/cluster/user-directory.ts';
import { SYNC_STEP_BYTES } from '../internal/files/bulk-file.ts';

const STATE_BYTES = 6 * SYNC_STEP_BYTES;

/** Writes half of its state in one call and the rest in many, and ignores backpressure and errors. */
const FSM = `
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';

  function failNextSync() {
    const { fsyncSync } = fs;
    const replace = (sync) => { fs.fsyncSync = sync; syncBuiltinESMExports(); };
    replace(() => { replace(fsyncSync); throw new Error('injected EIO'); });
  }

  export default (failsSync) => {
    let halfBytes = 0;
    return {
      apply() { halfBytes = ${STATE_BYTES / 2}; },
      snapshot: () => ({
        persist(sink) {
          if (failsSync && halfBytes > 0) failNextSync();
          sink.write(new Uint8Array(halfBytes));
          for (let i = 0; i < 64; i += 1) sink.write(new Uint8Array(halfBytes / 64));
        },
        release() {},
      }),
      async restore(reader) {
        halfBytes = 0;
        for await (const chunk of reader) halfBytes += chunk.length / 2;
      },
    };
  };
`;

async function takeSnapshot(fsm: string) {
  const cwd = userDirectory();
  onTestFinished(() => rm(cwd, { recursive: true }));
  const main = `
    import { defaultConfig, newRaft, silentLogger as logger } from 'quorate';
    import { newFileSnapshotStore } from 'quorate/snapshot';
    import { newInmemStore } from 'quorate/store';
    import { newInmemTransport } from 'quorate/transport';
    import { newWorkerFSM, withSnapshotWorker } from 'quorate/worker';
    import createFSM from './fsm.mjs';

    const url = new URL('./fsm.mjs', import.meta.url);
    const timeouts = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };
    const config = { ...defaultConfig(), ...timeouts, localID: 'a', logger };
    const store = newInmemStore();
    const snaps = await newFileSnapshotStore('data', 1, logger);
    const raft = await newRaft(config, await ${fsm}, store, store, snaps, newInmemTransport('a')[1]);
    await raft.bootstrapCluster({ servers: [{ id: 'a', address: 'a' }] });
    for await (const isLeader of raft.leaderCh()) if (isLeader) break;
    await raft.apply(new Uint8Array(1));
    await raft.snapshot();
    await raft.shutdown();
  `;
  await writeFile(join(cwd, 'fsm.mjs'), FSM);
  await writeFile(join(cwd, 'main.mjs'), main);
  return countUnsyncedBytes(cwd, ['main.mjs']);
}

it.each(['createFSM()', 'withSnapshotWorker(url)', 'newWorkerFSM(url)'])(
  'bounds the unsynced bytes of a snapshot of %s',
  async (fsm) => {
    const { syncedBytes, unsyncedBytes } = await takeSnapshot(fsm);
    expect(syncedBytes).toBe(STATE_BYTES);
    expect(unsyncedBytes).toBeLessThanOrEqual(2 * SYNC_STEP_BYTES);
  },
);

it("fails the snapshot if only the snapshot worker's first sync fails", async () => {
  await expect(takeSnapshot('withSnapshotWorker(url, true)')).rejects.toThrow('injected EIO');
});
