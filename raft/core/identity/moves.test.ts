import { describe, expect, it } from 'vitest';
import {
  ackFrom,
  campaign,
  commitWith,
  configurationEntry,
  effectsOfKind,
  heartbeatReplied,
  kindsOf,
  leadershipOf,
  markAppended,
  newNode,
  peerOf,
  preVoteFrom,
  recordingLogger,
  step,
  stepPeerLoop,
  voteFrom,
  voters,
} from '../../../dev/fixtures/core.ts';
import { change, establishedLeader } from '../../../dev/fixtures/new-server.ts';
import {
  ConfigurationChangeCommand as Command,
  Configuration,
  withAddress,
} from '../../configuration.ts';
import { RaftState } from '../../state.ts';
import { trackEntries, truncateLog } from '../log/configuration-entries.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';
import { NO_MOVES } from '../shared/quorum.ts';
import { appendHeader } from './emptied-voters.ts';
import { decodeLists } from './known-servers.ts';
import { moveIndexOf, movesOf } from './moves.ts';
import { judgeRoll, offerRoll } from './roster.ts';

const ABC = voters('a', 'b', 'c');
const moved = (id: string, { servers } = ABC) =>
  new Configuration(withAddress(servers, id, `${id}:new`));
const addressesOf = (node: NodeState) => node.configurations.latest.servers.map((s) => s.address);

function guarded(node: NodeState): NodeState {
  node.addresses.guardsMoves = true;
  return node;
}

/** Runs every posted input, and those that it posts. */
function drain(node: NodeState, out: Effects): void {
  for (const { input } of effectsOfKind(out, 'post')) drain(node, step(node, input));
}

/** Creates a leader that has appended the move of c at index 3. */
function movingC(): NodeState {
  const node = guarded(establishedLeader());
  ackFrom(node, 'c', 2);
  change(node, 'c', { serverAddress: 'c:new', skipsChecks: true });
  markAppended(node, 3);
  return node;
}

describe('a move under a leader', () => {
  it('is not committed by the voter that moves', () => {
    const node = movingC();
    ackFrom(node, 'c', 3);
    expect(node.commitIndex).toBe(2);
    ackFrom(node, 'b', 3);
    expect([node.commitIndex, leadershipOf(node).commitment.moves]).toEqual([3, NO_MOVES]);
  });

  it('is committed by any majority on a node that does not guard moves', () => {
    const node = establishedLeader();
    change(node, 'c', { serverAddress: 'c:new', skipsChecks: true });
    commitWith(node, 'c', 3);
    expect([node.commitIndex, moveIndexOf(node)]).toEqual([3, 0]);
  });

  it('forgets what the old address has acknowledged', () => {
    expect(leadershipOf(movingC()).commitment.matchIndexOf('c')).toBe(0);
  });

  it('confirms no read and renews no lease with the voter that moves', () => {
    const node = movingC();
    const peer = peerOf(node, 'c');
    peer.heartbeatInFlight = false;
    const sent = effectsOfKind(step(node, { kind: 'verify', requestID: 1 }), 'sendHeartbeat');
    const replies = sent
      .filter((one) => one.peer === peer)
      .map((one) => heartbeatReplied(node, one, {}, 10_000));
    expect(replies.map((out) => kindsOf(out).includes('settle'))).toEqual([false]);
    const leadership = leadershipOf(node);
    stepPeerLoop(node, { kind: 'leaseTimer', leadership, nowMs: 10_000, lateMs: 0 });
    expect(leadership.isResigning).toBe(true);
  });

  it('ends with a closing entry', () => {
    const node = movingC();
    drain(node, ackFrom(node, 'b', 3));
    const { latest, latestIndex } = node.configurations;
    expect([latest, latestIndex, moveIndexOf(node)]).toEqual([moved('c'), 4, 0]);
  });

  it.each([
    ['addVoter', {}],
    ['join', { command: Command.AddNonvoter, movesFrom: 'c:1' }],
  ])('is refused to %s while the other follower is down', (_, more) => {
    const node = guarded(establishedLeader());
    change(node, 'c', { serverAddress: 'c:new', ...more });
    const { removal } = leadershipOf(node);
    if (removal === null) throw new Error('expected a quorum check');
    const out = step(node, { kind: 'decideRemoval', removal }, 60_000);
    expect(effectsOfKind(out, 'fail')).toMatchObject([{ error: { code: 'ERR_NO_QUORUM' } }]);
    expect(node.configurations.latestIndex).toBe(1);
  });

  it('fails if the member has moved since it was checked', () => {
    const node = guarded(establishedLeader());
    const out = change(node, 'c', { serverAddress: 'c:new', movesFrom: 'c:0' });
    const error = { code: 'ERR_CONFIGURATION_CHANGED' };
    expect(effectsOfKind(out, 'fail')).toMatchObject([{ error }]);
  });
});

describe('a server that has stored a move', () => {
  it('counts the moved voter only after the closing entry', () => {
    const node = guarded(newNode());
    trackEntries(node, [configurationEntry(2, 1, moved('c'))]);
    campaign(node);
    preVoteFrom(node, 'c', true);
    expect(node.candidacy?.phase).toBe('pre-vote');
    trackEntries(node, [configurationEntry(3, 1, moved('c'))]);
    expect(movesOf(node)).toBe(NO_MOVES);
  });

  it('needs a closing entry again if the next entry is truncated', () => {
    const node = guarded(newNode());
    const second = moved('b', moved('c'));
    trackEntries(node, [configurationEntry(2, 1, moved('c')), configurationEntry(3, 1, second)]);
    truncateLog(node, 3);
    expect(moveIndexOf(node)).toBe(node.configurations.latestIndex);
  });
});

