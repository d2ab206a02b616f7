import { readFile } from 'node:fs/promises';
import process from 'node:process';
import { expect, it } from 'vitest';
import { quorate } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { processTerminal, requireConfirmation } from './terminal.ts';

/** Recursively lists the subcommands in the help for `path`. */
async function listSubcommands(...path: string[]): Promise<string[][]> {
  const [, list = ''] = (await quorate(...path, '--help')).out.split('\nCommands:\n');
  const names = (list.split('\n\n')[0]?.match(/(?<=^ {2})\w+/gm) ?? []).filter((n) => n !== 'help');
  const below = await Promise.all(names.map((name) => listSubcommands(...path, name)));
  return [...names.map((name) => [...path, name]), ...below.flat()];
}

it("includes an example in every subcommand's help", async () => {
  const subcommands = await listSubcommands();
  expect(subcommands).toEqual(expect.arrayContaining([['verify'], ['members', 'add']]));
  for (const subcommand of subcommands) {
    const out = expect.stringContaining(`Example:\n  quorate ${subcommand.join(' ')} `);
    expect(await quorate(...subcommand, '--help')).toEqual({ code: 0, out, err: '' });
  }
});

it('fits all help text in 80 columns', async () => {
  for (const subcommand of [[], ...(await listSubcommands())]) {
    const lines = (await quorate(...subcommand, '--help')).out.split('\n');
    expect(lines.filter((line) => line.length > 80)).toEqual([]);
  }
});

it('prints the package version for --version', async () => {
  const { version } = JSON.parse(await readFile('package.json', 'utf8'));
  expect(await quorate('--version')).toEqual({ code: 0, out: version, err: '' });
});

it.each([
  [[], 'Usage: quorate'],
  [['dance'], "unknown command 'dance'"],
  [['verify'], "missing required argument 'dir'"],
  [['transfer', 'a:1', '--timeout', 'soon'], 'Expected seconds above 0'],
])('exits with 2 for arguments %j', async (args, text) => {
  expect(await quorate(...args)).toEqual({ code: 2, out: '', err: expect.stringContaining(text) });
});

it('disables colors and prompts without a TTY', async () => {
  // The runner reads the output of a test through a pipe.
  expect([process.stdout.isTTY, process.stderr.isTTY]).not.toContain(true);
  expect(processTerminal.style('red', 'DOWN')).toBe('DOWN');
  expect(await processTerminal.ask('Which?')).toBeNull();
  await expect(requireConfirmation(processTerminal, {}, 'Continue?')).rejects.toMatchObject({
    exit: 2,
  });
  await requireConfirmation(processTerminal, { yes: true }, 'Continue?');
});
