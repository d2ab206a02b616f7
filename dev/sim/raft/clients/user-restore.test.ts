import { expect, it } from 'vitest';
import { ErrLeadershipLost, ErrNotLeader } from '../../../../raft/errors.ts';
import { InvariantChecker } from '../../../../testing/sim/checker/invariant-checker.ts';
import { ClientHistory } from '../../client-history.ts';
import { recordRestores } from './user-restore.ts';

const RESULTS = { successful: null, rejected: ErrNotLeader, interrupted: ErrLeadershipLost };

it.each([
  ['accepts', 'successful', 'kept', ['restored']],
  ['rejects', 'successful', 'kept', ['old']],
  ['accepts', 'successful', 'dropped', [null]],
  ['rejects', 'successful', 'dropped', ['old']],
  ['accepts', 'rejected', 'kept', ['old']],
  ['rejects', 'rejected', 'kept', ['restored']],
  ['accepts', 'interrupted', 'kept', ['old', 'restored']],
  ['rejects', 'interrupted', 'kept', ['restored', 'old']],
] as const)('%s a history: %s restore, %s key, reads %j', async (verdict, outcome, key, reads) => {
  const checker = new InvariantChecker([], {}, () => 0);
  const history = new ClientHistory();
  recordRestores(checker, history);
  history.begin({ op: 'set', key, value: 'old' }).completed(undefined);
  const result = Promise.resolve(RESULTS[outcome]);
  checker.restoreCalled(new Map([['kept', 'restored']]), result);
  await result;
  for (const value of reads) history.begin({ op: 'get', key }).completed(value);

  const violation = verdict === 'accepts' ? null : expect.any(String);
  expect(history.check()).toEqual({ violation, isDecided: true });
});
