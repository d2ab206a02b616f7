import { CHANGES } from '../sim/raft/scripts/narrow-profiles.ts';
import type { Mutant } from './mutant.ts';

const CATCH_UP = 'raft/core/membership/new-server.ts';

/** Bugs in how a new voter catches up before it counts. */
export const brokenNewVoters: readonly Mutant[] = [
  {
    name: 'vote-before-it-was-heard',
    title: 'a new voter counts at once, whether it answers or not',
    file: CATCH_UP,
    find: '  return known?.suffrage !== ServerSuffrage.Voter || known.address !== address;\n',
    replace: '  return false;\n',
    run: { profile: CHANGES },
    seeds: 100,
  },
  {
    name: 'vote-before-it-has-the-log',
    title: 'a new voter that answers counts, whatever it lacks of the log',
    edits: [
      {
        file: CATCH_UP,
        find: '  } else if (peer.matchIndex >= catchUp.roundEnd) report(catchUp, out);\n',
        replace: '  } else report(catchUp, out);\n',
      },
      {
        file: CATCH_UP,
        find: ' || peer.matchIndex < catchUp.roundEnd) return false;',
        replace: ') return false;',
      },
    ],
    run: { profile: CHANGES },
    seeds: 200,
  },
  {
    name: 'vote-by-earlier-leadership',
    title: 'what a new voter has acknowledged to an earlier leadership counts for this one',
    edits: [
      {
        file: CATCH_UP,
        find: '  if (tookMs < electionTimeoutMs) return true;\n',
        replace:
          '  if (tookMs < electionTimeoutMs) {\n' +
          '    (node.caughtUp ??= new Set()).add(peer.server.id);\n    return true;\n  }\n',
      },
      {
        file: CATCH_UP,
        find: '  return known?.suffrage !== ServerSuffrage.Voter || known.address !== address;\n',
        replace:
          '  if (node.caughtUp?.has(id)) return false;\n' +
          '  return known?.suffrage !== ServerSuffrage.Voter || known.address !== address;\n',
      },
    ],
    run: { profile: CHANGES },
    seeds: 500,
  },
  {
    name: 'catch-up-blocks-changes',
    title: 'no server can be removed while another one catches up',
    file: 'raft/runtime/main-lane/main-lane.ts',
    find: 'const mayChange = this.#changes.length > 0 &&',
    replace: 'const mayChange = !node.leadership?.catchUps.size && this.#changes.length > 0 &&',
    run: { profile: CHANGES },
    seeds: 200,
  },
];
