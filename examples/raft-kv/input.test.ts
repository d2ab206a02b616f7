import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { parseBody } from './input.ts';

const parse = (json: string) => parseBody({ method: 'POST' }, Buffer.from(json));
const parseLarge = (json: string) => parse(json.padEnd(100_000));

it('parses one large body per event loop turn, even after an invalid one', async () => {
  let turn = 0;
  const turns: number[] = [];
  const results = Promise.allSettled(
    ['1', '{', '3'].map((json) => parseLarge(json).finally(() => turns.push(turn))),
  );
  for (; turns.length < 3; turn++) await setImmediate();
  expect(new Set(turns).size).toBe(3);
  expect(await results).toMatchObject([
    { value: 1 },
    { reason: { statusCode: 400 } },
    { value: 3 },
  ]);
});

it('does not make a small body wait for a large one', async () => {
  const large = parseLarge('"large"');
  expect(await Promise.race([large, parse('"small"')])).toBe('small');
  await large;
});