describe('a server at an unlisted address', () => {
  /** Server a is listed at a:new, but runs at a:1. */
  const unlisted = (logger = recordingLogger().log) =>
    guarded(newNode({ servers: moved('a'), logger }));
  const rollOf = (addresses: string, gone: string[] = []) => ({
    found: addresses.split(' ').map((address) => ({ id: address[0] ?? '', address, isNew: false })),
    gone,
  });
  const win = (node: NodeState, ...ids: string[]) => {
    for (const id of ids) preVoteFrom(node, id, true);
    for (const id of ids) voteFrom(node, id, true);
  };

  it('does not campaign, and logs why', () => {
    const { log, lines } = recordingLogger();
    const node = unlisted(log);
    campaign(node);
    expect(node.role).toBe(RaftState.Follower);
    expect(lines.at(-1)).toMatch(/advertises a:1, but is listed at a:new.*join\(\)/);
  });

  it('needs every vote and every acknowledgment with a roster', () => {
    const node = unlisted();
    offerRoll(node, rollOf('a:1 b:2 c:1'), 0);
    const asked = effectsOfKind(campaign(node), 'sendPreVote').map(({ to }) => to.address);
    expect(asked).toEqual(['b:2', 'c:1']);
    for (const id of 'bc') preVoteFrom(node, id, true);
    voteFrom(node, 'b', true);
    expect(node.role).toBe(RaftState.Candidate);
    voteFrom(node, 'c', true);
    commitWith(node, 'b', 2);
    expect(node.commitIndex).toBe(0);
    drain(node, ackFrom(node, 'c', 2));
    expect(addressesOf(node)).toEqual(['a:1', 'b:2', 'c:1']);
    commitWith(node, 'b', 3);
    expect(node.commitIndex).toBe(2);
    drain(node, ackFrom(node, 'c', 3));
    expect(node.configurations).toMatchObject({ committedIndex: 3, latestIndex: 4 });
  });

  it('continues without a voter that an operator has named', () => {
    const node = unlisted();
    offerRoll(node, rollOf('a:1 b:2', ['c']), 0);
    // The roll calls of the waiting joins go on meanwhile.
    offerRoll(node, rollOf('a:1 b:2'), 0);
    campaign(node);
    win(node, 'b');
    for (const index of [2, 3, 4]) drain(node, commitWith(node, 'b', index));
    expect([node.commitIndex, addressesOf(node)]).toEqual([4, ['a:1', 'b:2', 'c:1']]);
    expect(leadershipOf(node).commitment.moves).toBe(NO_MOVES);
  });

  it.each([
    ['lacks a voter', rollOf('a:1 b:2'), 0],
    ['has found it elsewhere', rollOf('a:2 b:2 c:2'), 0],
    ['leaves no majority', rollOf('a:1', ['b', 'c']), 0],
    ['names it as gone', rollOf('b:2 c:2', ['a']), 0],
    ['has expired', rollOf('a:1 b:2', ['c']), 60_000],
  ])('ignores a roll call that %s', (_, roll, nowMs) => {
    const node = unlisted();
    offerRoll(node, roll, 0);
    campaign(node, nowMs);
    expect(node.role).toBe(RaftState.Follower);
  });

  it('takes a roster although a majority stayed, unlike a listed server', () => {
    const rosterOn = (node: NodeState, addresses: string) => {
      offerRoll(node, rollOf(addresses), 0);
      campaign(node);
      return node.addresses.roster !== null;
    };
    const listed = guarded(newNode());
    expect([rosterOn(unlisted(), 'a:1 b:1 c:1'), rosterOn(listed, 'a:1 b:1 c:2')]).toEqual([
      true,
      false,
    ]);
  });

  it('uses a roll call for one candidacy', () => {
    const node = unlisted();
    offerRoll(node, rollOf('a:1 b:2 c:2'), 0);
    campaign(node);
    step(node, { kind: 'timer', timer: 'election' });
    expect([node.role, node.addresses.roster]).toEqual([RaftState.Follower, null]);
  });

  it('misses a voter that has lost its data', () => {
    const { found } = rollOf('a:1 b:2 c:2');
    const roll = { found: found.map((one) => ({ ...one, isNew: one.id === 'c' })), gone: [] };
    expect(judgeRoll(unlisted(), roll)).toMatchObject({ missing: ['c'], hasMajority: true });
  });
});

it('sends the unfound nonvoters with every request, since a follower may restart unnoticed', () => {
  const node = guarded(establishedLeader());
  const unfound = [{ id: 'z', address: 'z:1' }];
  node.known = { ...node.known, unfound };
  node.leaderHeader = null;
  const peer = peerOf(node, 'b');
  const sent = () => decodeLists(appendHeader(node, peer, 0, 0).knownServers).unfound;
  expect(sent()).toEqual(unfound);
  Object.assign(peer.mark, { isIntact: true, acceptedRound: peer.leadership.round + 1 });
  expect(sent()).toEqual(unfound);
});
