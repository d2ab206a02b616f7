import { expect, it } from 'vitest';
import { entry, recordingLogger } from '../dev/fixtures/core.ts';
import { reportApplyFailure } from './apply-failure.ts';

it('advises the code that applied the entry, and claims nothing about other servers', () => {
  const { log, lines } = recordingLogger();
  reportApplyFailure([entry(5, 2)], new Error('unknown command'), log);
  expect(lines.join()).toMatch(/if another server has applied it, upgrade or roll back/);
  expect(lines.join()).not.toMatch(/every server|returns an error/);
});
