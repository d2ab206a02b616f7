import { expect, it, onTestFinished, vi } from 'vitest';
import { diskSnapshots } from '../../../dev/fixtures/recovery.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { newInmemTransport } from '../../../transport/index.ts';
import { EMPTY_STATUS } from '../empty-status.ts';
import { encodeBody } from './bodies.ts';
import type { AdminTarget, Caller } from './request.ts';
import { OPEN_UPLOAD, restoreHandlers } from './restore.ts';
import { StreamSlot } from './stream-slot.ts';

it('accepts the next upload once the caller of the last has disconnected', async () => {
  const [, transport] = newInmemTransport('a');
  const target = { snapshots: await diskSnapshots(), transport, status: () => EMPTY_STATUS };
  const slot = new StreamSlot(systemClock);
  onTestFinished(() => slot.close());
  const handlers = restoreHandlers(target as unknown as AdminTarget, slot);
  const open = (stream: string, disconnected: Promise<void>) =>
    handlers
      .find(({ kind }) => kind === OPEN_UPLOAD.kind)
      ?.handle(encodeBody({ stream, clusterID: '' }), { name: stream, disconnected } as Caller);
  const first = Promise.withResolvers<void>();
  const never = new Promise<void>(() => {});
  await open('first', first.promise);
  await expect(open('second', never)).rejects.toMatchObject({ code: 'ERR_BACKUP_STREAM' });
  first.resolve();
  await vi.waitFor(() => open('second', never));
});
