import { describe, expect, it } from 'vitest';
import {
  ackFrom,
  commitWith,
  kindsOf,
  peerOf,
  singleEffect,
  stepPeerLoop,
} from '../../../dev/fixtures/core.ts';
import {
  add,
  CLUSTER,
  change,
  establishedLeader,
  REQUEST_ID,
  respondToProbe,
  runMainLoop,
} from '../../../dev/fixtures/new-server.ts';
import { ConfigurationChangeCommand as Command, hasVote } from '../../configuration.ts';
import type { NodeState } from '../shared/node-state.ts';

function failure(text: RegExp) {
  const message = expect.stringMatching(text);
  const error = expect.objectContaining({ code: 'ERR_SERVER_NOT_READY', message });
  return { kind: 'fail', requestID: REQUEST_ID, error };
}

describe('adding a voter with existing data', () => {
  it.each([
    ['the leader has no cluster ID', '', { clusterID: CLUSTER }],
    ['the server has no cluster ID', CLUSTER, {}],
    ['neither has a cluster ID', '', {}],
  ])('rejects a non-empty server when %s', (_what, clusterID, replyFields) => {
    const node = establishedLeader();
    node.clusterID = clusterID;
    const refused = respondToProbe(node, add(node, 'd'), { lastLog: 1, term: 2, ...replyFields });
    const text =
      /^d at d:1 did not become a voter: expected an empty server, found entries up to 1/;
    expect(runMainLoop(node, refused).list.at(-1)).toEqual(failure(text));
  });

  it('sends no entries without a cluster ID until every later leader knows of the join', () => {
    const node = establishedLeader();
    node.clusterID = '';
    const probe = add(node, 'd');
    const recorded = runMainLoop(node, respondToProbe(node, probe));
    expect(singleEffect(recorded, 'persistKnownServers').known.joining).toEqual(['d']);
    runMainLoop(node, recorded);
    const timer = { kind: 'peerTimer', peer: probe.peer, timer: 'commit' } as const;
    expect(kindsOf(stepPeerLoop(node, timer))).toEqual([]);
    commitWith(node, 'b', 3);
    expect(kindsOf(stepPeerLoop(node, timer))).toEqual(['sendAppend']);
  });

  it('resumes a recorded catch-up when neither side has a cluster ID', () => {
    const node = establishedLeader();
    node.clusterID = '';
    node.known = { ...node.known, joining: ['d'] };
    const resumed = respondToProbe(node, add(node, 'd'), { lastLog: 1, term: 2 });
    expect(singleEffect(resumed, 'sendAppend')).toMatchObject({ prevIndex: 1, first: 2 });
  });

  it('accepts a removed member only if it still has the entries it acknowledged', () => {
    const node = establishedLeader();
    node.clusterID = CLUSTER;
    ackFrom(node, 'c', 2);
    change(node, 'c', { command: Command.RemoveServer, skipsChecks: true });
    commitWith(node, 'b', 3);
    expect(kindsOf(respondToProbe(node, add(node, 'c'), { lastLog: 1, term: 2 }))).toEqual([
      'post',
    ]);
    const again = establishedLeader();
    again.clusterID = CLUSTER;
    ackFrom(again, 'c', 2);
    change(again, 'c', { command: Command.RemoveServer, skipsChecks: true });
    commitWith(again, 'b', 3);
    const filling = respondToProbe(again, add(again, 'c'), { lastLog: 2, term: 2 });
    expect(singleEffect(filling, 'sendAppend')).toMatchObject({ prevIndex: 2, first: 3, last: 3 });
  });
});

describe('adding a non-voter', () => {
  const nonvoter = { command: Command.AddNonvoter };
  const isMember = (node: NodeState) =>
    node.configurations.latest.servers.some(({ id }) => id === 'd');

  it('adds the server as soon as it reports an empty log', () => {
    const node = establishedLeader();
    const asked = add(node, 'd', nonvoter);
    expect(isMember(node)).toBe(false);
    runMainLoop(node, respondToProbe(node, asked));
    expect([isMember(node), hasVote(node.configurations.latest, 'd')]).toEqual([true, false]);
    expect(peerOf(node, 'd').join.phase).toBeNull();
  });

  it('rejects a server with data from an unknown cluster unless unchecked is set', () => {
    const node = establishedLeader();
    node.clusterID = CLUSTER;
    const refused = respondToProbe(node, add(node, 'd', nonvoter), { lastLog: 1, term: 2 });
    const text = /^d at d:1 did not become a nonvoter: expected an empty server, found entries/;
    expect(runMainLoop(node, refused).list.at(-1)).toEqual(failure(text));
    expect(isMember(node)).toBe(false);
    change(node, 'd', { ...nonvoter, skipsChecks: true });
    expect(isMember(node)).toBe(true);
  });

  it('adds the server even if it is unreachable', () => {
    const node = establishedLeader();
    const { peer, round } = add(node, 'd', nonvoter);
    const outcome = { error: new Error('ECONNREFUSED') };
    const known = { peer, round, sentAtMs: 0, receivedAtMs: 0, outcome };
    const failed = stepPeerLoop(node, { kind: 'heartbeatReply', ...known });
    // No observer has heard of this server yet.
    expect(kindsOf(failed)).not.toContain('observe');
    runMainLoop(node, failed);
    expect([isMember(node), node.known.unchecked]).toEqual([true, ['d']]);
  });

  it('adds the server even if it does not reply within an election timeout', () => {
    const node = establishedLeader();
    const { peer } = add(node, 'd', nonvoter);
    runMainLoop(node, stepPeerLoop(node, { kind: 'peerTimer', peer, timer: 'catchUp' }));
    expect(isMember(node)).toBe(true);
    expect(peerOf(node, 'd')).not.toBe(peer);
  });
});
