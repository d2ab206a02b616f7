import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { MAX_RAW_BYTES, Scanner } from '../../internal/msgpack/scan.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { MockFSM } from '../../testing/kit/mock-fsm.ts';
import { encodeParts } from '../../transport/network/wire.ts';
import { MAX_ENTRIES } from '../../transport/network/wire-structs.ts';
import { typedFSM } from '../../typed.ts';
import { assertServerName, copyConfiguration, parseRestoreMeta } from '../arguments.ts';
import { type Config, defaultConfig, validateConfig } from '../config.ts';
import { Configuration, ConfigurationChangeCommand, nextConfiguration } from '../configuration.ts';
import { LogType } from '../ports/log.ts';
import { AppendEntriesRequest } from '../ports/messages.ts';
import { commandError } from '../validate-command.ts';

const fsm = typedFSM<unknown, void, void>({ apply() {}, snapshot: () => [], restore() {} });
const nested = (depth: number): unknown => JSON.parse('['.repeat(depth) + ']'.repeat(depth));
const command = (bytes: number) => ({
  data: new Uint8Array(bytes - 1),
  extensions: new Uint8Array(1),
});
const config = (changes: Partial<Config>) =>
  validateConfig({ ...defaultConfig(), localID: 'a', ...changes });
const servers = (count: number) =>
  Array.from({ length: count }, (_, i) => ({ id: `${i}`, address: `${i}:1` }));
const values = (count: number) => fsm.encode(new Array(count).fill(0));

function add(count: number): void {
  const change = { command: ConfigurationChangeCommand.AddNonvoter, prevIndex: 0 };
  const next = { ...change, serverID: 'new', serverAddress: 'new:1' };
  nextConfiguration(new Configuration(servers(count - 1)), 1, next);
}

/** For each row in docs/reference/limits.md, pairs of calls at the limit and just above it. */
const rows: Readonly<Record<string, readonly (readonly [() => unknown, () => unknown])[]>> = {
  'Command size, including extensions': [
    [() => assertValidCommand(command(2 ** 23)), () => assertValidCommand(command(2 ** 23 + 1))],
    [() => config({ maxCommandSize: 2 ** 27 }), () => config({ maxCommandSize: 2 ** 27 + 1 })],
  ],
  'Nesting depth of a typed command': [
    [
      () => fsm.checkCommand(fsm.encode(nested(1000))),
      () => fsm.checkCommand(fsm.encode(nested(1001))),
    ],
  ],
  'Elements in a typed command': [
    [() => fsm.checkCommand(values(1e6)), () => fsm.checkCommand(values(1e6 + 1))],
  ],
  'Object key length in a typed command': [
    [() => fsm.encode({ ['k'.repeat(16_000)]: 1 }), () => fsm.encode({ ['k'.repeat(16_001)]: 1 })],
  ],
  'Server ID': [
    [() => config({ localID: 'i'.repeat(512) }), () => config({ localID: 'i'.repeat(513) })],
    [() => assertServerName('id', 'ä'.repeat(256)), () => assertServerName('id', 'ä'.repeat(257))],
  ],
  'Server address': [
    [
      () => assertServerName('address', 'a'.repeat(512)),
      () => assertServerName('address', 'a'.repeat(513)),
    ],
  ],
  'Servers in a configuration': [
    [
      () => copyConfiguration({ servers: servers(1000) }),
      () => copyConfiguration({ servers: servers(1001) }),
    ],
    [() => add(1000), () => add(1001)],
  ],
  'Index of a restored snapshot': [
    [() => assertRestorable(2 ** 52), () => assertRestorable(2 ** 52 + 1)],
  ],
};

function assertValidCommand(log: ReturnType<typeof command>): void {
  const error = commandError(new MockFSM(), log);
  if (error !== null) throw error;
}

function assertRestorable(index: number): void {
  parseRestoreMeta('meta', { version: 1, index, size: 1 });
}

describe('the limits in docs/reference/limits.md', () => {
  const page = readFileSync(new URL('../../docs/reference/limits.md', import.meta.url), 'utf8');
  const [, given = ''] = /## Command and argument limits\n([\s\S]*?)\n## /.exec(page) ?? [];

  it('all have a test case', () => {
    const named = [...given.matchAll(/^\| (?!Input|---)(.*?) \|/gm)].map(([, name]) => name);
    expect(named).toEqual(Object.keys(rows));
  });

  it.each(Object.entries(rows))('are enforced for %s', (_name, tries) => {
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
    expect(() => config({ maxCommandSize: MAX_RAW_BYTES })).not.toThrow();
    expect(isAccepted(new Uint8Array(2 ** 20), 2)).toBe(true);
    expect(isAccepted(new Uint8Array(1), 1024)).toBe(true);
    expect(MAX_ENTRIES).toBeGreaterThanOrEqual(1024);
  });
});
