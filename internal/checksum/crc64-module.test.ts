import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import loadWabt from 'wabt';
import { moduleBytes } from './crc64-module.ts';

it('builds the same bytes that crc64-module.wat assembles to', async () => {
  const text = readFileSync(new URL('crc64-module.wat', import.meta.url), 'utf8');
  const assembled = (await loadWabt()).parseWat('crc64-module.wat', text);
  onTestFinished(() => assembled.destroy());
  expect(moduleBytes()).toEqual(assembled.toBinary({}).buffer);
});
