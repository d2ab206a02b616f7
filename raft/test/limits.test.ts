import { describe, expect, it } from 'vitest';
import { LIMIT_CASES } from '../../dev/fixtures/limits.ts';
import { MAX_RAW_BYTES, Scanner } from '../../internal/msgpack/scan.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { encodeParts } from '../../transport/network/wire.ts';
import { MAX_ENTRIES } from '../../transport/network/wire-entries.ts';
import { defaultConfig, validateConfig } from '../config.ts';
import { LogType } from '../ports/log.ts';
import { AppendEntriesRequest } from '../ports/messages.ts';

describe('command and argument limits', () => {
  it.each(Object.entries(LIMIT_CASES))('are enforced for %s', (_name, tries) => {
    for (const [fits, exceeds] of tries) {
      expect(fits).not.toThrow();
      expect(exceeds).toThrow(
        /expected at most|more than \d+|must be|expected a command of at most/,
      );
    }
  });
});

/** Returns whether the receiver's scanner accepts an AppendEntries with `count` entries. */
function isAccepted(data: Uint8Array, count: number): boolean {
  const entry = {
    term: 1,
    type: LogType.LogCommand,
    data,
    extensions: data,
    appendedAt: ZERO_TIME,
  };
  const entries = Array.from({ length: count }, (_, i) => ({ ...entry, index: i + 1 }));
  const scanner = new Scanner();
  scanner.expect(1);
  const [head, ...rest] = encodeParts(new AppendEntriesRequest({ term: 1, entries }), 'binary');
  let bytes = head?.subarray(1) ?? new Uint8Array();
  let isComplete = scanner.scan(bytes, 0, bytes.length);
  for (const part of rest) {
    const more = new Uint8Array(bytes.length + part.length);
    more.set(bytes);
    more.set(part, bytes.length);
    bytes = more;
    isComplete = scanner.scan(bytes, 0, bytes.length);
  }
  return isComplete;
}

describe('the receiver’s message limits', () => {
  it('allow the largest command and batch that a leader may send', () => {
    const config = { ...defaultConfig(), localID: 'a', maxCommandSize: MAX_RAW_BYTES };
    expect(() => validateConfig(config)).not.toThrow();
    expect(isAccepted(new Uint8Array(2 ** 20), 2)).toBe(true);
    expect(isAccepted(new Uint8Array(1), 1024)).toBe(true);
    expect(MAX_ENTRIES).toBeGreaterThanOrEqual(1024);
  });
});
