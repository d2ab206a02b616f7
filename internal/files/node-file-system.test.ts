import fs from 'node:fs';
import { devNull } from 'node:os';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { nodeFileSystem, retryWhileBusy } from './node-file-system.ts';

it("reads and writes buffers above Node's 2 GiB per-call limit", async (context) => {
  needs(context, 'Unix'); // the null device of Windows cannot be synced
  const bytes = new Uint8Array(2 ** 31 + 1);
  const file = await nodeFileSystem.edit(devNull);
  await file.write(bytes, 0);
  expect(await file.read(bytes, 0)).toBe(0);
  await file.close();
});

it('syncs the parent of an existing directory, which a crashed process may have created', async () => {
  const path = await temporaryDirectory(onTestFinished);
  const sync = vi.spyOn(fs, 'fsync');
  onTestFinished(() => sync.mockRestore());
  vi.resetModules();
  const fresh = await import('./node-file-system.ts');
  await fresh.nodeFileSystem.makeDirectory(path);
  expect(sync).toHaveBeenCalledOnce();
});

/** Retries an operation that fails with `code` for `busyMs`. Returns the outcome and duration. */
async function outcome(platform: string, code: string, busyMs: number): Promise<string> {
  let nowMs = 0;
  const attempt = async (): Promise<void> => {
    if (nowMs < busyMs) throw Object.assign(new Error(), { code });
  };
  const pause = async (ms: number): Promise<void> => {
    nowMs += ms;
  };
  const end = await retryWhileBusy(platform, attempt, pause).then(
    () => 'done',
    (error) => error.code,
  );
  return `${end} after ${nowMs} ms`;
}

describe('retryWhileBusy', () => {
  it.each(['EPERM', 'EACCES', 'EBUSY', 'ENOTEMPTY'])('retries %s on Windows', async (code) => {
    expect(await outcome('win32', code, 100)).toBe('done after 150 ms');
  });

  it('gives up after five seconds', async () => {
    expect(await outcome('win32', 'EPERM', 60_000)).toBe('EPERM after 5110 ms');
  });

  it('does not retry other errors or on other platforms', async () => {
    expect(await outcome('win32', 'EXDEV', 100)).toBe('EXDEV after 0 ms');
    expect(await outcome('linux', 'EPERM', 100)).toBe('EPERM after 0 ms');
  });
});
