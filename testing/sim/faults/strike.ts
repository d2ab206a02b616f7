import { utf8 } from '../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../internal/random.ts';
import { cutSegment, damageEntry, damageSnapshot, deleteSnapshotState } from '../disk/damage.ts';
import type { DiskFault, SimDisk } from '../disk/disk.ts';
import type { FileFault } from '../disk/file-faults.ts';
import type { SimNetwork } from '../network/network.ts';
import { CALM, type NetworkWeather } from '../network/weather.ts';
import { oneOf } from '../world/one-of.ts';
import type { SimNode } from '../world/sim-node.ts';
import type { SupervisedCluster } from '../world/supervised-cluster.ts';
import type { FaultKind } from './fault-kinds.ts';
import { askAsStrangers } from './strangers.ts';

const SLOW_DISK = { minSyncMs: 20, maxSyncMs: 80 };
const DAY_MS = 86_400_000;
/** A snapshot is written and an old one deleted in about so many changes. */
const MAX_GOOD_CHANGES = 7;

/** A burst of commands to one node. */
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

/** Messages go within these groups only. */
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

/** Whom a fault strikes. */
export interface FaultTarget {
  /** The server. */
  readonly node: SimNode;
  /** To and from whom its messages are disturbed, if they are. */
  readonly others: readonly SimNode[];
}

/** A fault as it strikes. */
export interface Strike extends FaultTarget {
  readonly cluster: SupervisedCluster;
  /** Random numbers only for this fault: leaving it out does not change the others. */
  readonly random: Random;
  /** How long it lasts, in milliseconds, if it ends by itself. */
  readonly whileMs: number;
  /** Does something after a delay, unless all faults have ended by then. */
  readonly later: (delayMs: number, act: () => void) => void;
}

/** Does it; gives false when it is not possible now. */
type Fault = (strike: Strike) => unknown;

function pause({ node: { process }, whileMs, later }: Strike): void {
  process?.pause();
  later(whileMs, () => process?.resume());
}

/** Something on the network that ends after a while. */
function onNetwork(
  disturb: (network: SimNetwork, strike: Strike, isOutward: boolean) => void,
): Fault {
  return (strike) => {
    const { network, profile } = strike.cluster.world;
    disturb(network, strike, strike.random.next() < 0.5);
    strike.later(strike.whileMs, () => {
      network.heal();
      network.weather = { ...CALM, spread: profile.spread };
    });
  };
}

function weather(change: Partial<NetworkWeather>): Fault {
  return onNetwork((network, { cluster }) => {
    const { spread } = cluster.world.profile;
    network.weather = { ...CALM, spread, maxDelayMs: 12, ...change };
  });
}

/** Partitions the cluster into two groups; a pair is partitioned from all others together. */
function split(network: SimNetwork, { cluster, node, others, random }: Strike): void {
  const { nodes } = cluster;
  const isPair = others.length === 1 && nodes.length > 2;
  const group = new Set(isPair ? [node, ...others] : nodes.filter(() => random.next() < 0.5));
  for (const a of nodes) {
    for (const b of nodes) if (group.has(a) !== group.has(b)) network.cut(a.address, b.address);
  }
}

/**
 * The addresses of a node and of one of another cluster lead to each other. A server that knows no
 * cluster yet would follow either, so all must have been told theirs.
 */
function mixUpClusters({ cluster, node, random, whileMs, later }: Strike): boolean {
  const { network } = cluster.world;
  const others = cluster.neighbours;
  const other = oneOf(random, others);
  const all = [...cluster.nodes, ...others];
  if (other === undefined || !all.every(({ knowsCluster }) => knowsCluster)) return false;
  network.mixUp(node.address, other.address);
  later(whileMs, () => network.heal());
  return true;
}

/** An address leads elsewhere, or is what another server calls itself. */
function onAddresses(
  disturb: (network: SimNetwork, strike: Strike, other: SimNode) => void,
): Fault {
  return (strike) => {
    const { cluster, node, random, whileMs, later } = strike;
    const { network } = cluster.world;
    const other = oneOf(random, cluster.nodes) ?? node;
    disturb(network, strike, other);
    later(whileMs, () => network.heal());
  };
}

