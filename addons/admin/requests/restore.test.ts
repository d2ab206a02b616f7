import { expect, it, onTestFinished } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { diskSnapshots } from '../../../dev/fixtures/recovery.ts';
import { SizedFSM } from '../../../dev/fixtures/small-disk.ts';
import { crc32 } from '../../../internal/checksum/crc32.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { EMPTY_STATUS } from '../empty-status.ts';
import { encodeBody } from './bodies.ts';
import type { AdminTarget, Caller } from './request.ts';
import { OPEN_UPLOAD, RESTORE, restoreHandlers, WRITE_UPLOAD } from './restore.ts';
import { StreamSlot } from './stream-slot.ts';

const NEVER = new Promise<void>(() => {});

async function start() {
  const cluster = await startWithLeader(3, () => ({ fsm: new SizedFSM() }));
  const { time, leader, raft } = cluster;
  const target = {
    snapshots: await diskSnapshots(),
    transport: leader.transport,
    logger: silentLogger,
    raft: () => raft,
    status: () => EMPTY_STATUS,
  };
  const slot = new StreamSlot(time.clock);
  onTestFinished(() => slot.close());
  const handlers = restoreHandlers(target as unknown as AdminTarget, slot);
  const call = async (request: { kind: number }, body: object, disconnected = NEVER) =>
    handlers
      .find(({ kind }) => kind === request.kind)
      ?.handle(encodeBody(body), { name: 'cli', disconnected } as Caller);
  const open = (stream: string, disconnected = NEVER) =>
    call(OPEN_UPLOAD, { stream, clusterID: '' }, disconnected);
  return { ...cluster, call, open };
}

it('accepts the next upload once the caller of the last has disconnected', async () => {
  const { time, open } = await start();
  const first = Promise.withResolvers<void>();
  await open('first', first.promise);
  await expect(open('second')).rejects.toMatchObject({ code: 'ERR_BACKUP_STREAM' });
  first.resolve();
  await time.pass(1);
  await open('second');
});

it('accepts the next upload while a restore cannot commit', async () => {
  const { time, others, call, open } = await start();
  for (const { fsm } of others) Object.assign(fsm, { checkRestore: () => JSON.parse('') });
  const bytes = new Uint8Array(4);
  const uploaded = { stream: 'first', version: 1, index: 1, size: 4, crc: crc32(bytes, 0, 4, 0) };
  await open('first');
  await call(WRITE_UPLOAD, { stream: 'first', bytes });
  let hasEnded = false;
  void Promise.allSettled([call(RESTORE, uploaded)]).then(() => {
    hasEnded = true;
  });
  await time.pass(1000);
  expect(hasEnded).toBe(false);
  await open('second');
});
