import { expect, it } from 'vitest';
import { appendRequestFrom, headerOf, newNode, step } from '../../../dev/fixtures/core.ts';
import { CLUSTER } from '../../../dev/fixtures/new-server.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { RequestPreVoteRequest } from '../../ports/messages.ts';
import { type NodeState, setClusterID } from '../shared/node-state.ts';

const OTHER = 'fedcba9876543210';

function member(): NodeState {
  const node = newNode({ log: [1, 2] });
  setClusterID(node, CLUSTER);
  return node;
}

/** Sends a pre-vote request, and returns how often the node has saved its record. */
function hear(node: NodeState, sender: string, clusterID: string, lastLogIndex: number): number {
  const [id = ''] = sender;
  const shown = clusterID === '' ? { needsClusterID: true } : { clusterID: utf8(clusterID) };
  const rpcHeader = { ...headerOf(id), addr: utf8(sender), ...shown };
  const request = new RequestPreVoteRequest({ rpcHeader, term: 3, lastLogTerm: 2, lastLogIndex });
  const { list } = step(node, { kind: 'requestPreVote', request, requestID: 1 });
  return list.filter(({ kind }) => kind === 'persistKnownServers').length;
}

it.each([
  ['is refused', 'x:1', '', 3],
  ['is refused with an equal log', 'x:1', '', 2],
  ['has joined', 'x:1', CLUSTER, 3],
  ['has moved', 'b:2', CLUSTER, 3],
])('saves a candidate that %s, once', (_, address, clusterID, index) => {
  const node = member();
  expect([1, 2].map(() => hear(node, address, clusterID, index))).toEqual([1, 0]);
  expect(node.known.unlisted).toEqual([{ id: address[0], address }]);
});

it.each<[string, string, string, number, Partial<NodeState>?]>([
  ['is listed', 'b:1', CLUSTER, 3],
  ['is behind', 'x:1', '', 1],
  ['has moved, with an equal log', 'b:2', CLUSTER, 2],
  ['belongs to another cluster', 'x:1', OTHER, 3],
  ['disturbs a follower', 'x:1', '', 3, { leaderID: 'b', leaderAddress: 'b:1' }],
])('saves no candidate that %s', (_, address, clusterID, index, state) => {
  expect(hear(Object.assign(member(), state), address, clusterID, index)).toBe(0);
});

it('bounds the number of senders', () => {
  const node = member();
  for (let port = 0; port < 20; port += 1) hear(node, `x:${port}`, '', 3);
  expect(node.known.unlisted).toHaveLength(8);
});

it('forgets a sender and its rejection with the next commit', () => {
  const node = member();
  hear(node, 'x:1', '', 3);
  const log = { prevLogEntry: 2, prevLogTerm: 2, leaderCommitIndex: 2 };
  const request = appendRequestFrom('b', { term: 3, ...log });
  step(node, { kind: 'appendEntries', request, requestID: 2 });
  expect([node.known.unlisted, node.rejectedPeers.recent(0)]).toEqual([undefined, []]);
});