function recycleAddress(isSwapped: boolean): Fault {
  return onAddresses((network, { cluster, node, random }, other) => {
    for (const { address } of cluster.nodes) {
      // Not all have the same old DNS entry.
      if (random.next() < 0.3) continue;
      network.lead(address, node.address, other.address);
      if (isSwapped) network.lead(address, other.address, node.address);
    }
  });
}

/**
 * The leader is cut off while clients write a lot to it. When it returns, the log of the others is
 * shorter than its own, and all of this is to be replaced.
 */
function orphan({ cluster, random, later }: Strike): boolean {
  const leader = cluster.someLeader(random);
  if (leader === undefined) return false;
  isolate(cluster, leader);
  const { network, scheduler } = cluster.world;
  flood(leader, randomInteger(random, 10, 80), `orphan${scheduler.eventsRun}.`);
  later(randomInteger(random, 300, 900), () => network.heal());
  return true;
}

/** Something with one of the disks of a node. */
function onDisk(disturb: (disk: SimDisk, strike: Strike) => void): Fault {
  return (strike) => {
    const [first, second = first] = strike.node.disks;
    const disk = strike.random.next() < 0.5 ? first : second;
    if (disk !== undefined) disturb(disk, strike);
  };
}

/** A snapshot is written in several changes of files, and any of them may fail. */
function onFiles(fault: FileFault): Fault {
  return ({ node, random }) => {
    // The change that cleans up after a failure may fail, too.
    const after = randomInteger(random, 0, MAX_GOOD_CHANGES);
    node.disk.fileFaults.plan(fault, after, random.next() < 0.3 ? 2 : 1);
    if (random.next() < 0.3) node.disk.fileFaults.failRead(randomInteger(random, 1, 8));
  };
}

function nextWrite(fault: DiskFault): Fault {
  return onDisk((disk) => {
    disk.nextFault = fault;
  });
}

/**
 * Damages what is on a disk. The node stops for good when it finds out, so at most a minority may
 * be damaged in a run, and nobody may leave the cluster meanwhile: see `docs/maintainers/how-it-is-tested.md`.
 */
function rot(damage: (strike: Strike) => boolean): Fault {
  return (strike) => {
    const { nodes, world } = strike.cluster;
    const damaged = nodes.filter(({ isDamaged }) => isDamaged);
    const bearable = Math.floor((world.profile.nodes - 1) / 2);
    const node = damaged.length < bearable ? strike.node : damaged[0];
    const { memberChanges, userRestores } = world.profile;
    if (memberChanges || userRestores || bearable === 0 || node === undefined) return false;
    return damage({ ...strike, node });
  };
}

