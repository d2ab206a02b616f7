import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { run } from '../run.ts';
import { processTerminal } from './terminal.ts';

it.each([
  ['restore FILE 127.0.0.1', 2, 'expected HOST:PORT, got 127.0.0.1'],
  ['backup localhost FILE', 2, 'expected HOST:PORT, got localhost'],
  ['restore FILE tcp://127.0.0.1:1', 2, 'got a URL: remove tcp://'],
  ['backup http://127.0.0.1:1 NEW', 2, 'got a URL: remove http://'],
  ['status https://127.0.0.1:1', 2, 'got a URL: remove https://'],
  ['backup 127.0.0.1:1 FILE', 2, 'exists.\ncannot prompt without a terminal: add --yes'],
  ['restore FILE FILE', 2, 'expected a directory, got a file'],
  ['backup DIR DIR', 2, 'neither a regular file nor a pipe'],
  ['inspect DIR', 2, 'to back up a data directory, run "npx --no-install quorate backup'],
  ['reset NEW', 2, 'no such file or directory: '],
  ['restore DIR NEW', 2, 'expected a backup file, got the directory'],
])('rejects "quorate %s" with exit code %i and message: %s', async (line, code, expected) => {
  const directory = await temporaryDirectory(onTestFinished);
  const paths = new Map([
    ['DIR', directory],
    ['NEW', join(directory, 'new')],
    ['FILE', join(directory, 'monday.tar.gz')],
  ]);
  await writeFile(paths.get('FILE') ?? '', '');
  const lines: string[] = [];
  const print = (text: string): void => void lines.push(text);
  const terminal = { ...processTerminal, print, note: print, confirm: async () => null };
  const args = line.split(' ').map((word) => paths.get(word) ?? word);
  expect(await run(args, terminal)).toBe(code);
  expect(lines.join('\n')).toContain(expected);
});
