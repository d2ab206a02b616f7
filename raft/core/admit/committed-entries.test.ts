import { expect, it } from 'vitest';
import { headerOf, newNode } from '../../../dev/fixtures/core.ts';
import { InstallSnapshotRequest } from '../../ports/messages.ts';
import { validateHistory } from './committed-entries.ts';

it.each([
  [2, 'ERR_COMMITTED_CONFLICT'],
  [7, undefined],
])('after a snapshot of term 7, a longer one of term %i gives %s', (lastLogTerm, code) => {
  const node = newNode({ log: [], snapshot: { index: 224, term: 7 } });
  const fields = { rpcHeader: headerOf('b'), term: 10, lastLogIndex: 230, lastLogTerm };
  expect(validateHistory(node, new InstallSnapshotRequest(fields), 0)?.code).toBe(code);
});
