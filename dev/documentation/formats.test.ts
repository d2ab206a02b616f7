import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../internal/bytes.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { LogType } from '../../raft/ports/log.ts';
import { encodeLog, encodeUint64, encodeValue } from '../../store/entry-codec.ts';
import { encodeHello, encodeMessage, Kind } from '../../transport/message/message.ts';

const page = readFileSync(new URL('../../docs/maintainers/formats.md', import.meta.url), 'utf8');

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex');
const withoutSpaces = (text: string) => text.replace(/\s/g, '');

describe('docs/maintainers/formats.md', () => {
  it('shows the bytes of a log entry and a stable store value', () => {
    const examples = [...page.matchAll(/^ {4}key +(.*)\n {4}record +(.*(?:\n {12}.*)*)/gm)];
    const entry = encodeLog({
      index: 7,
      term: 3,
      type: LogType.LogCommand,
      data: utf8('set x=1'),
      extensions: null,
      appendedAt: new Timestamp(1_700_000_000, 123_456_789, 3600),
    });
    const value = encodeValue(utf8('CurrentTerm'), encodeUint64(3));
    expect(examples.map((match) => match.slice(1).map(withoutSpaces))).toEqual(
      [entry, value].map(({ key, record }) => [hex(key), hex(record)]),
    );
  });

  it('shows the bytes of a hello message', () => {
    const example = page.split('accepts messages of 65,536 bytes.').at(-1) ?? '';
    const header = { kind: Kind.Hello, from: 1, to: 0, sequence: 0, stream: 0 };
    const message = encodeMessage(header, encodeHello({ address: 'a', maxPayloadBytes: 65_536 }));
    expect(withoutSpaces(example)).toBe(hex(new Uint8Array(message)));
  });
});
