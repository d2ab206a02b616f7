import { utf8 } from '../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../internal/random.ts';
import {
  corruptEntry,
  corruptSnapshot,
  deleteSnapshotState,
  truncateSegment,
} from '../disk/corruption.ts';
import type { DiskFault, SimDisk } from '../disk/disk.ts';
import type { FileFault } from '../disk/file-faults.ts';
import { HEALTHY_NETWORK, type NetworkConditions } from '../network/conditions.ts';
import type { SimNetwork } from '../network/network.ts';
import { oneOf } from '../world/one-of.ts';
import type { SimNode } from '../world/sim-node.ts';
import type { SupervisedCluster } from '../world/supervised-cluster.ts';
import type { FaultKind } from './fault-kinds.ts';
import { sendForeignRequests } from './foreign-requests.ts';

const SLOW_DISK = { minSyncMs: 20, maxSyncMs: 80 };
const DAY_MS = 86_400_000;
/** Roughly the number of file operations needed to write a snapshot and delete an old one. */
const MAX_GOOD_CHANGES = 7;

/** Sends a burst of commands to one node. */
export function flood({ process, raft }: SimNode, count: number, tag: string): void {
  process?.deliver(0, () => {
    for (let i = 0; i < count; i += 1) raft?.apply(utf8(`${tag}${i}=${tag}`));
  });
}

/** Cuts all links of a node, in both directions. */
export function isolate({ nodes, world }: SupervisedCluster, { address }: SimNode): void {
  for (const other of nodes) {
    world.network.cut(address, other.address);
    world.network.cut(other.address, address);
  }
}

/** Partitions the network so that messages flow only within each group. */
export function partition(
  cluster: SupervisedCluster,
  ...groups: readonly (readonly SimNode[])[]
): void {
  const { network } = cluster.world;
  for (const group of groups) {
    for (const a of group) {
      for (const b of cluster.nodes) {
        if (group.includes(b)) continue;
        network.cut(a.address, b.address);
        network.cut(b.address, a.address);
      }
    }
  }
}

/** The target of a fault. */
export interface FaultTarget {
  /** The server. */
  readonly node: SimNode;
  /** The peers whose links to the server a network fault affects. */
  readonly others: readonly SimNode[];
}

/** The parameters of one fault injection. */
export interface FaultContext extends FaultTarget {
  readonly cluster: SupervisedCluster;
  /** A separate random stream, so that omitting this fault does not affect the others. */
  readonly random: Random;
  /** The duration of a temporary fault, in milliseconds. */
  readonly durationMs: number;
  /** Schedules a callback, which is skipped if fault injection has stopped by then. */
  readonly later: (delayMs: number, act: () => void) => void;
}

/** Injects a fault. Returns false if it is not currently applicable. */
type Fault = (context: FaultContext) => unknown;

function pause({ node: { process }, durationMs, later }: FaultContext): void {
  process?.pause();
  later(durationMs, () => process?.resume());
}

/** Creates a temporary network fault. */
function networkFault(
  disturb: (network: SimNetwork, context: FaultContext, isOutward: boolean) => void,
): Fault {
  return (context) => {
    const { network, profile } = context.cluster.world;
    disturb(network, context, context.random.next() < 0.5);
    context.later(context.durationMs, () => {
      network.heal();
      network.conditions = { ...HEALTHY_NETWORK, spread: profile.spread };
    });
  };
}

function degradeNetwork(change: Partial<NetworkConditions>): Fault {
  return networkFault((network, { cluster }) => {
    const { spread } = cluster.world.profile;
    network.conditions = { ...HEALTHY_NETWORK, spread, maxDelayMs: 12, ...change };
  });
}

/** Partitions the cluster into two groups; a pair is partitioned from all others together. */
function split(network: SimNetwork, { cluster, node, others, random }: FaultContext): void {
  const { nodes } = cluster;
  const isPair = others.length === 1 && nodes.length > 2;
  const group = new Set(isPair ? [node, ...others] : nodes.filter(() => random.next() < 0.5));
  for (const a of nodes) {
    for (const b of nodes) if (group.has(a) !== group.has(b)) network.cut(a.address, b.address);
  }
}

/**
 * Swaps a node's address with that of a node in another cluster. All servers must already know
 * their cluster ID, because a server without one would follow either leader.
 */
