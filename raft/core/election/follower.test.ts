import { describe, expect, it } from 'vitest';
import {
  campaign,
  candidacyOf,
  configurationEntry,
  effectsOfKind,
  newNode,
  recordingLogger,
  server,
  timersOf,
  voters,
} from '../../../dev/fixtures/core.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { RaftState } from '../../state.ts';
import { commitConfiguration, trackConfiguration } from '../log/configuration-entries.ts';

describe('a follower whose heartbeat timer fires', () => {
  it('restarts the timer after recent leader contact', () => {
    const node = newNode();
    node.leaderAddress = 'b:1';
    node.lastContactMs = 1000;
    const out = campaign(node, 1999);
    expect(timersOf(out)).toEqual(['heartbeat=1']);
    expect(out.list).toEqual([]);
    expect(node).toMatchObject({ role: RaftState.Follower, leaderAddress: 'b:1' });
  });

  it('lets others campaign for five election timeouts if its FSM is far behind', () => {
    const node = newNode();
    Object.assign(node, { leaderAddress: 'b:1', lastContactMs: 1000, isFsmBehind: true });
    const endMs = 1000 + 5 * node.config.electionTimeoutMs;
    campaign(node, endMs - 1);
    expect(node).toMatchObject({ role: RaftState.Follower, leaderAddress: '' });
    campaign(node, endMs);
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('clears the known leader and then starts an election', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ logger: log });
    node.leaderAddress = 'b:1';
    node.leaderID = 'b';
    node.lastContactMs = 1000;
    const out = campaign(node, 2000);
    expect(out.list.slice(0, 3)).toMatchObject([
      { kind: 'observe', data: { kind: 'HeartbeatTimeoutObservation' } },
      { kind: 'observe', data: { kind: 'LeaderObservation', leaderAddr: '', leaderID: '' } },
      { kind: 'observe', data: { kind: 'RaftState', state: RaftState.Candidate } },
    ]);
    expect(lines[0]).toBe('warn: heartbeat timeout reached, starting election');
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('randomizes the heartbeat and election timers up to electionTimeoutMaxMs', () => {
    const config = { electionTimeoutMaxMs: 9000 };
    const node = { ...newNode({ config }), random: { next: () => 0.5 } };
    node.lastContactMs = 1000;
    expect(timersOf(campaign(node, 1000))).toEqual(['heartbeat=5000']);
    expect(timersOf(campaign(node, 2000))).toContain('election=5500');
  });

  it('starts an election if it never had a leader', () => {
    const node = newNode();
    campaign(node, 0);
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('starts an election one to two timeouts after the last contact', () => {
    for (const drawn of [0, 0.75, 1 - Number.EPSILON]) {
      for (const lookedAtMs of [5000, 5001, 5500, 5999]) {
        const node = { ...newNode(), random: { next: () => drawn } };
        node.lastContactMs = 5000;
        const [timer = ''] = timersOf(campaign(node, lookedAtMs));
        const firesAtMs = lookedAtMs + Number(timer.replace('heartbeat=', ''));
        expect(firesAtMs).toBeCloseTo(6000 + drawn * 1000, 6);
        expect(node.role).toBe(RaftState.Follower);
        campaign(node, firesAtMs);
        expect(node.role).toBe(RaftState.Candidate);
      }
    }
  });

  it('clamps a last contact in the future to the current time', () => {
    const node = newNode();
    node.lastContactMs = 9000;
    expect(timersOf(campaign(node, 5000))).toEqual(['heartbeat=1000']);
  });
});

describe('a follower’s eligibility to campaign', () => {
  const others = [server('b'), server('c')];
  const nonvoter = new Configuration([...others, server('a', ServerSuffrage.Nonvoter)]);

  // Go: TestRaft_runFollower_State_Transition
  it.each([
    ['has no configuration', new Configuration(), 1, 'no known peers, aborting election'],
    [
      'was removed',
      new Configuration(others),
      1,
      'not part of stable configuration, aborting election',
    ],
    ['is a nonvoter', nonvoter, 1, 'not part of stable configuration, aborting election'],
    [
      'is a nonvoter in an uncommitted configuration',
      nonvoter,
      0,
      'heartbeat timeout reached, not part of a stable configuration or a non-voter, ' +
        'not triggering a leader election',
    ],
  ])('logs once and remains a follower if it %s', (...row) => {
    const [, servers, committedIndex, reason] = row;
    const { log, lines } = recordingLogger();
    const node = newNode({ servers, logger: log });
    node.configurations.committedIndex = Math.min(committedIndex, node.configurations.latestIndex);
    node.leaderAddress = 'b:1';
    const first = campaign(node);
    const second = campaign(node);
    expect(node).toMatchObject({ role: RaftState.Follower, leaderAddress: '' });
    expect(lines).toEqual([`warn: ${reason}`]);
    expect([timersOf(first), timersOf(second)]).toEqual([['heartbeat=1000'], ['heartbeat=1000']]);
  });

  it('campaigns without voting for itself while its removal is uncommitted', () => {
    const node = newNode({ log: [1, 1], commitIndex: 1, config: { preVote: false } });
    trackConfiguration(node, configurationEntry(2, 1, voters('b', 'c')));
    const out = campaign(node);
    expect(node).toMatchObject({ role: RaftState.Candidate, currentTerm: 2, vote: null });
    expect(effectsOfKind(out, 'sendVote').map(({ to }) => to.id)).toEqual(['b', 'c']);
    expect(candidacyOf(node).tally.granted).toBe(0);
  });

  it('remains a follower once its removal is committed', () => {
    const node = newNode({ log: [1, 1], commitIndex: 2 });
    trackConfiguration(node, configurationEntry(2, 1, voters('b', 'c')));
    commitConfiguration(node);
    campaign(node);
    expect(node.role).toBe(RaftState.Follower);
  });

  // Go: TestRaft_runFollower_State_Transition
  it('campaigns as a voter in an uncommitted configuration', () => {
    const node = newNode({ servers: voters('a', 'b') });
    node.configurations.committedIndex = 0;
    campaign(node);
    expect(node.role).toBe(RaftState.Candidate);
  });
});
