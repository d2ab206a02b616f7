import { expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { VirtualTime } from '../../../dev/fixtures/runtime.ts';
import { SYNC_STEP_BYTES } from '../../../internal/files/bulk-file.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import { ChunkPump } from './chunk-pump.ts';

it('does not time out while a slow sink makes progress through one huge chunk', async () => {
  const time = new VirtualTime();
  const sizeBytes = 2.5 * SYNC_STEP_BYTES;
  async function* chunks() {
    yield new Uint8Array(sizeBytes);
  }
  let writtenBytes = 0;
  async function write({ length }: Uint8Array): Promise<number> {
    const durationMs = (8000 * length) / SYNC_STEP_BYTES;
    await new Promise<void>((resolve) => time.clock.setTimer(durationMs, resolve));
    writtenBytes += length;
    return length;
  }
  const pump = new ChunkPump(newContext({ clock: time.clock }));
  await time.result(pump.copy(new ReleasableReader(chunks()), { write }, sizeBytes));
  expect(writtenBytes).toBe(sizeBytes);
});