function swapClusterAddresses({ cluster, node, random, durationMs, later }: FaultContext): boolean {
  const { network } = cluster.world;
  const others = cluster.neighbors;
  const other = oneOf(random, others);
  const all = [...cluster.nodes, ...others];
  if (other === undefined || !all.every(({ knowsCluster }) => knowsCluster)) return false;
  network.swapAddresses(node.address, other.address);
  later(durationMs, () => network.heal());
  return true;
}

/** Creates a fault that misroutes an address or makes a server advertise the wrong one. */
function addressFault(
  disturb: (network: SimNetwork, context: FaultContext, other: SimNode) => void,
): Fault {
  return (context) => {
    const { cluster, node, random, durationMs, later } = context;
    const { network } = cluster.world;
    const other = oneOf(random, cluster.nodes) ?? node;
    disturb(network, context, other);
    later(durationMs, () => network.heal());
  };
}

function recycleAddress(isSwapped: boolean): Fault {
  return addressFault((network, { cluster, node, random }, other) => {
    for (const { address } of cluster.nodes) {
      // Only some nodes have the stale DNS entry.
      if (random.next() < 0.3) continue;
      network.redirect(address, node.address, other.address);
      if (isSwapped) network.redirect(address, other.address, node.address);
    }
  });
}

/**
 * Isolates the leader during a burst of writes. When the partition heals, its log is longer than
 * the others' and its whole uncommitted tail must be replaced.
 */
function orphanWrites({ cluster, random, later }: FaultContext): boolean {
  const leader = cluster.someLeader(random);
  if (leader === undefined) return false;
  isolate(cluster, leader);
  const { network, scheduler } = cluster.world;
  flood(leader, randomInteger(random, 10, 80), `orphan${scheduler.eventsRun}.`);
  later(randomInteger(random, 300, 900), () => network.heal());
  return true;
}

/** Creates a fault on one of a node's disks. */
function diskFault(disturb: (disk: SimDisk, context: FaultContext) => void): Fault {
  return (context) => {
    const [first, second = first] = context.node.disks;
    const disk = context.random.next() < 0.5 ? first : second;
    if (disk !== undefined) disturb(disk, context);
  };
}

/** Creates a fault that fails a random file operation while a snapshot is written. */
function fileFault(fault: FileFault): Fault {
  return ({ node, random }) => {
    // The cleanup after a failure may also fail.
    const after = randomInteger(random, 0, MAX_GOOD_CHANGES);
    node.disk.fileFaults.plan(fault, after, random.next() < 0.3 ? 2 : 1);
    if (random.next() < 0.3) node.disk.fileFaults.failRead(randomInteger(random, 1, 8));
  };
}

function nextWrite(fault: DiskFault): Fault {
  return diskFault((disk) => {
    disk.nextFault = fault;
  });
}

/**
 * Creates a disk corruption fault. A node stops permanently when it detects corruption, so a run
 * may corrupt only a minority and must not remove servers. See
 * `docs/maintainers/testing.md`.
 */
function corruptionFault(corrupt: (context: FaultContext) => boolean): Fault {
  return (context) => {
    const { nodes, world } = context.cluster;
    const corrupted = nodes.filter(({ isCorrupt }) => isCorrupt);
    const tolerated = Math.floor((world.profile.nodes - 1) / 2);
    const node = corrupted.length < tolerated ? context.node : corrupted[0];
    const { memberChanges, userRestores } = world.profile;
    if (memberChanges || userRestores || tolerated === 0 || node === undefined) return false;
    return corrupt({ ...context, node });
  };
}

