import { expect, it, vi } from 'vitest';
import { LimitedLogger } from './limited-logger.ts';
import { silentLogger } from './logger.ts';

it('logs one error about a subject, and remembers a bounded number of them', () => {
  const error = vi.fn();
  const log = new LimitedLogger({ ...silentLogger, error });
  for (let i = 0; i < 101; i += 1) log.error(`s${i}`, 0, {}, 'text');
  expect(error).toHaveBeenCalledTimes(101);
  log.error('s100', 0, {}, 'text');
  expect(error).toHaveBeenCalledTimes(101);
  log.error('s0', 0, {}, 'text');
  expect(error).toHaveBeenCalledTimes(102);
});

it('says after a minute how many lines it has suppressed', () => {
  const warn = vi.fn();
  const log = new LimitedLogger({ ...silentLogger, warn }, 2);
  for (const ms of [0, 1, 2, 3, 59_999, 60_000, 120_000])
    log.write('warn', 's', ms, { ms }, 'text');
  expect(warn.mock.calls.map(([fields]) => fields)).toEqual([
    { ms: 0 },
    { ms: 1 },
    { ms: 60_000, suppressed: 3 },
    { ms: 120_000 },
  ]);
});
