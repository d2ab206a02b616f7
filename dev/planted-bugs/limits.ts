import { utf8 } from '../../internal/bytes.ts';
import type { Random } from '../../internal/random.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { type Log, LogType } from '../../raft/ports/log.ts';
import { AppendEntriesRequest, RequestVoteRequest } from '../../raft/ports/messages.ts';
import type { SimCluster } from '../../testing/sim/world/cluster.ts';
import type { SimNode } from '../../testing/sim/world/sim-node.ts';
import type { Mutant } from './mutant.ts';

const STEADY = { nodes: 3, spares: 0, memberChanges: false, mixedConfigs: false };
const rpcHeader = { protocolVersion: 3, id: utf8('stranger'), addr: utf8('sim:stranger') };

/** Does something to every server, three times in a run. */
function toAll(act: (cluster: SimCluster, node: SimNode) => void) {
  return (cluster: SimCluster, _random: Random): void => {
    for (const ms of [500, 900, 1300]) {
      cluster.world.scheduler.schedule(ms, () => {
        for (const node of cluster.nodes) act(cluster, node);
      });
    }
  };
}

/** Entries from the first on, none of which is what the cluster has committed. */
const contradict = toAll(({ world }, { address, raft }) => {
  const term = (raft?.currentTerm() ?? 0) + 1;
  const entry = (index: number): Log => {
    const data = utf8('k=stranger');
    const type = LogType.LogCommand;
    return { index, term, type, data, extensions: null, appendedAt: ZERO_TIME };
  };
  const request = new AppendEntriesRequest({ rpcHeader, term, entries: [1, 2, 3].map(entry) });
  world.network.intrude(address, request);
});

/** A request for votes in the last term there is. */
const burnTerms = toAll(({ world }, { address }) => {
  const term = Number.MAX_SAFE_INTEGER;
  const last = { lastLogIndex: 2 ** 40, lastLogTerm: term };
  const request = new RequestVoteRequest({ rpcHeader, term, ...last, leadershipTransfer: true });
  world.network.intrude(address, request);
});

/** A command for which the state machine has a bug. */
const poison = toAll((_cluster, { process, raft }) => {
  process?.deliver(0, () => void raft?.apply(utf8('poison')));
});

/** Limits that were forgotten: one request ends every server. */
export const brokenLimits: readonly Mutant[] = [
  {
    name: 'contradiction-believed',
    title: 'a leader that contradicts what is committed is followed',
    file: 'raft/core/replication/append-entries.ts',
    find: ' ?? validateHistory(node, request, now.ms)',
    replace: '',
    run: { faults: [], script: contradict, profile: STEADY },
    seeds: 10,
  },
  {
    name: 'any-term-believed',
    title: 'a term is followed that no election can have reached',
    file: 'raft/core/admit/term-limit.ts',
    find: 'if (term <= limit || isEmpty) return null;',
    replace: 'if (term >= 0 || isEmpty) return null;',
    run: { faults: [], script: burnTerms, profile: STEADY },
    seeds: 10,
  },
  {
    name: 'command-unchecked',
    title: 'a command is appended that the state machine refuses',
    file: 'raft/validate-command.ts',
    find: 'if (!isCheckingFSM(fsm)) return null;',
    replace: 'if (!isCheckingFSM(fsm) || limitBytes > 0) return null;',
    run: { faults: [], script: poison, profile: STEADY },
    seeds: 10,
  },
  {
    name: 'lease-without-heartbeats',
    title: 'heartbeats are too rare for the lease of the leader',
    file: 'raft/core/timers.ts',
    find: 'Math.min(config.heartbeatTimeoutMs / 10, config.leaderLeaseTimeoutMs / 5)',
    replace: 'config.heartbeatTimeoutMs / 10',
    run: {
      faults: [],
      profile: { ...STEADY, heartbeatTimeoutMs: 1000, electionTimeoutMs: 1000, leaseTimeoutMs: 15 },
    },
    seeds: 10,
  },
];
