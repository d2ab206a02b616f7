import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { loadSystemCalls } from './system-calls.ts';

const { tryLock } = await loadSystemCalls();

it.each([
  { held: 'exclusive', wanted: 'exclusive', isGranted: false },
  { held: 'exclusive', wanted: 'shared', isGranted: false },
  { held: 'shared', wanted: 'exclusive', isGranted: false },
  { held: 'shared', wanted: 'shared', isGranted: true },
] as const)('holds a $held lock against a $wanted one until the file is closed', async (locks) => {
  const path = join(await temporaryDirectory(onTestFinished), 'file');
  writeFileSync(path, 'text');
  const [holder, other] = [openSync(path, 'r+'), openSync(path, 'r+')];
  onTestFinished(() => closeSync(other));
  expect(tryLock(holder, locks.held)).toBe(true);
  // Reading closes a descriptor of the file, which would release an fcntl lock.
  expect(readFileSync(path, 'utf8')).toBe('text');
  expect(tryLock(other, locks.wanted)).toBe(locks.isGranted);
  closeSync(holder);
  expect(tryLock(other, locks.wanted)).toBe(true);
});

it('throws if the lock fails for another reason than a conflict', () => {
  expect(() => tryLock(-1, 'exclusive')).toThrow('cannot lock files');
});
