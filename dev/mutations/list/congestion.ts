import type { Mutant } from '../mutant.ts';

/** Mutants that mistake slow for dead, or dead for slow. */
export const congestionMutants: readonly Mutant[] = [
  {
    name: 'snapshot-without-stall-limit',
    title: 'a snapshot on a silent connection waits for its whole scaled timeout',
    file: 'transport/network/snapshot-stream.ts',
    find: 'limitBytes(size, data), stallMs,',
    replace: 'limitBytes(size, data), 0,',
    search: 'raft',
    test: 'transport/network/large-transfers.slow.test.ts',
  },
  {
    name: 'install-abandoned-in-outage',
    title: 'a short outage discards a partial snapshot although no other request is waiting',
    file: 'raft/runtime/snapshot/chunk-pump.ts',
    find: 'sender.isBlockingOthers()',
    replace: 'true',
    search: 'raft',
    test: 'raft/runtime/snapshot/snapshot-receiver.test.ts',
  },
  {
    name: 'large-append-with-plain-timeout',
    title: 'entries that take longer than one timeout to send never arrive',
    file: 'transport/network/network-transport.ts',
    find: 'payloadBytes(args)',
    replace: '0',
    search: 'raft',
    test: 'transport/network/large-transfers.slow.test.ts',
  },
  {
    name: 'vote-waits-for-fsm',
    title: 'a follower whose FSM is behind does not vote when its leader is lost',
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: 'this.#backlogLimit.untilRoom(applied)',
    replace: 'applied',
    search: 'raft',
    test: 'raft/test/replication/congestion.slow.test.ts',
  },
];
