import { readdir } from 'node:fs/promises';
import { bytesEqual } from '../../internal/bytes.ts';
import { parseRecord, RECOVERY, type StableRecord } from '../../raft/ports/stable.ts';
import { decodeValue } from '../../store/entry-codec.ts';
import { PageReader } from '../../store/lmdb/page-reader.ts';
import { throwUnlessDamage } from '../stored/findings.ts';
import type { Places } from '../stored/places.ts';

/** What waits in a directory for the next start, and what an operator does about it. */
export interface Pending {
  readonly what: string;
  readonly advice: readonly string[];
}

/** No server starts on such a directory. */
export const UNFINISHED_RESTORE: Pending = {
  what: 'A restore into this directory did not finish.',
  advice: ['run it again: npx quorate restore FILE DIR'],
};

const RESTORE: Pending = {
  what: 'A restored backup waits in this directory: the next start makes a new cluster of it.',
  advice: [
    'if the old cluster is gone, start this replica, and the others empty',
    'if the old cluster works, give the backup up, and this replica joins: npx quorate reset DIR',
  ],
};

const RECOVER: Pending = {
  what: 'At its next start, this server becomes the only member of a new cluster.',
  advice: ['start it, or take that back: npx quorate recover DIR --cancel'],
};

/** Reads a record without opening the store, which a server may use. Damage counts as no record. */
export async function readStoredRecord<T>(
  { store, secondStore }: Places,
  wanted: StableRecord<T>,
): Promise<T> {
  for (const path of [store, secondStore].filter((one) => one !== null)) {
    let file: PageReader | null = null;
    try {
      file = await PageReader.open(path);
      for await (const { key, record } of file.database('stable', () => {})) {
        if (!bytesEqual(key, wanted.key)) continue;
        return parseRecord(wanted, decodeValue(key, record, wanted.name));
      }
    } catch (error) {
      throwUnlessDamage(error);
    } finally {
      await file?.close();
    }
  }
  return wanted.initial;
}

/** The restore or recovery that waits in a directory; `null` if there is none. */
export async function readPending(places: Places): Promise<Pending | null> {
  const request = await readStoredRecord(places, RECOVERY);
  if (request === null) return null;
  if (request.isRestore !== true) {
    return request.hasBegun ? { ...RECOVER, advice: ['start it'] } : RECOVER;
  }
  const names = places.snapshots === null ? [] : await readdir(places.snapshots);
  return names.some((name) => /^[\d-]+$/.test(name)) ? RESTORE : UNFINISHED_RESTORE;
}
