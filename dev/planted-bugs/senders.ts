import { ELECTIONS, GROWN_FROM_ONE, OLD_DISKS } from '../sim/raft/scripts/narrow-profiles.ts';
import {
  forgetAnAcknowledgement,
  putBackTheLeader,
  sendForeignEntries,
  wipeTheFounder,
} from '../sim/raft/scripts/old-disks.ts';
import type { Mutant } from './mutant.ts';

/** Bugs in identifying the sender of a message. */
export const brokenSenders: readonly Mutant[] = [
  {
    name: 'anybody-answers',
    title: 'a reply counts for the server that was asked, even if another sent it',
    file: 'raft/core/admit/sender-identity.ts',
    find: "  if ((id === '' || id === asked) && !isForeign) {",
    replace: '  if (!isForeign) {',
    run: { faults: ['recycled-address', 'split', 'isolate'], faultEveryMs: 80, profile: ELECTIONS },
    seeds: 100,
  },
  {
    name: 'own-requests-obeyed',
    title: 'a server obeys its own requests when an address leads back to it',
    file: 'raft/core/admit/sender-identity.ts',
    find: '  if (!isSameServer(sender, self)) {',
    replace: "  if (sender.id !== 'nobody') {",
    run: { faults: ['recycled-address'] },
    seeds: 20,
  },
  {
    name: 'candidates-known-by-address',
    title: 'a vote is repeated for another server at the same address',
    file: 'raft/core/election/request-vote.ts',
    find: "  return vote.id === id && (id !== '' || bytesEqual(vote.candidate, encoded));",
    replace: "  return id !== 'nobody' && bytesEqual(vote.candidate, encoded);",
    run: { faults: ['wrong-name', 'split', 'pause'], faultEveryMs: 60, profile: ELECTIONS },
    seeds: 400,
  },
  {
    name: 'second-vote-without-log-check',
    title: 'a vote is given again without a look at the log',
    file: 'raft/core/election/request-vote.ts',
    find: '    return isUpToDate(node, request, address);',
    replace: '    return true;',
    run: { faults: [], script: putBackTheLeader, profile: { ...OLD_DISKS, nodes: 3 } },
    seeds: 100,
  },
  {
    name: 'two-leaders-in-a-term',
    title: 'a follower takes entries of everybody who says that it leads',
    edits: [
      {
        file: 'raft/core/admit/term-leader.ts',
        find: '  if (request.term !== term || known.term !== term) return null;',
        replace: '  if (request.term !== -1) return null;',
      },
      {
        file: 'raft/core/admit/log-comparison.ts',
        find: '  if (id === node.comparedLeader) return null;',
        replace: "  if (id !== 'nobody') return null;",
      },
    ],
    run: { faults: [], script: sendForeignEntries, profile: OLD_DISKS },
    seeds: 20,
  },
  {
    name: 'lost-disk-not-noticed',
    title: 'what a server has acknowledged counts after its disk has lost it',
    file: 'raft/core/admit/lost-disk.ts',
    find: '  if (lastLog >= matchIndex || round <= peer.matchRound) return false;',
    replace: '  if (matchIndex >= 0) return false;',
    run: { faults: [], script: forgetAnAcknowledgement, profile: OLD_DISKS },
    seeds: 20,
  },
  {
    name: 'old-configuration-elects',
    title: 'a server that joined empty campaigns with an outdated configuration',
    file: 'raft/core/follower.ts',
    find: '  if (lastIndexOf(node) < node.catchUpIndex) {',
    replace: '  if (lastIndexOf(node) < 0) {',
    run: { faults: [], durationMs: 4000, script: wipeTheFounder, profile: GROWN_FROM_ONE },
    seeds: 40,
  },
  {
    name: 'catch-up-forgotten',
    title: 'a restart forgets that a server was empty and has not caught up',
    file: 'raft/runtime/startup.ts',
    find: 'catchUpIndex: await readUint64(stable, KEY_CATCH_UP_INDEX),',
    replace: 'catchUpIndex: 0,',
    run: { faults: [], durationMs: 4000, script: wipeTheFounder, profile: GROWN_FROM_ONE },
    seeds: 40,
  },
];
