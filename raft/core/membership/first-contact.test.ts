import { describe, expect, it } from 'vitest';
import {
  commitWith,
  effectsOfKind,
  newLeader,
  peerOf,
  singleEffect,
  stepPeerLoop,
  voters,
} from '../../../dev/fixtures/core.ts';
import {
  add,
  CLUSTER,
  change,
  establishedLeader,
  respondToProbe,
  runMainLoop,
} from '../../../dev/fixtures/new-server.ts';
import { ConfigurationChangeCommand as Command } from '../../configuration.ts';
import type { Effects } from '../effect.ts';
import type { NodeState } from '../node-state.ts';

const sendsTo = (out: Effects, id: string): boolean =>
  effectsOfKind(out, 'sendAppend').some(({ peer }) => peer.server.id === id);

const commitTimer = (node: NodeState, id: string): Effects =>
  stepPeerLoop(node, { kind: 'peerTimer', peer: peerOf(node, id), timer: 'commit' });

/** Adds the nonvoter d while it is down, and returns the leader's next probe. */
function withUnchecked() {
  const node = establishedLeader();
  node.clusterID = CLUSTER;
  const { peer } = add(node, 'd', { command: Command.AddNonvoter });
  const added = runMainLoop(
    node,
    stepPeerLoop(node, { kind: 'peerTimer', peer, timer: 'catchUp' }),
  );
  commitWith(node, 'b', 3);
  return { node, probe: singleEffect(added, 'sendHeartbeat') };
}

describe('an unchecked nonvoter', () => {
  it.each([
    ['removal', Command.RemoveServer],
    ['demotion', Command.DemoteVoter],
  ])('gets no entries from a forced %s', (_, command) => {
    const { node } = withUnchecked();
    const out = change(node, 'd', { command, serverAddress: '', unchecked: true });
    expect([sendsTo(out, 'd'), node.known.unchecked]).toEqual([false, ['d']]);
  });

  it('gets entries at once if it is promoted while its check is being recorded', () => {
    const { node, probe } = withUnchecked();
    const checked = respondToProbe(node, probe);
    const promoted = change(node, 'd', { unchecked: true });
    runMainLoop(node, checked);
    expect([sendsTo(promoted, 'd'), peerOf(node, 'd').hold]).toEqual([true, null]);
  });

  it('is replicated to as a voter, if the list is older than its promotion', () => {
    const { node } = newLeader({ servers: voters('a', 'b'), known: { unchecked: ['b'] } });
    expect(peerOf(node, 'b').hold).toBeNull();
    commitWith(node, 'b', 2);
    expect(node.known.unchecked).toBeUndefined();
  });
});

it('sends a new nonvoter no entries without a cluster ID until it is a member for good', () => {
  const node = establishedLeader();
  node.clusterID = '';
  const probe = add(node, 'd', { command: Command.AddNonvoter });
  const added = runMainLoop(node, respondToProbe(node, probe));
  expect(added.timers).toContainEqual(
    expect.objectContaining({ peer: peerOf(node, 'd'), timer: 'commit' }),
  );
  expect([sendsTo(added, 'd'), sendsTo(commitTimer(node, 'd'), 'd')]).toEqual([false, false]);
  commitWith(node, 'b', 3);
  expect(sendsTo(commitTimer(node, 'd'), 'd')).toBe(true);
});
