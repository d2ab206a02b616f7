import { afterEach, describe, expect, it, vi } from 'vitest';
import { SimulatedDatabase } from '../../../dev/sim/durable/simulated-database.ts';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { bytesEqual } from '../../../internal/bytes.ts';
import { backupState } from '../backup/backup-state.ts';
import { needsReset } from '../reset/needs-reset.ts';
import * as entries from './entry.ts';
import * as snapshots from './snapshot-format.ts';

/** The entry `[5, 'c']`, as recorded from a prerelease build. */
const ENTRY = Uint8Array.of(0xc1, 1, 0x92, 5, 0xa1, 0x63);
const replacing = [['c', 'removed']];
const { decodeEntry } = entries;
const { captureSnapshot, SnapshotCopy, SnapshotReader } = snapshots;

afterEach(() => void vi.restoreAllMocks());

describe.each(['in memory', 'durable'])('a prerelease voter replacement (%s)', (kind) => {
  /** Starts a replica that stands in for a prerelease build until `upgrade`, and logs the entry. */
  async function start() {
    vi.spyOn(entries, 'decodeEntry').mockImplementation((data) =>
      bytesEqual(data, ENTRY) ? { kind: 'opened' } : decodeEntry(data),
    );
    const database = new SimulatedDatabase();
    const machine = () => (kind === 'durable' ? database.machine() : new Register());
    const config = { snapshotThreshold: 1000, trailingLogs: 1000 };
    const replicas = new SimulatedReplicas({ seed: 1, ids: ['a'], machine, config });
    const a = replicas.get('a');
    replicas.start();
    await replicas.allReady();
    await replicas.call(a, async (node) => await node.raft?.apply(ENTRY));
    const write = () => replicas.call(a, (node) => node.apply('', 'write', 10_000));
    await write();
    const snapshot = () => replicas.call(a, async (node) => await node.raft?.snapshot());
    const upgrade = async () => {
      replicas.crash(a);
      vi.restoreAllMocks();
      replicas.start();
      await replicas.until('a start', () => a.isReady || a.failure !== null);
      return a.failure;
    };
    return { write, snapshot, upgrade };
  }

  function expectRefusal(error: Error | null, source: string): void {
    const message = expect.stringMatching(`^the ${source} records .* take a backup`);
    expect(error).toMatchObject({ code: 'ERR_UPGRADE_REQUIRED', message });
    expect(needsReset(error)).toBe(false);
  }

  it('stops the replica if it is in the log', async () => {
    const { upgrade } = await start();
    expectRefusal(await upgrade(), 'log');
  });

  it('is harmless once it has finished and a snapshot covers its entry', async () => {
    const { snapshot, upgrade } = await start();
    await snapshot();
    expect(await upgrade()).toBeNull();
  });

  it('stops the replica if it is in the newest snapshot, instead of using an older one', async () => {
    const { write, snapshot, upgrade } = await start();
    await snapshot();
    await write();
    vi.spyOn(snapshots, 'captureSnapshot').mockImplementation((header, ...rest) =>
      captureSnapshot({ ...header, replacing }, ...rest),
    );
    await snapshot();
    expectRefusal(await upgrade(), 'snapshot');
  });
});

it('drops an unfinished voter replacement from a backup', async () => {
  async function* snapshot() {
    const copy = new SnapshotCopy();
    await copy.add([{ sessions: [], voters: ['c'], replacing, time: {}, machines: [] }]);
    yield* copy.chunks;
  }
  const header = await new SnapshotReader(backupState(snapshot())).header();
  expect(header).toMatchObject({ voters: [], replacing: [] });
});
