import { expect, it, vi } from 'vitest';
import { silentLogger } from '../internal/log/logger.ts';
import { limitLines } from './log.ts';

it('writes one warning of each kind a minute, and 20 lines that name members', () => {
  const [info, warn] = [vi.fn(), vi.fn()];
  let nowMs = 0;
  const log = limitLines({ ...silentLogger, info, warn }, { monotonicMs: () => nowMs });
  for (; nowMs <= 60_000; nowMs += 60) {
    log.info({ node: nowMs }, 'member has failed');
    for (const code of ['A', 'B']) log.warn({ code }, 'packet has failed');
  }
  expect(info).toHaveBeenCalledTimes(21);
  expect(warn.mock.calls.map(([fields]) => fields)).toEqual([
    { code: 'A' },
    { code: 'B' },
    { code: 'A', suppressed: 999 },
    { code: 'B', suppressed: 999 },
  ]);
});
