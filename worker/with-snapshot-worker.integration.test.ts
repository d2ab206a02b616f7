import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { silentLogger } from '../internal/log/logger.ts';
import { Configuration } from '../raft/configuration.ts';
import { newFileSnapshotStore } from '../snapshot/file/new-file-snapshot-store.ts';
import { addressTransport } from '../testing/conformance/snapshot-store.ts';
import { withSnapshotWorker } from './with-snapshot-worker.ts';

// Node throws like this if threads are forbidden (--permission) or exhausted (ulimit -u).
vi.mock('piscina', () => ({
  Piscina: function newPool() {
    throw new Error('EAGAIN');
  },
}));

const MODULE = 'data:text/javascript,export default () => ({apply(){}, snapshot(){}, restore(){}})';

it('rejects if the thread cannot start', async () => {
  await expect(withSnapshotWorker(MODULE)).rejects.toMatchObject({
    code: 'ERR_SNAPSHOT_WORKER',
    message: 'failed to start a worker thread: EAGAIN',
  });
});

it.each([
  ["new SyntaxError('failed')", true],
  ["Object.assign(new Error('failed'), { code: 'ERR_MODULE_NOT_FOUND' })", true],
  ["Object.assign(new Error('failed'), { code: 'ERR_UNKNOWN_FILE_EXTENSION' })", true],
  ["new Error('failed')", false],
])('suggests a TypeScript loader only if one could help: %s', async (error, hasRemedy) => {
  await expect(withSnapshotWorker(`data:text/javascript,throw ${error}`)).rejects.toMatchObject({
    code: 'ERR_SNAPSHOT_WORKER',
    message: expect.stringMatching(hasRemedy ? /: failed\. .* registers tsx/ : /: failed$/),
  });
});

it('verifies a large snapshot on the main thread if no thread can start', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const store = await newFileSnapshotStore(directory, 1, silentLogger);
  const sink = await store.create(1, 1, 1, new Configuration([]), 1, addressTransport);
  await sink.write(new Uint8Array(9_000_000));
  await sink.close();
  expect((await buffer((await store.open(sink.id())).reader)).length).toBe(9_000_000);
});

it.each<[string, Parameters<typeof withSnapshotWorker>]>([
  ['an absolute path or a URL', ['./fsm.js']],
  ['property "onChange" is a function', [MODULE, { onChange() {} }]],
  ['property "since" is a class instance', [MODULE, { nested: { since: new Date(0) } }]],
  ['property "limit" is Infinity', [MODULE, { limit: Number.POSITIVE_INFINITY }]],
  ['got a class instance', [MODULE, new Map()]],
  ['maxHeapMiB', [MODULE, null, { maxHeapMiB: 15 }]],
  ['verify', [MODULE, null, Object({ verify: 'false' })]],
  ['verifyLargeState', [MODULE, null, Object({ verifyLargeState: 'false' })]],
])('rejects invalid parameters: %s', async (message, parameters) => {
  await expect(withSnapshotWorker(...parameters)).rejects.toMatchObject({
    code: 'ERR_INVALID_ARGUMENT',
    message: expect.stringContaining(message),
  });
});
