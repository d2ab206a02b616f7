import { describe, expect, it } from 'vitest';
import {
  commitWith,
  effectsOfKind,
  elect,
  headerOf,
  markAppended,
  newLeader,
  newNode,
  peerOf,
  runPosted,
  singleEffect,
  step,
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
import {
  ConfigurationChangeCommand as Command,
  Configuration,
  ServerSuffrage,
} from '../../configuration.ts';
import { encodeConfiguration } from '../../configuration-codec.ts';
import {
  AppendEntriesRequest,
  InstallSnapshotRequest,
  type RPCHeader,
} from '../../ports/messages.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';
import { appendHeader } from './emptied-voters.ts';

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
    const out = change(node, 'd', { command, serverAddress: '', skipsChecks: true });
    expect([sendsTo(out, 'd'), node.known.unchecked]).toEqual([false, ['d']]);
  });

  it('gets entries at once if it is promoted while its check is being recorded', () => {
    const { node, probe } = withUnchecked();
    const checked = respondToProbe(node, probe);
    const promoted = change(node, 'd', { skipsChecks: true });
    runMainLoop(node, checked);
    expect([sendsTo(promoted, 'd'), peerOf(node, 'd').join.hold]).toEqual([true, null]);
  });

  it('does not pass the check of a new address with a reply from the old one', () => {
    const { node, probe } = withUnchecked();
    const moved = change(node, 'd', { command: Command.AddNonvoter, serverAddress: 'new:1' });
    respondToProbe(node, probe);
    expect(peerOf(node, 'd').join.hold?.until).toBe('checked');
    respondToProbe(node, singleEffect(moved, 'sendHeartbeat'));
    expect(peerOf(node, 'd').join.hold?.until).toBe('recorded');
  });

  it('stays checked on a follower that gets an older request late', () => {
    const { node, probe } = withUnchecked();
    const header = (): RPCHeader => appendHeader(node, peerOf(node, 'b'), 0, 0);
    const older = header();
    runMainLoop(node, respondToProbe(node, probe));
    const follower = newNode({ id: 'b' });
    const uncheckedAfter = (rpcHeader: RPCHeader, term = 2) => {
      const request = new AppendEntriesRequest({
        rpcHeader,
        term,
        prevLogEntry: 1,
        prevLogTerm: 1,
      });
      step(follower, { kind: 'appendEntries', request, requestID: 1 });
      return follower.known.unchecked;
    };
    expect([older, header(), older].map((one) => uncheckedAfter(one))).toEqual([
      ['d'],
      undefined,
      undefined,
    ]);
    // Each leader counts its own versions.
    expect(uncheckedAfter(older, 3)).toEqual(['d']);
  });

  it('is replicated to as a voter, if only a snapshot has brought its promotion', () => {
    const node = newNode({ servers: voters('a', 'c'), known: { unchecked: ['b'] } });
    const request = new InstallSnapshotRequest({
      rpcHeader: headerOf('c'),
      snapshotVersion: 1,
      term: 1,
      lastLogIndex: 9,
      lastLogTerm: 1,
      configuration: encodeConfiguration(voters('a', 'b', 'c')),
      configurationIndex: 8,
    });
    step(node, { kind: 'installSnapshot', request, requestID: 1 });
    step(node, { kind: 'snapshotReceived', error: null });
    expect(node.known.unchecked).toEqual(['b']);
    elect(node, 5000);
    expect(peerOf(node, 'b').join.hold).toBeNull();
    commitWith(node, 'b', 10);
    expect(node.known.unchecked).toBeUndefined();
  });
});

it.each(['', CLUSTER])('holds back entries until an addition commits (cluster: %j)', (id) => {
  const node = establishedLeader();
  node.clusterID = id;
  const probe = add(node, 'd', { command: Command.AddNonvoter });
  const added = runMainLoop(node, respondToProbe(node, probe));
  expect(added.timers).toContainEqual(
    expect.objectContaining({ peer: peerOf(node, 'd'), timer: 'commit' }),
  );
  expect([sendsTo(added, 'd'), sendsTo(commitTimer(node, 'd'), 'd')]).toEqual([false, false]);
  commitWith(node, 'b', 3);
  expect(sendsTo(commitTimer(node, 'd'), 'd')).toBe(true);
});

it('holds back the entries of a voter whose addition a sole voter commits alone', () => {
  const { node } = newLeader({ servers: voters('a') });
  runPosted(node, markAppended(node, 2));
  expect(sendsTo(change(node, 'd', { skipsChecks: true }), 'd')).toBe(false);
  runPosted(node, markAppended(node, 3));
  expect(sendsTo(commitTimer(node, 'd'), 'd')).toBe(true);
});

it("holds back the entries of a nonvoter whose addition is an earlier leader's", () => {
  const node = newNode();
  const { latest } = node.configurations;
  const d = { id: 'd', address: 'd:1', suffrage: ServerSuffrage.Nonvoter };
  node.configurations.latest = new Configuration([...latest.servers, d]);
  const { out } = elect(node);
  expect([sendsTo(out, 'b'), sendsTo(out, 'd')]).toEqual([true, false]);
});
