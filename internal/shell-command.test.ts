import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { needs } from '../dev/fixtures/needs.ts';
import { cliCommand, shellCommand } from './shell-command.ts';
import { printable } from './text.ts';

const WORDS = [
  '[::1]:7400',
  '[fe80::1%eth0]:7400',
  '',
  ' two  spaces ',
  "o'brien",
  '`echo no`',
  '$(echo no) $HOME',
  'say "it\'s" \\n!1',
  '=ls',
  '~',
  '{a,b}*?#;&|<>',
  'line\nbreak\r\n',
  '\u200bzero width é 😀',
];

it.for(['bash', 'zsh'] as const)('passes every operand unchanged through %s', (shell, context) => {
  needs(context, 'Unix', shell);
  const command = shellCommand("printf '%s\\0'", ...WORDS);
  const output = execFileSync(shell, ['-c', command], { encoding: 'utf8' });
  expect(output.split('\0')).toEqual([...WORDS, '']);
});

it('prints nothing that ends a quoted command or is stripped for display', () => {
  const command = cliCommand('status', ...WORDS);
  expect(command).not.toMatch(/[`"]/);
  expect(printable(command)).toBe(command);
});

it('ends the flags only if an operand looks like one', () => {
  expect(cliCommand('backup --stale', 'a.example:7400', '/my-data/FILE')).toBe(
    'npx --no-install quorate backup --stale a.example:7400 /my-data/FILE',
  );
  expect(cliCommand('members remove', '[::1]:7400', '--yes')).toBe(
    "npx --no-install quorate members remove -- '[::1]:7400' --yes",
  );
});
