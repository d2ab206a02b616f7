import { describe, expect, it } from 'vitest';
import { newLineLogger } from '../../internal/log/default-logger.ts';
import { LockedByOtherProcessError, RaftError } from '../../internal/raft-error.ts';
import { openError } from '../../store/lmdb/lmdb-errors.ts';
import { newVirtualClock } from '../../testing/kit/virtual-clock.ts';
import { Predecessor } from './predecessor.ts';

const locked = openError(new LockedByOtherProcessError('it is open in another process'), 'data');
const taken = Object.assign(new Error('address already in use'), { code: 'EADDRINUSE' });

function setUp() {
  const clock = newVirtualClock();
  const lines: string[] = [];
  const logger = newLineLogger('test', { write: (line) => lines.push(line) });
  const predecessor = new Predecessor(clock, logger);
  /** Opens a resource that fails with `error` until `freeMs`. Returns the outcome and its time. */
  const open = (error: Error, freeMs: number) =>
    predecessor
      .waitFor(async () => (clock.monotonicMs() < freeMs ? Promise.reject(error) : 'open'))
      .catch((thrown) => thrown)
      .then((outcome) => [outcome, clock.monotonicMs()]);
  const run = async (error: Error, freeMs = Number.POSITIVE_INFINITY) => {
    const opening = open(error, freeMs);
    let isOver = false;
    void opening.then(() => (isOver = true));
    while (!isOver) await clock.sleep(50);
    return opening;
  };
  return { lines, run };
}

describe('Predecessor', () => {
  it('waits for the directory and then the port, and logs once', async () => {
    const { lines, run } = setUp();
    expect(await run(locked, 2000)).toEqual(['open', 2000]);
    expect(await run(taken, 3000)).toEqual(['open', expect.closeTo(3000, -2.5)]);
    expect(lines).toEqual([expect.stringMatching(/waiting up to 15s .*open in another process/)]);
  });

  it('times out after a total of 15 seconds across all steps', async () => {
    const { run } = setUp();
    await run(locked, 10_000);
    expect(await run(locked)).toEqual([locked, expect.closeTo(15_000, -2.5)]);
  });

  it.each([
    ['a directory locked by this process', new RaftError('ERR_STORE_LOCKED', 'it is already open')],
    ['a port used by an unrelated program', taken],
  ])('does not wait for %s', async (_what, error) => {
    const { lines, run } = setUp();
    expect([await run(error), lines]).toEqual([[error, 0], []]);
  });
});
