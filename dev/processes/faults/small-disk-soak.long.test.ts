import { afterEach, expect, it } from 'vitest';
import { SEED } from '../../fixtures/tier.ts';
import { killChildren, runProgram } from '../cluster/program.ts';

const TEST_MS = 20 * 60_000;

afterEach(killChildren);

it('keeps the log within small ext4 file systems', { timeout: TEST_MS }, async ({ skip }) => {
  const program = 'dev/processes/faults/small-disk-soak.ts';
  const { code, out } = await runProgram(program, ['--minutes', '2', '--seed', String(SEED)]);
  if (/Command failed: mount|mkfs.ext4 ENOENT/.test(out)) skip('cannot mount an ext4 image');
  expect(out).toMatch(/^ok: /m);
  expect(code).toBe(0);
});
