import { readdir, readFile, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readLog } from '../../../addons/admin/stored/read-log.ts';
import { readSnapshots } from '../../../addons/admin/stored/read-snapshots.ts';
import { utf8ToString } from '../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../internal/random.ts';
import { decodeUint64 } from '../../../store/entry-codec.ts';
import { describeBlock } from '../../../store/lmdb/log-block.ts';
import { PageReader } from '../../../store/lmdb/page-reader.ts';
import { storedBlocks } from '../../../store/lmdb/stored-blocks.ts';
import { StoreReader } from '../../../store/store-reader.ts';
import { checksumSeed, readSegment } from '../../../store/wal/segment-frame.ts';
import { runProgram } from '../cluster/program.ts';

/** A record, block or file to corrupt in a stopped node's data directory. */
export interface CorruptionTarget {
  /** The name that corruption reports use for the target. */
  readonly name: string;
  readonly file: string;
  /** The target's on-disk bytes, or `null` for the whole file. */
  readonly bytes: Uint8Array | null;
  /** Whether the node needs the target in order to run. */
  readonly isNeeded: boolean;
  /** The index of the target's last entry, if it is a log record or block. */
  readonly lastIndex?: number;
}

const DATABASE = 'raft/data.mdb';

function throwAlreadyCorrupt(error: unknown): never {
  throw new Error(`data was already corrupt before fault injection: ${String(error)}`);
}

async function newestSnapshot(directory: string): Promise<number> {
  const names = await readdir(directory);
  if (!names.includes('snapshots')) return 0;
  const { good } = await readSnapshots(join(directory, 'snapshots'));
  return good[0]?.index ?? 0;
}

/**
 * Returns the first index in a log segment's last write. Corruption in that write looks like a torn
 * write, so the node discards those entries at startup and gets them from the leader.
 */
async function firstOfLastWrite(file: string): Promise<number> {
  const { frames } = readSegment(file, await readFile(file), checksumSeed(basename(file)));
  return frames.at(-1)?.[0] ?? Number.POSITIVE_INFINITY;
}

/**
 * Returns the stable store's records and every live log record or block up to `lastIndex` that is
 * known to be acknowledged. Ignores copies in stale pages.
 */
export async function recordTargets(
  directory: string,
  lastIndex = Infinity,
): Promise<CorruptionTarget[]> {
  const covered = await newestSnapshot(directory);
  const path = join(directory, DATABASE);
  const file = await PageReader.open(path);
  const targets: CorruptionTarget[] = [];
  const addEntries = (where: string, first: number, last: number, record: Uint8Array): void => {
    if (last > lastIndex) return;
    const name = describeBlock({ first, last });
    const bytes = record.slice();
    targets.push({ name, file: where, bytes, isNeeded: last > covered, lastIndex: last });
  };
  let newest = path;
  const store = await StoreReader.open(path, ({ error }) => throwAlreadyCorrupt(error));
  try {
    const firstIndexes = new Map<number, number>();
    for await (const { first, last } of storedBlocks(file, throwAlreadyCorrupt)) {
      firstIndexes.set(last, first);
    }
    for await (const { key, record } of file.database('logs', throwAlreadyCorrupt)) {
      const last = decodeUint64(key, 'a key of the log');
      addEntries(path, firstIndexes.get(last) ?? last, last, record);
    }
    for await (const entry of store?.segmentEntries() ?? []) {
      newest = entry.path;
      addEntries(entry.path, entry.index, entry.index, entry.record);
    }
    for await (const { key, record } of file.database('stable', throwAlreadyCorrupt)) {
      const name = `"${utf8ToString(key)}"`;
      targets.push({ name, file: path, bytes: record.slice(), isNeeded: true });
    }
  } finally {
    await file.close();
    await store?.close();
  }
  const firstUnconfirmed =
    newest === path ? Number.POSITIVE_INFINITY : await firstOfLastWrite(newest);
  return targets.filter((target) => (target.lastIndex ?? 0) < firstUnconfirmed);
}

/** Returns all snapshots. One is needed if no other snapshot connects to the start of the log. */
export async function snapshotTargets(directory: string): Promise<CorruptionTarget[]> {
  const { good } = await readSnapshots(join(directory, 'snapshots'));
  const log = await readLog(join(directory, DATABASE), ({ what }) => throwAlreadyCorrupt(what));
  const first = log?.runs[0]?.first ?? Number.POSITIVE_INFINITY;
  return good.map(({ id }) => {
    const left = Math.max(0, ...good.filter((other) => other.id !== id).map(({ index }) => index));
    const state = join(directory, 'snapshots', id, 'state.bin');
    return { name: id, file: state, bytes: null, isNeeded: first > left + 1 };
  });
}

/** Flips one bit in every copy of the target in its file. */
export async function flipBit({ file, bytes }: CorruptionTarget, random: Random): Promise<void> {
  const content = await readFile(file);
  const length = bytes?.length ?? content.length;
  const at = randomInteger(random, 0, length - 1);
  const mask = 1 << randomInteger(random, 0, 7);
  const starts: number[] = bytes === null ? [0] : [];
  if (bytes !== null) {
    for (let from = content.indexOf(bytes); from >= 0; from = content.indexOf(bytes, from + 1)) {
      starts.push(from);
    }
  }
  if (starts.length === 0) throw new Error(`record not found in ${file}`);
  for (const start of starts) content[start + at] = (content[start + at] ?? 0) ^ mask;
  await writeFile(file, content);
}

/** Runs `quorate verify DIR`, as described in docs/operations/disaster-recovery.md#corrupt-data. */
export async function runVerify(directory: string): Promise<{ code: number | null; out: string }> {
  const { code, out, err } = await runProgram('dist/bundle/addons/cli/main.js', [
    'verify',
    directory,
  ]);
  return { code, out: out + err };
}
