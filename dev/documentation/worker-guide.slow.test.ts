/** Runs the snapshot, watch and logging examples of the worker thread guides. */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readCodeBlocks } from './page-service.ts';
import { guideProject, runNode } from './worker-guide-project.ts';

const START_NODE = `
  import assert from 'node:assert/strict';
  import { defaultConfig, newRaft } from 'quorate';
  import { newInmemSnapshotStore } from 'quorate/snapshot';
  import { newInmemStore } from 'quorate/store';
  import { newInmemTransport } from 'quorate/transport';
  import { openSettings } from './settings-watch.js';

  const { fsm, waitFor } = await openSettings();
  const store = newInmemStore();
  const [address, transport] = newInmemTransport('a');
  const timeouts = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };
  const config = { ...defaultConfig(), ...timeouts, localID: 'a' };
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  await raft.bootstrapCluster({ servers: [{ id: 'a', address }] });
  for await (const isLeader of raft.leaderCh()) if (isLeader) break;

  const { signal } = new AbortController();
  const set = (value) => raft.apply(Buffer.from(JSON.stringify({ key: 'k', value })));
  const waitForValue = (wanted) => waitFor('k', (value) => value === wanted, signal);
  const finishReads = () => fsm.call('get', 'k');
`;

let cwd = '';
beforeEach(() => {
  cwd = guideProject();
});
afterEach(() => rm(cwd, { recursive: true, force: true }));

async function runScript(script: string): Promise<void> {
  await writeFile(join(cwd, 'test.js'), script);
  await runNode(cwd, ['test.js']);
}

it('prints the documented totals with a snapshot worker, and refuses a second bootstrap', async () => {
  await runNode(cwd, ['bootstrap.js']);
  expect(await runNode(cwd, ['main.js'])).toBe('5\n');
  await expect(runNode(cwd, ['bootstrap.js'])).rejects.toThrow('only works on new clusters');
  expect(await runNode(cwd, ['main.js'])).toBe('10\n');
});

it('quotes the snapshot example exactly', async () => {
  const [block = ''] = readCodeBlocks('docs/guides/worker-snapshots.md', 'js');
  for (const excerpt of block.trim().split('\n\n')) {
    const [comment = '', ...lines] = excerpt.split('\n');
    const source = await readFile(join(cwd, comment.replace('// ', '')), 'utf8');
    expect(source.split('\n')).toEqual(expect.arrayContaining(lines));
  }
});

it('wakes a waiter for a command, a restore and a change during its read', async () => {
  await runScript(`${START_NODE}
    const applied = waitForValue(1);
    await finishReads();
    await set(1);
    assert.equal(await applied, 1);

    const backup = raft.snapshot();
    await backup;
    await set(2);
    await finishReads();
    const restored = waitForValue(1);
    await finishReads();
    const { meta, reader } = await backup.open();
    await raft.restore(meta, reader);
    assert.equal(await restored, 1);

    // Hold back one read's result until another waiter has been told of the next change.
    const witness = waitForValue(3);
    await finishReads();
    fsm.call = async (...parameters) => {
      delete fsm.call;
      const stale = await fsm.call(...parameters);
      await set(3);
      await witness;
      return stale;
    };
    assert.equal(await waitForValue(3), 3);
    await raft.shutdown();
  `);
});

it('rejects waiters after an abort or a shutdown, and removes their listeners', async () => {
  await runScript(`${START_NODE}
    import { getEventListeners } from 'node:events';
    const controller = new AbortController();
    const expectAbort = () =>
      assert.rejects(waitFor('k', () => false, controller.signal), { name: 'AbortError' });
    const waiting = expectAbort();
    await finishReads();
    const reading = expectAbort();
    controller.abort();
    await Promise.all([waiting, reading, expectAbort()]);

    const expectClosed = () => assert.rejects(waitForValue(1), { code: 'ERR_FSM_WORKER' });
    const closed = expectClosed();
    await finishReads();
    await Promise.all([closed, expectClosed(), raft.shutdown()]);
    await expectClosed();
    assert.deepEqual(getEventListeners(signal, 'abort'), []);
  `);
});

it('rejects a waiter when the state machine fails', async () => {
  await runScript(`${START_NODE}
    const failed = assert.rejects(waitForValue(1), { code: 'ERR_FSM_WORKER' });
    await finishReads();
    await assert.rejects(async () => await raft.apply(Buffer.from('not JSON')));
    await failed;
  `);
});

it('writes the last lines of a pino transport', async () => {
  const module = `
    import { closeLogger, logger } from './fsm-logger.js';
    export default () => ({
      apply() {}, snapshot() {}, restore() {},
      async close() {
        for (let i = 0; i < 1000; i += 1) logger.info('last words');
        await closeLogger();
      },
    });
  `;
  await writeFile(join(cwd, 'logging-fsm.js'), module);
  await runScript(`
    import { newWorkerFSM } from 'quorate/worker';
    const fsm = await newWorkerFSM(new URL('./logging-fsm.js', import.meta.url));
    await fsm.close();
  `);
  expect((await readFile(join(cwd, 'fsm.log'), 'utf8')).match(/last words/g)).toHaveLength(1000);
});
