import { createReadStream } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { bytesEqual } from '../../internal/bytes.ts';
import type { Log } from '../../raft/ports/log.ts';
import type { SnapshotMeta } from '../../raft/ports/snapshot.ts';
import { parseRecord } from '../../raft/ports/stable.ts';
import { newestFirst } from '../../snapshot/snapshot-name.ts';
import { decodeRecord, decodeUint64, decodeValue } from '../../store/entry-codec.ts';
import { PageReader } from '../../store/lmdb/page-reader.ts';
import { throwUnlessDamage } from '../stored/findings.ts';
import { entriesOnDisk, readLog } from '../stored/read-log.ts';
import { readMeta, readSnapshots } from '../stored/read-snapshots.ts';
import type { StoredData } from './stored-data.ts';

/** Damage is passed over. Any other error, such as a missing permission, ends the reset. */
function skip(error: unknown): null {
  throwUnlessDamage(error);
  return null;
}

function unlessDamaged<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    return skip(error);
  }
}

async function* opened(stores: readonly string[]): AsyncGenerator<PageReader, void> {
  for (const path of stores) {
    const file = await PageReader.open(path).catch(skip);
    if (file === null) continue;
    try {
      yield file;
    } finally {
      await file.close();
    }
  }
}

async function* entriesIn(stores: readonly string[]): AsyncGenerator<Log, void> {
  for await (const file of opened(stores)) {
    for await (const { key, record, seed } of entriesOnDisk(file, (_, error) => skip(error))) {
      const entry = unlessDamaged(() => decodeRecord(decodeUint64(key, 'a key'), record, seed));
      if (entry !== null) yield entry;
    }
  }
}

/**
 * The data in files, read without opening a store: a damaged one does not open.
 *
 * @param stores the data files of the stores
 * @param snapshots the directory of the snapshots, or `null`
 */
export async function dataOfDirectory(
  stores: readonly string[],
  snapshots: string | null,
): Promise<StoredData> {
  const { good, bad } = snapshots === null ? { good: [], bad: [] } : await readSnapshots(snapshots);
  const metas: SnapshotMeta[] = [...good];
  for (const directory of bad.map(({ path }) => dirname(path))) {
    const stored = await readMeta(join(directory, 'meta.json'), basename(directory)).catch(skip);
    if (stored !== null) metas.push(stored.meta);
  }
  return {
    snapshot: metas.sort(newestFirst)[0] ?? null,
    open: ({ id }) => createReadStream(join(snapshots ?? '', id, 'state.bin')),
    async record(wanted) {
      for await (const file of opened(stores)) {
        for await (const { key, record } of file.database('stable', skip)) {
          if (!bytesEqual(key, wanted.key)) continue;
          const read = () => parseRecord(wanted, decodeValue(key, record, wanted.name));
          return unlessDamaged(read) ?? wanted.initial;
        }
      }
      return wanted.initial;
    },
    entries: () => entriesIn(stores),
    async isIntact() {
      let findings = bad.length;
      for (const path of stores) await readLog(path, () => (findings += 1));
      return findings === 0 && (stores.length > 0 || metas.length === 0);
    },
  };
}
