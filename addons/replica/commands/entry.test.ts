import { expect, it } from 'vitest';
import { decodeEntry, encodeEntry, type SessionCommand } from './entry.ts';

it.each([-1e300, Number.NaN])(
  'rejects a tick of %s ms, because any peer can propose ticks',
  (elapsedMs) => {
    const bytes = encodeEntry({ kind: 'tick', tick: 1, elapsedMs });
    expect(() => decodeEntry(bytes)).toThrow('malformed replica log entry');
  },
);

it('rejects an entry of an unknown kind', () => {
  const bytes = encodeEntry({ kind: 'opened' }).with(-1, 5);
  expect(() => decodeEntry(bytes)).toThrow('malformed replica log entry');
});

const command: SessionCommand = {
  kind: 'command',
  server: 'a',
  session: 'one',
  number: 2 ** 40,
  machine: '',
  version: 1,
  data: Uint8Array.of(1, 2),
  token: null,
};

it.each<Partial<SessionCommand>>([
  { server: 'b' },
  { session: 'two' },
  { machine: 'x' },
  { version: 2 },
  { token: Number.MAX_SAFE_INTEGER },
  { data: new Uint8Array(2000).fill(7) },
])('round-trips a command that differs from the previous one: %#', (difference) => {
  const commands = [command, { ...command, ...difference }, command];
  expect(commands.map(encodeEntry).map(decodeEntry)).toEqual(commands);
});

it('rejects a truncated command header without reading past its end', () => {
  const bytes = encodeEntry(command);
  for (let end = 3; end < bytes.length - command.data.length; end += 1) {
    expect(() => decodeEntry(bytes.subarray(0, end))).toThrow('malformed replica log entry');
  }
});

it.each([-1, 1.5])('rejects a command with version %s', (version) => {
  const bytes = encodeEntry({ ...command, version });
  expect(() => decodeEntry(bytes)).toThrow('malformed replica log entry');
});
