import { describe, expect, it } from 'vitest';
import { headerOf, newNode, step } from '../../../dev/fixtures/core.ts';
import { CLUSTER } from '../../../dev/fixtures/new-server.ts';
import { utf8 } from '../../../internal/bytes.ts';
import {
  AppendEntriesRequest,
  InstallSnapshotRequest,
  RequestPreVoteRequest,
  RequestVoteRequest,
  type RPCRequest,
} from '../../ports/messages.ts';
import { type NodeState, setClusterID } from '../shared/node-state.ts';
import { requestSenderError } from '../validate/senders.ts';
import { introduce } from './introductions.ts';
import { offerRoll } from './roster.ts';
import { judge } from './rule.ts';

const ELSEWHERE = { id: 'b', address: 'other:1' };
const LOG_END = { term: 3, lastLogIndex: 2, lastLogTerm: 2 };

function nodeOf(clusterID: string): NodeState {
  const node = newNode({ log: [1, 2] });
  if (clusterID !== '') setClusterID(node, clusterID);
  return node;
}

const headerWith = (id: string, address: string, clusterID: string) => ({
  ...headerOf(id),
  addr: utf8(address),
  ...(clusterID === '' ? { needsClusterID: true } : { clusterID: utf8(clusterID) }),
});

describe.each([
  [CLUSTER, ''],
  ['', CLUSTER],
])('a server of "%s" that hears from an unlisted one of "%s"', (ours, theirs) => {
  const rpcHeader = headerWith('b', ELSEWHERE.address, theirs);
  const heartbeat = new AppendEntriesRequest({ rpcHeader, term: 3 });
  const about = { ...ELSEWHERE, clusterID: theirs };
  const hear = (node: NodeState, nowMs: number) =>
    step(node, { kind: 'appendEntries', request: heartbeat, requestID: 1 }, nowMs).list;

  it.each([
    heartbeat,
    new AppendEntriesRequest({ rpcHeader: headerWith('x', 'b:1', theirs), term: 3 }),
    new InstallSnapshotRequest({ rpcHeader, ...LOG_END }),
    new RequestPreVoteRequest({ rpcHeader, ...LOG_END }),
    new RequestVoteRequest({ rpcHeader, ...LOG_END }),
  ])('rejects its $kind', (request) => {
    const node = nodeOf(ours);
    expect(requestSenderError(node, request, 0)?.code).toBe('ERR_CLUSTER_MISMATCH');
    expect(node.rejectedPeers.recent(0)).toMatchObject([{ reason: 'cluster-mismatch' }]);
  });

  it.each<[string, RPCRequest, ((node: NodeState) => unknown)?]>([
    ['a probe', new AppendEntriesRequest({ rpcHeader })],
    ['a candidate that is behind', new RequestVoteRequest({ rpcHeader, term: 3 })],
    [
      'its leader, which a replayed configuration omits',
      heartbeat,
      (node) => Object.assign(node, { leaderID: 'b', leaderAddress: ELSEWHERE.address }),
    ],
    ['a leader that its seeds have named', heartbeat, (node) => introduce(node, ELSEWHERE)],
    [
      'a member that a roll call has found',
      heartbeat,
      (node) => offerRoll(node, { found: [{ ...ELSEWHERE, isNew: false }], gone: [] }, 0),
    ],
  ])('accepts %s', (_, request, prepare) => {
    const node = nodeOf(ours);
    prepare?.(node);
    expect(requestSenderError(node, request, 0)).toBeNull();
  });

  it('asks its members once per heartbeat timeout, and keeps its term', () => {
    const node = nodeOf(ours);
    const { currentTerm, config } = node;
    const asked = [0, 1, config.heartbeatTimeoutMs].map(
      (nowMs) => hear(node, nowMs).filter(({ kind }) => kind === 'askMember').length,
    );
    expect([asked, node.currentTerm]).toEqual([[2, 0, 2], currentTerm]);
  });

  it.each([
    ['the sender itself', 'b', rpcHeader, 'accept'],
    ['a member like the sender', 'c', headerWith('c', 'c:1', theirs), theirs ? 'accept' : 'wait'],
    ['the listed namesake', 'b', headerWith('b', 'b:1', ours), 'wait'],
    ["the sender at another member's address", 'c', rpcHeader, 'wait'],
  ])('weighs an answer from %s', (_, from, answer, expected) => {
    const node = nodeOf(ours);
    step(node, { kind: 'memberAnswer', from, rpcHeader: answer, about });
    expect(judge(node, about)).toBe(expected);
  });
});
