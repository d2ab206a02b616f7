import { expect, it } from 'vitest';
import { startSoleVoter } from '../dev/fixtures/snapshot/sole-voter.ts';
import type { FSM } from '../index.ts';
import { utf8 } from '../internal/bytes.ts';
import { withSnapshotWorker } from './with-snapshot-worker.ts';

const MODULE = `data:text/javascript,${encodeURIComponent(`
  import { buffer } from 'node:stream/consumers';
  import { deserialize, serialize } from 'node:v8';
  import { isMainThread } from 'node:worker_threads';
  import { gzipSync } from 'node:zlib';
  const product = (price, notes) => ({ price, notes });
  // From now on, only the main thread stores the price of a product as a double.
  export const sample = product(isMainThread ? 0.5 : 1, '');
  export default (style) => ({
    products: [],
    apply({ data }) { this.products.push(product(1, 'x'.repeat(Number(Buffer.from(data))))); },
    snapshot() {
      const bytes = serialize(this.products);
      return { persist: (sink) => sink.write(style === 'gzip' ? gzipSync(bytes) : bytes), release() {} };
    },
    async restore(reader) {
      this.products = deserialize(await buffer(reader));
      if (style === 'lossy') for (const one of this.products) one.notes = '';
    },
  });`)}`;

/** Takes two snapshots, and returns the reason why the second did not use the worker thread. */
async function workerFailure(style: string, notesBytes: number) {
  const { raft } = await startSoleVoter(await withSnapshotWorker<FSM>(MODULE, style));
  for (let round = 0; round < 2; round += 1) {
    await raft.apply(utf8(String(notesBytes)));
    await raft.snapshot();
  }
  return raft.status().snapshotWorkerFailure;
}

it.each([10, 5_000_000])('keeps the worker of a v8.serialize FSM with %i bytes', async (bytes) => {
  expect(await workerFailure('plain', bytes)).toBeNull();
});

it('still detects that the restore of such an FSM loses data', async () => {
  expect((await workerFailure('lossy', 10))?.summary).toContain('differs');
});

it('names v8.serialize as a cause if its output is compressed', async () => {
  expect((await workerFailure('gzip', 10))?.detail).toContain('v8.serialize');
});
