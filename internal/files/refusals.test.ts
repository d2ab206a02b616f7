import { expect, it } from 'vitest';
import { whileRefused } from './refusals.ts';

/** How a change ends that fails with `code` for `busyMs`, and when. */
async function outcome(platform: string, code: string, busyMs: number): Promise<string> {
  let nowMs = 0;
  const attempt = async (): Promise<void> => {
    if (nowMs < busyMs) throw Object.assign(new Error(), { code });
  };
  const pause = async (ms: number): Promise<void> => {
    nowMs += ms;
  };
  const end = await whileRefused(platform, attempt, pause).then(
    () => 'done',
    (error) => error.code,
  );
  return `${end} after ${nowMs} ms`;
}

it.each(['EPERM', 'EACCES', 'EBUSY', 'ENOTEMPTY'])('outlasts %s on Windows', async (code) => {
  expect(await outcome('win32', code, 100)).toBe('done after 150 ms');
});

it('gives up after five seconds', async () => {
  expect(await outcome('win32', 'EPERM', 60_000)).toBe('EPERM after 5110 ms');
});

it('reports other errors, and those of other systems, at once', async () => {
  expect(await outcome('win32', 'EXDEV', 100)).toBe('EXDEV after 0 ms');
  expect(await outcome('linux', 'EPERM', 100)).toBe('EPERM after 0 ms');
});
