import { afterEach, expect, it, vi } from 'vitest';
import { tokenFromEnv } from './token.ts';

afterEach(() => vi.unstubAllEnvs());

it.each(['two words', 'two words\n', '\ufefftwo words\r\n'])('reads the token %j', (value) => {
  vi.stubEnv('QUORATE_ADMIN_TOKEN', value);
  expect(tokenFromEnv()).toBe('two words');
});
