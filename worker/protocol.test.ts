import { expect, it } from 'vitest';
import { Timestamp, ZERO_TIME } from '../internal/time/timestamp.ts';
import { copyLog, type Log, LogType } from '../raft/ports/log.ts';
import { packEntries, unpackEntries } from './protocol.ts';

it('preserves every FSM-visible entry field when packing and unpacking', () => {
  const logs: Log[] = [
    {
      index: 2 ** 52,
      term: 2 ** 40,
      type: LogType.LogCommand,
      data: Buffer.from('a view of a command').subarray(2),
      extensions: Uint8Array.of(1, 2),
      appendedAt: new Timestamp(1_800_000_000, 123_456_789, 3600),
    },
    {
      index: 2 ** 52 + 1,
      term: 2 ** 40,
      type: LogType.LogBarrier,
      data: null,
      extensions: null,
      appendedAt: ZERO_TIME,
    },
  ];
  const unpacked = unpackEntries(packEntries(logs));
  expect(unpacked.map(copyLog)).toEqual(logs.map(copyLog));
  expect(unpacked[0]?.appendedAt.nanoseconds).toBe(123_456_789);
});
