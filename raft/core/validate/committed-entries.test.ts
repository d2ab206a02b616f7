import { expect, it } from 'vitest';
import { headerOf, newNode } from '../../../dev/fixtures/core.ts';
import { InstallSnapshotRequest } from '../../ports/messages.ts';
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
