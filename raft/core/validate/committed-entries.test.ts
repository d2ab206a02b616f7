import { expect, it } from 'vitest';
import { entry, headerOf, newNode } from '../../../dev/fixtures/core.ts';
import { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import { historyConflictError } from './committed-entries.ts';

it.each([
  [2, 'ERR_COMMITTED_CONFLICT'],
  [7, undefined],
])(
  'rejects a snapshot only if its term is below the local snapshot’s (term %i, error: %s)',
  (lastLogTerm, code) => {
    const node = newNode({ log: [], snapshot: { index: 224, term: 7 } });
    const fields = { rpcHeader: headerOf('b'), term: 10, lastLogIndex: 230, lastLogTerm };
    expect(historyConflictError(node, new InstallSnapshotRequest(fields), 0)?.code).toBe(code);
  },
);

it('compares the trailing entries that a snapshot covers', () => {
  const node = newNode({ log: [1, 2, 2, 4], snapshot: { index: 4, term: 4 } });
  const fields = { rpcHeader: headerOf('b'), term: 5, prevLogEntry: 1, prevLogTerm: 1 };
  const request = new AppendEntriesRequest({ ...fields, entries: [entry(2, 3)] });
  expect(historyConflictError(node, request, 0)?.code).toBe('ERR_COMMITTED_CONFLICT');
});
