import { CHANGES, OLD_DISKS } from '../sim/raft/scripts/narrow-profiles.ts';
import { sendNewerForeignEntries } from '../sim/raft/scripts/old-disks.ts';
import type { Mutant } from './mutant.ts';

const FILE = 'raft/core/admit/cluster-id.ts';

/** Bugs in telling clusters apart. */
export const brokenClusters: readonly Mutant[] = [
  {
    name: 'stranger-is-followed',
    title: 'a request of another cluster counts when its term is newer',
    file: 'raft/core/admit/sender-identity.ts',
    find: '  if (isOfAnotherCluster(node, request.rpcHeader)) {',
    replace:
      "  const isNewer = 'term' in request && request.term > node.currentTerm;\n" +
      '  if (isOfAnotherCluster(node, request.rpcHeader) && !isNewer) {',
    run: { faults: ['wrong-address'], faultEveryMs: 100, profile: { neighbours: 3 } },
    seeds: 100,
  },
  {
    name: 'cluster-id-from-header',
    title: 'a server adopts the cluster ID of every sender',
    file: 'raft/core/admit/sender-identity.ts',
    find: '  return !!clusterID &&',
    replace:
      "  if (clusterID && node.clusterID === '') {\n" +
      '    node.clusterID = utf8ToString(clusterID);\n' +
      '    node.self.header = { ...node.self.header, clusterID };\n' +
      '  }\n' +
      '  return !!clusterID &&',
    run: { faults: ['stranger'], faultEveryMs: 50 },
    seeds: 20,
  },
  {
    name: 'cluster-id-before-commit',
    title: 'a cluster ID counts as soon as it is in the log',
    file: FILE,
    find: '  node.proposedClusterID ??= proposedIn(entry);',
    replace:
      '  node.proposedClusterID ??= proposedIn(entry);\n' +
      '  const proposed = node.proposedClusterID;\n' +
      "  if (node.clusterID === '') setClusterID(node, proposed?.clusterID ?? '');",
    run: { faults: ['isolate', 'kill', 'one-way'], faultEveryMs: 80, durationMs: 800 },
    seeds: 400,
  },
  {
    name: 'cluster-id-of-half-a-log',
    title: 'a leader whose log has lost its beginning makes a cluster ID',
    file: FILE,
    find: ' || !isWholeLog) return null;',
    replace: ') return null;',
    run: {
      faults: ['kill', 'isolate'],
      profile: { ...CHANGES, oldNodes: true, trailingLogs: 0, snapshotThreshold: 1 },
    },
    seeds: 400,
  },
  {
    name: 'cluster-id-lost-in-snapshot',
    title: 'a server that is filled by a snapshot does not learn its cluster',
    file: 'raft/core/snapshot/install-snapshot.ts',
    find: "  if (clusterID !== '') adoptClusterID(node, clusterID, out);\n",
    replace: '',
    run: { profile: { ...CHANGES, trailingLogs: 0, snapshotThreshold: 1 } },
    seeds: 200,
  },
  {
    name: 'log-of-a-stranger-not-asked-for',
    title: 'a leader that is no member and knows no cluster ID is believed to have the same log',
    file: 'raft/core/admit/log-comparison.ts',
    find: '  if (id === node.comparedLeader) return null;',
    replace: "  if (id !== 'nobody') return null;",
    run: { faults: [], script: sendNewerForeignEntries, profile: OLD_DISKS },
    seeds: 20,
  },
  {
    name: 'shared-entries-not-compared',
    title: 'entries of one index and term count as the same, whatever is in them',
    file: 'raft/core/admit/log-comparison.ts',
    find: '  return one.type === other.type && bytesEqual',
    replace: '  return one.type >= 0 || bytesEqual',
    run: { faults: [], script: sendNewerForeignEntries, profile: OLD_DISKS },
    seeds: 20,
  },
];