/** What each kind of fault does. */
const faults: Readonly<Record<FaultKind, Fault>> = {
  kill: ({ cluster, node, random, whileMs }) => {
    if (random.next() < 0.5) cluster.world.network.proxies.add(node.address);
    cluster.crash(node, 'kill', whileMs);
  },
  'power-loss': ({ cluster, node, whileMs }) => cluster.crash(node, 'power-loss', whileMs),
  'kill-then-power-loss': ({ cluster, node, random, whileMs, later }) => {
    cluster.crash(node, 'kill', 1);
    later(randomInteger(random, 2, 60), () => cluster.crash(node, 'power-loss', whileMs));
  },
  blackout: ({ cluster, whileMs }) => {
    for (const node of cluster.nodes) cluster.crash(node, 'power-loss', whileMs);
  },
  pause,
  stutter: (strike) => {
    const { random, whileMs, later } = strike;
    for (let atMs = 1; atMs < whileMs; atMs += 25) {
      later(atMs, () => pause({ ...strike, whileMs: randomInteger(random, 1, 24) }));
    }
  },
  'clock-jump': ({ node, random }) => {
    const ms = randomInteger(random, 1, DAY_MS);
    node.process?.jump(random.next() < 0.5 ? ms : -ms);
  },

  isolate: onNetwork((network, { node, others }) => {
    for (const { address } of others) {
      network.cut(node.address, address);
      network.cut(address, node.address);
    }
  }),
  'one-way': onNetwork((network, { node, others }, isOutward) => {
    for (const { address } of others) {
      if (isOutward) network.cut(node.address, address);
      else network.cut(address, node.address);
    }
  }),
  split: onNetwork(split),
  'slow-link': onNetwork((network, { node, others }) => {
    for (const { address } of others) network.slowDown(node.address, address, 20);
  }),
  'stalled-link': onNetwork((network, { node, others, whileMs }) => {
    for (const { address } of others) network.stall(node.address, address, whileMs);
  }),
  loss: weather({ drop: 0.2 }),
  duplication: weather({ duplicate: 0.3 }),
  reordering: weather({ straggle: 0.3 }),
  storm: weather({ drop: 0.15, duplicate: 0.1, straggle: 0.1 }),
  reset: onNetwork((network, { node, random }, proxyCloses) => {
    if (random.next() < 0.5) network.proxies.restart(node.address);
    network.reset(node.address, proxyCloses);
  }),
  'reset-in-snapshot': ({ cluster, random }) => {
    const chunks = randomInteger(random, 1, 4);
    cluster.world.network.breakSnapshotAfter(chunks, random.next() < 0.5);
  },
  stranger: ({ cluster }) => askAsStrangers(cluster),

  'wrong-address': mixUpClusters,
  'wrong-name': onAddresses((network, { node }, other) => {
    network.rename(node.address, other.address);
  }),
  'recycled-address': recycleAddress(false),
  'swapped-addresses': recycleAddress(true),

  refuse: nextWrite('refuse'),
  'sync-fails': nextWrite('sync-fails'),
  'slow-write': nextWrite('stall'),
  hang: onDisk((disk, { cluster, node, whileMs, later }) => {
    disk.nextFault = 'hang';
    later(2 * whileMs, () => cluster.crash(node, 'power-loss', whileMs));
  }),
  'slow-disk': onDisk((disk, { cluster, whileMs, later }) => {
    disk.speed = SLOW_DISK;
    later(whileMs, () => {
      disk.speed = cluster.world.profile.diskSpeed;
    });
  }),
  'full-disk': onDisk((disk, { whileMs, later }) => {
    disk.isFull = true;
    later(whileMs, () => {
      disk.isFull = false;
    });
  }),
  'snapshot-write-fails': onFiles('write-fails'),
  'snapshot-sync-fails': onFiles('sync-fails'),
  'rot-entry': rot(({ node }) => damageEntry(node.disk)),
  'cut-file': rot(({ cluster, node, random, whileMs }) => {
    if (!cutSegment(node.disk)) return false;
    if (random.next() < 0.5) cluster.crash(node, 'kill', whileMs);
    return true;
  }),
  'rot-snapshot': rot(({ cluster, node, random, whileMs }) => {
    const damage = random.next() < 0.3 ? deleteSnapshotState : damageSnapshot;
    if (!damage(node.disk)) return false;
    // A process reads its snapshots when it starts.
    if (random.next() < 0.5) cluster.crash(node, 'kill', whileMs);
    return true;
  }),

  /** The state machine cannot read the snapshots of others, as one of an older version. */
  'unreadable-snapshots': ({ node: { fsm }, whileMs, later }) => {
    if (fsm === null) return;
    fsm.readsOwnOnly = true;
    later(whileMs, () => {
      fsm.readsOwnOnly = false;
    });
  },
  'orphaned-burst': orphan,
  /** Strikes no server: a message is held back. */
  'late-message': () => false,
};

/** A fault that only some programs can have, such as the end of one in order. */
export interface ProgramFault {
  /** What traces call it. */
  readonly name: string;
  readonly strike: Fault;
}

/** Lets a fault strike; false when it is not possible now. */
export function strike(kind: FaultKind | ProgramFault, how: Strike): boolean {
  return (typeof kind === 'string' ? faults[kind] : kind.strike)(how) !== false;
}
