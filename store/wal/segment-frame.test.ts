import { describe, expect, it } from 'vitest';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { type Log, LogType } from '../../raft/ports/log.ts';
import { entryBytes } from '../entry-codec.ts';
import {
  checksumSeed,
  FRAME_HEADER_BYTES,
  frameBytes,
  readSegment,
  writeFrame,
} from './segment-frame.ts';

const NAME = 'segment-1-a';

function entriesFrom(first: number, dataBytes = 1): Log[] {
  return [0, 1, 2].map((at) => ({
    index: first + at,
    term: 1,
    type: LogType.LogCommand,
    data: new Uint8Array(dataBytes).fill(at),
    extensions: null,
    appendedAt: ZERO_TIME,
  }));
}

/** Builds a segment of three-entry frames, starting at index `first`. */
function segment(first: number, dataBytes = 1): Uint8Array {
  const frames = [0, 3, 6].map((before) => entriesFrom(first + before, dataBytes));
  const bytes = new Uint8Array(frames.reduce((sum, logs) => sum + frameBytes(logs), 0));
  let start = 0;
  for (const logs of frames) {
    const end = start + frameBytes(logs);
    writeFrame(logs, 0, bytes.subarray(start, end), start, checksumSeed(NAME));
    start = end;
  }
  return bytes;
}

describe('readSegment', () => {
  it.each([1, 50])('reports the index of a corrupt entry when the log starts at %i', (first) => {
    const [entry] = entriesFrom(first);
    if (entry === undefined) throw new Error('no entry');
    for (let position = 0; position < 6; position += 1) {
      const bytes = segment(first);
      const frame = position < 3 ? 0 : frameBytes(entriesFrom(first));
      const end = frame + FRAME_HEADER_BYTES + ((position % 3) + 1) * entryBytes(entry);
      bytes[end - 1] = 99;
      expect(() => readSegment(NAME, bytes, checksumSeed(NAME))).toThrow(
        `${NAME} is corrupt on disk: log ${first + position} at byte ${frame} is unreadable`,
      );
    }
  });

  it('does not mistake a corrupt multi-sector frame for a torn write', () => {
    const bytes = segment(1, 5000);
    bytes[FRAME_HEADER_BYTES + 1000] = 99;
    expect(() => readSegment(NAME, bytes, checksumSeed(NAME))).toThrow(/more entries follow/);
  });
});

it('rejects a frame of 4 GiB or more', () => {
  const data = new Uint8Array(2 ** 30);
  const logs = [...entriesFrom(1), ...entriesFrom(4)].map((log) => ({ ...log, data }));
  expect(frameBytes(logs.slice(0, 3))).toBeGreaterThan(3 * 2 ** 30);
  expect(() => frameBytes(logs.slice(0, 4))).toThrow(/must be smaller than 4294967296 bytes/);
});
