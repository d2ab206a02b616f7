import { describe, expect, it } from 'vitest';
import { startSoleVoter } from '../dev/fixtures/snapshot/sole-voter.ts';
import type { FSM } from '../index.ts';
import { withSnapshotWorker } from './with-snapshot-worker.ts';
import { newWorkerFSM } from './worker-fsm.ts';

/** Several chunks, of the store and of the channel to the thread. */
const SIZE_BYTES = 600_000;

const MODULE = `data:text/javascript,${encodeURIComponent(`
  import { Readable } from 'node:stream';
  const later = () => new Promise((resume) => setTimeout(resume, 20));
  export default (style) => ({
    size: 0,
    apply() { this.size = ${SIZE_BYTES}; },
    read() { return this.size; },
    snapshot() {
      const bytes = new Uint8Array(this.size);
      return {
        async persist(sink) {
          if (style === 'late write') return void later().then(() => sink.write(bytes)).catch(() => {});
          try {
            await sink.write(bytes);
            if (style === 'finally') throw new Error('cannot encode');
          } finally {
            await sink.close();
          }
        },
        release() {},
      };
    },
    async checkRestore(reader) {
      await new Promise((resume) => Readable.from(reader).once('data', resume));
    },
    async restore(reader) {
      const readRest = async () => { for await (const { length } of reader) this.size += length; };
      if (style === 'not awaited') return void readRest().catch(() => {});
      this.readLate = () => void readRest();
      if (style === 'late read') return;
      for await (const { length } of style === 'header' ? Readable.from(reader) : reader) {
        this.size = length;
        break;
      }
      if (style !== 'header') await readRest();
    },
  });`)}`;

describe.each<[string, (style: string) => Promise<FSM>]>([
  ['newWorkerFSM', (style) => newWorkerFSM(MODULE, style)],
  ['withSnapshotWorker', (style) => withSnapshotWorker(MODULE, style)],
])('%s', (_, create) => {
  it.each([
    ['finally', 'cannot encode'],
    ['late write', 'must await all its writes'],
  ])('stores no snapshot from a faulty persist(): %s', async (style, message) => {
    const { raft, snaps } = await startSoleVoter(await create(style));
    await raft.apply(Uint8Array.of(1));
    await expect(raft.snapshot()).rejects.toThrow(message);
    expect(await snaps.list()).toEqual([]);
  });
});

describe('a restarted worker FSM', () => {
  async function restart(style: string) {
    const { raft, store, snaps } = await startSoleVoter(await newWorkerFSM(MODULE, 'plain'));
    await raft.apply(Uint8Array.of(1));
    await raft.snapshot();
    await raft.shutdown();
    const fsm = await newWorkerFSM(MODULE, style);
    const started = await startSoleVoter(fsm, { store, snaps }).catch(async (error: unknown) => {
      await fsm.close();
      throw error;
    });
    return { fsm, raft: started.raft };
  }

  it('reads on in a second loop', async () => {
    expect(await (await restart('two loops')).fsm.call('read')).toBe(SIZE_BYTES);
  });

  it('may abandon a stream in checkRestore()', async () => {
    const { fsm, raft } = await restart('two loops');
    await raft.apply(Uint8Array.of(1));
    const backup = raft.snapshot();
    await backup;
    const { meta, reader } = await backup.open();
    await raft.restore(meta, reader);
    expect(await fsm.call('read')).toBe(SIZE_BYTES);
  });

  it('may destroy a stream that is reading ahead', async () => {
    const { fsm, raft } = await restart('header');
    expect(await fsm.call('read')).toBeLessThan(SIZE_BYTES);
    expect(raft.fatal).toBeNull();
  });

  it('stops its node with a read after restore() has returned', async () => {
    const { fsm, raft } = await restart('late read');
    await fsm.call('readLate').catch(() => {});
    expect((await raft.stopped)?.message).toContain('still reading');
  });

  it('does not start if restore() returns while it is reading', async () => {
    await expect(restart('not awaited')).rejects.toMatchObject({
      cause: { message: expect.stringContaining('still reading') },
    });
  });
});
