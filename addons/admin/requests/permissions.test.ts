import { expect, it } from 'vitest';
import { CapturingLogger } from '../../../dev/fixtures/observer/capturing-logger.ts';
import { Authorizer } from './permissions.ts';
import { signChallenge } from './token.ts';

it('logs rejected tokens once per minute, however many addresses send them', async () => {
  const logger = new CapturingLogger();
  let nowMs = 0;
  const authorizer = new Authorizer('right', logger, { monotonicMs: () => nowMs });
  const authenticate = async (token: string, remoteAddress: string) => {
    const stream = Object({ origin: { kind: 'network' }, remoteAddress });
    await authorizer.authenticate(stream, await signChallenge(token, authorizer.challenge(stream)));
  };
  await authenticate('right', '192.0.2.9:1');
  for (const host of [1, 2, 3, 4]) {
    if (host === 4) nowMs += 60_000;
    await expect(authenticate('wrong', `192.0.2.${host}:1`)).rejects.toThrow('does not match');
  }
  expect(logger.lines.map(({ level, fields }) => [level, fields])).toEqual([
    ['warn', { caller: '192.0.2.1:1' }],
    ['warn', { caller: '192.0.2.4:1', suppressed: 2 }],
  ]);
});
