import { readText } from '../lint/source-tree.ts';
import { codeBlocks } from './code-blocks.ts';

export const DISASTER_RECOVERY = 'docs/operations/disaster-recovery.md';
export const TROUBLESHOOTING = 'docs/operations/troubleshooting.md';

/** Returns the arguments of each CLI invocation in the shell blocks of a runbook entry, in order. */
export function runbookCommands(page: string, heading: string): string[][] {
  const section = readText(page)
    .split(/^#+ /m)
    .find((text) => text.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`expected the heading "${heading}" in ${page}`);
  return codeBlocks(page, section)
    .filter(({ language }) => language === 'sh')
    .flatMap(({ text }) => text.trim().split('\n'))
    .map((line) => line.replace('npx --no-install quorate ', '').split(' '));
}
