import { statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Log } from '../../../index.ts';
import type { BoltFile } from './bolt-file.ts';
import { CorruptSourceError, type GoStore, SourceFile, uint64At } from './source-file.ts';
import { readSegment } from './wal-segment.ts';

const BINARY_CODEC = 1;
const NUMBERS = ['ID', 'BaseIndex', 'MinIndex', 'MaxIndex', 'Codec'] as const;

/** A log segment, covering `MinIndex` to `MaxIndex`. `MaxIndex` is 0 in the last segment. */
type Segment = Record<(typeof NUMBERS)[number], number>;

function isSegment(value: unknown): value is Segment {
  return NUMBERS.every((name) => typeof Reflect.get(Object(value), name) === 'number');
}

function listSegments(bolt: BoltFile): Segment[] {
  const [, state] = [...bolt.items('wal-meta')].find(([key]) => key.toString() === 'm') ?? [];
  if (state === undefined) return [];
  return bolt.file.decode('the list of segments', () => {
    const segments: unknown = JSON.parse(state.toString()).Segments ?? [];
    if (!Array.isArray(segments) || !segments.every(isSegment)) throw new Error('it is malformed');
    const other = segments.find(({ Codec }) => Codec !== BINARY_CODEC);
    if (other === undefined) return segments;
    throw new Error(`expected the default codec of raft-wal, got codec ${other.Codec}`);
  });
}

function openSegment(directory: string, { BaseIndex, ID, MaxIndex }: Segment): SourceFile {
  const name = `${String(BaseIndex).padStart(20, '0')}-${ID.toString(16).padStart(16, '0')}.wal`;
  const path = join(directory, name);
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isFile()) return new SourceFile(path);
  if (found !== undefined) throw new CorruptSourceError(`${path} is not a regular file`);
  // raft-wal lists a new file before it creates it, so a crash looks the same as a lost file.
  const advice = '; if the Go server was killed before it made this file, start and stop it once';
  throw new CorruptSourceError(`${path}: the file is missing${MaxIndex === 0 ? advice : ''}`);
}

function* readEntries(bolt: BoltFile): Generator<Log> {
  for (const segment of listSegments(bolt)) {
    const { BaseIndex, MinIndex, MaxIndex } = segment;
    const file = openSegment(dirname(bolt.file.path), segment);
    try {
      let next = BaseIndex;
      for (const log of readSegment(file, BaseIndex)) {
        if (log.index >= MinIndex) yield log;
        next = log.index + 1;
        if (log.index === MaxIndex) break;
      }
      if (next <= MaxIndex) throw file.corruptionError(`entry ${next} is corrupt or missing`);
    } finally {
      file.close();
    }
  }
}

/** Opens a raft-wal store from its `wal-meta.db`. Returns `null` for any other BoltDB file. */
export function asRaftWAL(bolt: BoltFile): GoStore | null {
  if (!bolt.has('wal-meta')) return null;
  return {
    library: 'raft-wal',
    path: bolt.file.path,
    values: new Map([...bolt.items('stable')].map(([key, value]) => [key.toString(), value])),
    toNumber: (value) => uint64At(value, 0),
    entries: () => readEntries(bolt),
  };
}
