// Runs the shell functions of the Kubernetes page without a cluster. See also dev/kubernetes/.
import { spawnSync } from 'node:child_process';
import process from 'node:process';
import { expect, it } from 'vitest';
import { readText } from '../lint/source-tree.ts';
import { codeBlocks } from './code-blocks.ts';

const PAGE = 'docs/operations/kubernetes.md';

// Interactive Bash also scans each line for history expansion, which `bash -c` does not.
it.skipIf(process.platform === 'win32')('defines its functions when pasted into Bash', () => {
  const [functions] = codeBlocks(PAGE, readText(PAGE));
  const { stdout, stderr } = spawnSync('bash', ['--norc', '--noediting', '-i'], {
    input: `${functions?.text}compgen -A function\n`,
    env: { PATH: process.env['PATH'], HISTFILE: '', LC_ALL: 'C' },
    encoding: 'utf8',
  });
  expect(stderr).not.toMatch(/unexpected|syntax error|not found/);
  expect(stdout.trim().split('\n')).toEqual(['healthy', 'problems', 'quorate', 'remove', 'status']);
});
