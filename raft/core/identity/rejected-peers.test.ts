import { expect, it } from 'vitest';
import {
  addressOf,
  appendRequestFrom,
  headerOf,
  newNode,
  step,
  voteRequestFrom,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { REJECTION_WINDOW_MS } from '../../node-status.ts';
import {
  AppendEntriesRequest,
  InstallSnapshotRequest,
  RequestPreVoteRequest,
} from '../../ports/messages.ts';
import type { MainInput } from '../shared/input.ts';
import { setClusterID } from '../shared/node-state.ts';
import { historyConflictError } from '../validate/committed-entries.ts';

const foreign = new AppendEntriesRequest({
  rpcHeader: { ...headerOf('x'), clusterID: utf8('theirs') },
  term: 2,
});
const preVote = new RequestPreVoteRequest({ rpcHeader: headerOf('x'), term: 2 });

it.each<[string, MainInput]>([
  ['cluster-mismatch', { kind: 'appendEntries', request: foreign, requestID: 1 }],
  ['not-a-member', { kind: 'requestPreVote', request: preVote, requestID: 1 }],
  [
    'not-a-member',
    { kind: 'requestVote', request: voteRequestFrom('x', { term: 2 }), requestID: 1 },
  ],
])('lists a rejected sender once, until its record expires: %s (%#)', (reason, input) => {
  const node = newNode();
  setClusterID(node, 'ours');
  step(node, input);
  step(node, input);
  step(node, { kind: 'appendEntries', request: appendRequestFrom('b', { term: 2 }), requestID: 2 });
  expect(node.rejectedPeers.recent(0)).toEqual([{ id: 'x', address: addressOf('x'), reason }]);
  expect(node.rejectedPeers.recent(REJECTION_WINDOW_MS)).toEqual([]);
});

it('reports a leader whose log conflicts with committed entries', () => {
  const node = newNode({ log: [], snapshot: { index: 224, term: 7 } });
  const fields = { rpcHeader: headerOf('b'), term: 10, lastLogIndex: 230, lastLogTerm: 2 };
  historyConflictError(node, new InstallSnapshotRequest(fields), 0);
  expect(node.rejectedPeers.recent(0)).toMatchObject([{ id: 'b', reason: 'committed-conflict' }]);
});

it('bounds the number of senders', () => {
  const node = newNode();
  for (let i = 0; i < 100; i += 1) {
    step(node, {
      kind: 'requestVote',
      request: voteRequestFrom(`x${i}`, { term: 2 }),
      requestID: i,
    });
  }
  expect(node.rejectedPeers.recent(0)).toHaveLength(16);
});
