import { expect, it } from 'vitest';
import { turn } from '../../../dev/fixtures/runtime.ts';
import { createSinkStream } from '../../../snapshot/sink-stream.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import { MemorySink, persistInto } from './persist.ts';

it('rejects a snapshot whose sink stream is still open when persist() returns', async () => {
  const persist = (sink: SnapshotSink) => void createSinkStream(sink).write('first half');
  await expect(persistInto(new MemorySink(), { persist, release() {} })).rejects.toMatchObject({
    code: 'ERR_SNAPSHOT',
    message: expect.stringContaining('did not finish'),
  });
});

it.each([
  ['awaits', (sink: SnapshotSink) => sink.write(new Uint8Array(1))],
  ['does not await', (sink: SnapshotSink) => void sink.write(new Uint8Array(1))],
])('aborts without waiting for a write that persist() %s', async (_, persist) => {
  const sink = new MemorySink();
  sink.write = () => new Promise(() => {});
  const stop = new AbortController();
  const persisting = persistInto(sink, { persist, release() {} }, stop.signal);
  await turn();
  stop.abort(new Error('stopped'));
  await expect(Promise.race([persisting, turn()])).rejects.toThrow('stopped');
});
