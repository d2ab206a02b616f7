import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  campaign,
  candidacyOf,
  configurationEntry,
  effectsOfKind,
  entries,
  kindsOf,
  newNode,
  recordingLogger,
  server,
  step,
  timersOf,
  voters,
} from '../../dev/fixtures/core.ts';
import { Configuration, ServerSuffrage } from '../configuration.ts';
import { RaftState } from '../state.ts';
import type { Effects } from './effect.ts';
import { commitConfiguration, trackConfiguration } from './membership/configuration-entries.ts';

describe('a follower whose heartbeat timer fires', () => {
  // Covers S26
  it('restarts the timer after recent leader contact', () => {
    const node = newNode();
    node.leaderAddress = 'b:1';
    node.lastContactMs = 1000;
    const out = campaign(node, 1999);
    expect(timersOf(out)).toEqual(['heartbeat=1']);
    expect(out.list).toEqual([]);
    expect(node).toMatchObject({ role: RaftState.Follower, leaderAddress: 'b:1' });
  });

  // Covers S30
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

  // Covers S26
  it('starts an election if it never had a leader', () => {
    const node = newNode();
    campaign(node, 0);
    expect(node.role).toBe(RaftState.Candidate);
  });

  // Covers S26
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

  // Covers S30, test 19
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

  it('waits to reach the leader’s commit index after joining with an empty log', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ log: [], servers: new Configuration(), logger: log });
    const alone = { ...configurationEntry(1, 1, voters('a')) };
    const request = { term: 3, leaderCommitIndex: 3 };
    const first = appendRequestFrom('b', { ...request, entries: [alone] });
    const out = step(node, { kind: 'appendEntries', request: first, requestID: 1 });
    expect(kindsOf(out).indexOf('persistCampaignIndex')).toBeLessThan(
      kindsOf(out).indexOf('append'),
    );
    campaign(node, 5000);
    expect(node.role).toBe(RaftState.Follower);
    expect(lines).toContain(
      'warn: still catching up after joining with an empty log, aborting election',
    );
    const rest = { ...request, prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 1, 1) };
    const second = step(node, {
      kind: 'appendEntries',
      request: appendRequestFrom('b', rest),
      requestID: 2,
    });
    expect(effectsOfKind(second, 'persistCampaignIndex')).toEqual([]);
    campaign(node, 10_000);
    expect(node.role).not.toBe(RaftState.Follower);
  });

  it('discards a campaign index from another cluster after catching up with its own leader', () => {
    const node = newNode({ log: [], servers: new Configuration() });
    const receive = (from: string, fields: Parameters<typeof appendRequestFrom>[1]) =>
      step(node, { kind: 'appendEntries', request: appendRequestFrom(from, fields), requestID: 1 });
    const persistedIndexes = (out: Effects) =>
      effectsOfKind(out, 'persistCampaignIndex').map(({ index }) => index);

    const far = { term: 3, prevLogEntry: 9000, prevLogTerm: 3, leaderCommitIndex: 9000 };
    expect(persistedIndexes(receive('outsider', far))).toEqual([9000]);

    const bootstrapEntry = { ...configurationEntry(1, 1, voters('a', 'b')) };
    const old = { term: 4, entries: [bootstrapEntry], leaderCommitIndex: 1 };
    expect(persistedIndexes(receive('b', old))).toEqual([]); // later committed entries may still be missing
    const part = { prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 4) };
    expect(persistedIndexes(receive('b', { term: 4, ...part, leaderCommitIndex: 3 }))).toEqual([]);
    campaign(node, 5000);
    expect(node.role).toBe(RaftState.Follower);

    const rest = { prevLogEntry: 2, prevLogTerm: 4, entries: entries(3, 4) };
    const out = receive('b', { term: 4, ...rest, leaderCommitIndex: 3 });
    expect(persistedIndexes(out)).toEqual([0]);
    expect(kindsOf(out).indexOf('persistCampaignIndex')).toBeGreaterThan(
      kindsOf(out).indexOf('awaitDurable'),
    );
    campaign(node, 10_000);
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('campaigns without voting for itself while its removal is uncommitted', () => {
    const node = newNode({ log: [1, 1], commitIndex: 1, config: { preVote: false } });
    trackConfiguration(node, configurationEntry(2, 1, voters('b', 'c')));
    const out = campaign(node);
    expect(node).toMatchObject({ role: RaftState.Candidate, currentTerm: 2, vote: null });
    expect(effectsOfKind(out, 'sendVote').map(({ to }) => to.id)).toEqual(['b', 'c']);
    expect(candidacyOf(node).tally.granted).toBe(0);
  });

  // Covers S135
  it('remains a follower once its removal is committed', () => {
    const node = newNode({ log: [1, 1], commitIndex: 2 });
    trackConfiguration(node, configurationEntry(2, 1, voters('b', 'c')));
    commitConfiguration(node);
    campaign(node);
    expect(node.role).toBe(RaftState.Follower);
  });

  // Covers S13, S30, test 19
  it('campaigns as a voter in an uncommitted configuration', () => {
    const node = newNode({ servers: voters('a', 'b') });
    node.configurations.committedIndex = 0;
    campaign(node);
    expect(node.role).toBe(RaftState.Candidate);
  });
});
