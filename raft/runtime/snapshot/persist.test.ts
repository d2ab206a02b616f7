import { expect, it } from 'vitest';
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
