import { DIVIDED, ELECTIONS, NOTICED } from '../sim/raft/scripts/narrow-profiles.ts';
import { isolateTheLeader } from '../sim/raft/scripts/scripts.ts';
import type { Mutant } from './mutant.ts';

/** Bugs in how leaders are elected and stay. */
export const brokenElections: readonly Mutant[] = [
  {
    name: 'vote-not-persisted',
    title: 'a vote is given and not written down',
    file: 'raft/core/election/request-vote.ts',
    find: '  out.persistHardState(node.currentTerm, node.vote);\n' + '  node.lastContactMs',
    replace: '  node.lastContactMs',
    run: { faults: DIVIDED },
    seeds: 20,
  },
  {
    name: 'vote-persisted-after-reply',
    title: 'term and vote are written while the answer is on its way',
    file: 'raft/runtime/main-lane/effect-runner.ts',
    find: 'return writer.persistHardState(effect.term, effect.vote);',
    replace:
      'void writer.persistHardState(effect.term, effect.vote).catch(() => {}); ' +
      'return undefined;',
    run: { faults: DIVIDED },
    seeds: 20,
  },
  {
    name: 'own-vote-not-persisted',
    title: 'a candidate does not write down that it votes for itself',
    file: 'raft/core/election/election.ts',
    find: 'out.persistHardState(term, vote);',
    replace: 'out.persistHardState(term, null);',
    run: { faults: DIVIDED },
    seeds: 20,
  },
  {
    name: 'vote-forgotten-at-restart',
    title: 'a node that is restarted has forgotten its vote',
    file: 'raft/runtime/startup.ts',
    find: "const vote = term > 0 && candidate !== null ? { term, candidate, id: '' } : null;",
    replace: 'const vote = null;',
    run: { faults: ['kill', 'loss', 'isolate'], faultEveryMs: 60, profile: ELECTIONS },
    seeds: 600,
  },
  {
    name: 'two-votes-in-a-term',
    title: 'a voter votes for every candidate',
    file: 'raft/core/election/request-vote.ts',
    find: '    if (!isRepeated(node.vote, candidate)) return false;',
    replace: '',
    run: { faults: DIVIDED },
    seeds: 100,
  },
  {
    name: 'election-quorum-off-by-one',
    title: 'a candidate needs one vote too few',
    file: 'raft/core/election/candidacy.ts',
    find: 'new Tally(quorumSize(latest))',
    replace: 'new Tally(Math.max(quorumSize(latest) - 1, 1))',
    run: { faults: DIVIDED },
    seeds: 60,
  },
  {
    name: 'older-last-term-elected',
    title: 'a candidate whose last entry is of an older term gets votes',
    file: 'raft/core/election/request-vote.ts',
    find: '  if (term > lastLogTerm) {',
    replace: '  if (term < 0) {',
    run: { faults: DIVIDED },
    seeds: 400,
  },
  {
    name: 'shorter-log-elected',
    title: 'a candidate with a shorter log gets votes',
    file: 'raft/core/election/request-vote.ts',
    find: '  if (term === lastLogTerm && index > lastLogIndex) {',
    replace: '  if (term < 0) {',
    run: { faults: DIVIDED },
    seeds: 100,
  },
  {
    name: 'pre-vote-refreshes-contact',
    title: 'who is asked for a pre-vote takes it for a word of its leader',
    file: 'raft/core/election/pre-vote.ts',
    find: '  const granted = grants(node, request, now);',
    replace: '  const granted = grants(node, request, now);\n  node.lastContactMs = now.ms;',
    run: { faults: DIVIDED },
    seeds: 40,
  },
  {
    name: 'dead-leader-not-awaited',
    title: 'a leader that refuses a connection counts as dead at once',
    file: 'raft/core/election/dead-leader.ts',
    find: 'const SILENCE_MS = 30;',
    replace: 'const SILENCE_MS = 0;',
    run: { faults: ['kill'], profile: NOTICED },
    seeds: 40,
  },
  {
    name: 'lost-connection-taken-for-death',
    title: 'a leader that has lost its connections counts as dead, though it accepts new ones',
    file: 'raft/runtime/replication/outbound.ts',
    find: 'if (isRefused === true)',
    replace: 'if (isRefused !== undefined)',
    run: { faults: ['pause', 'reset'], faultEveryMs: 40, profile: NOTICED },
    seeds: 100,
  },
  {
    name: 'contact-ignored',
    title: 'a follower campaigns when its timer fires, although it hears its leader',
    file: 'raft/core/follower.ts',
    find: '  if (silentMs < heartbeatTimeoutMs) {',
    replace: '  if (silentMs < 0) {',
    run: { faults: [] },
    seeds: 20,
  },
  {
    name: 'lease-too-long',
    title: 'a leader believes for minutes that a quorum hears it',
    file: 'raft/core/election/lease.ts',
    find: 'const leaseMs = config.leaderLeaseTimeoutMs;',
    replace: 'const leaseMs = config.leaderLeaseTimeoutMs * 1000;',
    run: {
      faults: [],
      durationMs: 4500,
      script: isolateTheLeader,
      profile: { nodes: 3, memberChanges: false },
    },
    seeds: 20,
  },
  {
    name: 'newer-term-ignored',
    title: 'a leader that hears of a newer term goes on leading',
    edits: [
      {
        file: 'raft/core/step.ts',
        find:
          "  node.log.warn({}, 'new leader elected, stepping down');\n" +
          '  followNewerTerm(node, term, now, out);',
        replace:
          "  node.log.warn({}, 'new leader elected, stepping down');\n" +
          '  if (now.ms < 0) followNewerTerm(node, term, now, out);',
      },
      {
        file: 'raft/core/election/lease.ts',
        find: 'const leaseMs = config.leaderLeaseTimeoutMs;',
        replace: 'const leaseMs = config.leaderLeaseTimeoutMs * 1000;',
      },
    ],
    run: {
      faults: [],
      durationMs: 4500,
      script: isolateTheLeader,
      profile: { nodes: 3, memberChanges: false },
    },
    seeds: 20,
  },
  {
    name: 'pre-vote-repeated-after-its-campaign',
    title: 'a server that hears a leader again repeats a pre-vote whose connection was closed',
    file: 'raft/runtime/replication/outbound.ts',
    find: ' && isWanted();',
    replace: ';',
    run: {
      faults: ['reset', 'stalled-link', 'pause'],
      faultEveryMs: 30,
      profile: { ...ELECTIONS, realTransport: true, preVoteDisabled: false },
    },
    seeds: 500,
  },
];
