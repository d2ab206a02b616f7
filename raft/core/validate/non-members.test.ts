import { expect, it } from 'vitest';
import { headerOf, newNode } from '../../../dev/fixtures/core.ts';
import { CLUSTER } from '../../../dev/fixtures/new-server.ts';
import { utf8 } from '../../../internal/bytes.ts';
import {
  AppendEntriesRequest,
  InstallSnapshotRequest,
  RequestPreVoteRequest,
  RequestVoteRequest,
  type RPCRequest,
} from '../../ports/messages.ts';
import { type NodeState, setClusterID } from '../node-state.ts';
import { requestSenderError } from './sender-identity.ts';

const ELSEWHERE = { id: 'b', address: 'other:1' };
const rpcHeader = { ...headerOf('b'), addr: utf8(ELSEWHERE.address), needsClusterID: true };
const LOG_END = { term: 3, lastLogIndex: 2, lastLogTerm: 2 };
const append = (header: object = {}) =>
  new AppendEntriesRequest({ rpcHeader: { ...rpcHeader, ...header }, term: 3 });

function guardedNode(): NodeState {
  const node = newNode({ log: [1, 2] });
  setClusterID(node, CLUSTER);
  node.addresses.guardsMoves = true;
  return node;
}

it.each([
  append(),
  append({ id: utf8('x'), addr: utf8('b:1') }),
  new InstallSnapshotRequest({ rpcHeader, ...LOG_END }),
  new RequestPreVoteRequest({ rpcHeader, ...LOG_END }),
  new RequestVoteRequest({ rpcHeader, ...LOG_END }),
])('refuses the $kind of an unlisted server without an ID', (request) => {
  const node = guardedNode();
  expect(requestSenderError(node, request, 0)?.code).toBe('ERR_CLUSTER_MISMATCH');
  expect(node.rejectedPeers.recent(0)).toMatchObject([{ reason: 'cluster-mismatch' }]);
});

it.each<[string, RPCRequest, ((node: NodeState) => unknown)?]>([
  ['a listed member', append({ addr: utf8('b:1') })],
  ['a Go server, or one with a proposed ID', append({ needsClusterID: false })],
  [
    'a candidate that is behind',
    new RequestVoteRequest({ rpcHeader, ...LOG_END, lastLogIndex: 1 }),
  ],
  ['any server without serveCluster', append(), (node) => (node.addresses.guardsMoves = false)],
  ['any server while it has no ID itself', append(), (node) => (node.clusterID = '')],
  [
    'its leader, which a replayed configuration omits',
    append(),
    (node) => Object.assign(node, { leaderID: 'b', leaderAddress: ELSEWHERE.address }),
  ],
  [
    'a member that a roll call has found',
    append(),
    ({ addresses }) => {
      addresses.offer = { roll: { found: [{ ...ELSEWHERE, isNew: false }], gone: [] }, untilMs: 9 };
    },
  ],
  [
    'a member on its own roster',
    append(),
    ({ addresses }) => {
      addresses.roster = {
        addresses: new Map([['b', ELSEWHERE.address]]),
        gone: new Set(),
        unfound: null,
      };
    },
  ],
])('accepts %s', (_, request, prepare) => {
  const node = guardedNode();
  prepare?.(node);
  expect(requestSenderError(node, request, 0)).toBeNull();
});