/** The implementation of each fault kind. */
const faults: Readonly<Record<FaultKind, Fault>> = {
  kill: ({ cluster, node, random, durationMs }) => {
    if (random.next() < 0.5) cluster.world.network.proxies.add(node.address);
    cluster.crash(node, 'kill', durationMs);
  },
  'power-loss': ({ cluster, node, durationMs }) => cluster.crash(node, 'power-loss', durationMs),
  'kill-then-power-loss': ({ cluster, node, random, durationMs, later }) => {
    cluster.crash(node, 'kill', 1);
    later(randomInteger(random, 2, 60), () => cluster.crash(node, 'power-loss', durationMs));
  },
  blackout: ({ cluster, durationMs }) => {
    for (const node of cluster.nodes) cluster.crash(node, 'power-loss', durationMs);
  },
  pause,
  stutter: (context) => {
    const { random, durationMs, later } = context;
    for (let atMs = 1; atMs < durationMs; atMs += 25) {
      later(atMs, () => pause({ ...context, durationMs: randomInteger(random, 1, 24) }));
    }
  },
  'clock-jump': ({ node, random }) => {
    const ms = randomInteger(random, 1, DAY_MS);
    node.process?.jump(random.next() < 0.5 ? ms : -ms);
  },

  isolate: networkFault((network, { node, others }) => {
    for (const { address } of others) {
      network.cut(node.address, address);
      network.cut(address, node.address);
    }
  }),
  'one-way': networkFault((network, { node, others }, isOutward) => {
    for (const { address } of others) {
      if (isOutward) network.cut(node.address, address);
      else network.cut(address, node.address);
    }
  }),
  split: networkFault(split),
  'slow-link': networkFault((network, { node, others }) => {
    for (const { address } of others) network.slowDown(node.address, address, 20);
  }),
  'stalled-link': networkFault((network, { node, others, durationMs }) => {
    for (const { address } of others) network.stall(node.address, address, durationMs);
  }),
  loss: degradeNetwork({ drop: 0.2 }),
  duplication: degradeNetwork({ duplicate: 0.3 }),
  reordering: degradeNetwork({ straggle: 0.3 }),
  storm: degradeNetwork({ drop: 0.15, duplicate: 0.1, straggle: 0.1 }),
  reset: networkFault((network, { node, random }, proxyCloses) => {
    if (random.next() < 0.5) network.proxies.restart(node.address);
    network.reset(node.address, proxyCloses);
  }),
  'reset-in-snapshot': ({ cluster, random }) => {
    const chunks = randomInteger(random, 1, 4);
    cluster.world.network.breakSnapshotAfter(chunks, random.next() < 0.5);
  },
  'non-member': ({ cluster }) => sendForeignRequests(cluster),

  'wrong-address': swapClusterAddresses,
  'wrong-name': addressFault((network, { node }, other) => {
    network.advertiseAs(node.address, other.address);
  }),
  'recycled-address': recycleAddress(false),
  'swapped-addresses': recycleAddress(true),

  refuse: nextWrite('refuse'),
  'sync-fails': nextWrite('sync-fails'),
  'slow-write': nextWrite('stall'),
  hang: diskFault((disk, { cluster, node, durationMs, later }) => {
    disk.nextFault = 'hang';
    later(2 * durationMs, () => cluster.crash(node, 'power-loss', durationMs));
  }),
  'slow-disk': diskFault((disk, { cluster, durationMs, later }) => {
    disk.speed = SLOW_DISK;
    later(durationMs, () => {
      disk.speed = cluster.world.profile.diskSpeed;
    });
  }),
  'full-disk': diskFault((disk, { durationMs, later }) => {
    disk.isFull = true;
    later(durationMs, () => {
      disk.isFull = false;
    });
  }),
  'snapshot-write-fails': fileFault('write-fails'),
  'snapshot-sync-fails': fileFault('sync-fails'),
  'corrupt-entry': corruptionFault(({ node }) => corruptEntry(node.disk)),
  'truncate-file': corruptionFault(({ cluster, node, random, durationMs }) => {
    if (!truncateSegment(node.disk)) return false;
    if (random.next() < 0.5) cluster.crash(node, 'kill', durationMs);
    return true;
  }),
  'corrupt-snapshot': corruptionFault(({ cluster, node, random, durationMs }) => {
    const corrupt = random.next() < 0.3 ? deleteSnapshotState : corruptSnapshot;
    if (!corrupt(node.disk)) return false;
    // A process reads its snapshots when it starts.
    if (random.next() < 0.5) cluster.crash(node, 'kill', durationMs);
    return true;
  }),

  /**
   * The FSM rejects other servers' snapshots, as an older version would. It can do so only while
   * the sink is open, which requires a readable sink. A starting node reads only its own snapshots.
   */
  'unreadable-snapshots': ({ node: { fsm, raft, profile }, durationMs, later }) => {
    if (fsm === null || raft === null || !profile.readableSinks) return;
    fsm.rejectsForeignSnapshots = true;
    later(durationMs, () => {
      fsm.rejectsForeignSnapshots = false;
    });
  },
  'orphaned-burst': orphanWrites,
  /** Targets no server; the injector delays a message instead. */
  'late-message': () => false,
};

/** A program-specific fault, such as a graceful shutdown. */
export interface ProgramFault {
  /** The name shown in traces. */
  readonly name: string;
  readonly inject: Fault;
}

/** Injects a fault. Returns false if it is not currently applicable. */
export function injectFault(kind: FaultKind | ProgramFault, context: FaultContext): boolean {
  return (typeof kind === 'string' ? faults[kind] : kind.inject)(context) !== false;
}
