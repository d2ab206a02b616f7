import type { Mutant } from '../mutant.ts';

/** Mutants in replica bootstrap and member replacement. */
export const replicaMembershipMutants: readonly Mutant[] = [
  {
    name: 'init-ignores-silent-peer',
    title: 'an unresponsive replica is assumed to be empty',
    file: 'addons/replica/membership/init.ts',
    find: 'if (missing.length > 0)',
    replace: 'if (false)',
    search: 'platform',
    test: 'addons/replica/membership/phases.test.ts',
  },
  {
    name: 'empty-voter-admitted',
    title: 'a voter that starts on a wrong data path is replaced',
    file: 'addons/replica/membership/leader-duties.ts',
    find: 'if (this.#member(id)?.suffrage !== ServerSuffrage.Voter) return;',
    replace: 'return;',
    search: 'platform',
    test: 'addons/replica/membership/start.slow.test.ts',
  },
  {
    name: 'sole-peer-promotes',
    title: 'a leader whose peers lists only itself promotes a voter',
    file: 'addons/replica/membership/voter-watch.ts',
    find: 'peers.size === 1',
    replace: 'false',
    search: 'platform',
    test: 'addons/replica/membership/voter-watch.slow.test.ts',
  },
  {
    name: 'voters-removed-by-default',
    title: 'a voter on a wrong data path is removed as dead, and then admitted',
    file: 'addons/replica/membership/dead-replicas.ts',
    find: 'Number.POSITIVE_INFINITY',
    replace: '3',
    search: 'platform',
    test: 'addons/replica/membership/voter-watch.slow.test.ts',
  },
  {
    name: 'dead-by-gossip-alone',
    title: 'a responsive replica is removed because gossip reports it dead',
    file: 'addons/replica/membership/dead-replicas.ts',
    find: ' || round.responded === true ? 0 : ms + round.elapsedMs,\n    missed: round.responded === false ? missed + 1 : 0,',
    replace: ' ? 0 : ms + round.elapsedMs,\nmissed: missed + 1,',
    search: 'platform',
    test: 'addons/replica/membership/voter-watch.slow.test.ts',
  },
  {
    name: 'dead-replica-stays',
    title: 'a dead replica is never replaced',
    file: 'addons/replica/membership/dead-replicas.ts',
    find: 'ms >= after && missed >= MISSED_ROUNDS',
    replace: 'ms >= after && missed < 0',
    search: 'platform',
    test: 'addons/replica/membership/gossip-bootstrap.long.test.ts',
  },
];
