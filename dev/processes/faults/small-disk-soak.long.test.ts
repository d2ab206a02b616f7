import { afterEach, expect, it } from 'vitest';
import { SEED } from '../../fixtures/tier.ts';
import { killChildren, runProgram } from '../cluster/program.ts';

const TEST_MS = 20 * 60_000;

afterEach(killChildren);

it.for(['ext4', 'xfs', 'btrfs'])(
  'keeps the log within small %s file systems',
  { timeout: TEST_MS },
  async (type, { skip }) => {
    const program = 'dev/processes/faults/small-disk-soak.ts';
    const flags = ['--fs', type, '--minutes', '2', '--seed', String(SEED)];
    const { code, out } = await runProgram(program, flags);
    if (/Command failed: mount|mkfs\.\w+ ENOENT/.test(out))
      skip(`cannot mount an image of ${type}`);
    expect(out).toMatch(/^ok: /m);
    expect(code).toBe(0);
  },
);
