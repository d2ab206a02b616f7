import type { Kind } from '../../processes/cluster/peer-process.ts';

/** A kind of node with a kind of store and settings. */
export interface Contender {
  readonly name: string;
  readonly kind: Kind;
  readonly store: string;
  readonly config: object;
  /** Entries in the `LogCache` of a Go node, if not as many as Go services have. */
  readonly cachedEntries?: number;
  /** What its log holds before anything is measured. */
  readonly log?: LogLength;
  /** In each round a follower has lost its disk, and gets the log again. */
  readonly hasFollowerBehind?: boolean;
  /** It asks for a leadership transfer before it stops. */
  readonly transfersFirst?: boolean;
  /** Each link leads through a proxy, which accepts connections also when its node is dead. */
  readonly hasProxies?: boolean;
  /** Clients write on a replica of `quorate/replica`: on the one that leads, or on another one. */
  readonly role?: Role;
}

/** Entries in a log, and the size of each. */
export interface LogLength {
  readonly entries: number;
  readonly bytes: number;
}

/** What a replica is to its cluster. */
export type Role = 'leader' | 'follower';

/** The documented settings for throughput. */
const BEST = { maxAppendEntries: 1024, batchApplyCh: true };

const all = {
  ours: { name: 'quorate', kind: 'ts', store: 'wal', config: {} },
  oursBest: { name: 'quorate, best', kind: 'ts', store: 'wal', config: BEST },
  oursLong: {
    name: 'quorate, 3 million entries in the log',
    kind: 'ts',
    store: 'wal',
    config: BEST,
    log: { entries: 3_000_000, bytes: 256 },
  },
  oursShort: {
    name: 'quorate, 100 thousand entries in the log',
    kind: 'ts',
    store: 'wal',
    config: BEST,
    log: { entries: 100_000, bytes: 256 },
  },
  oursBehind: {
    name: 'quorate, a follower 5 GB behind',
    kind: 'ts',
    store: 'wal',
    config: {},
    log: { entries: 80_000, bytes: 65_536 },
    hasFollowerBehind: true,
  },
  oursLevel: { name: 'quorate, no follower behind', kind: 'ts', store: 'wal', config: {} },
  oursProxied: {
    name: 'quorate, behind proxies',
    kind: 'ts',
    store: 'wal',
    config: {},
    hasProxies: true,
  },
  oursInMemory: { name: 'quorate, in memory', kind: 'ts', store: 'inmem', config: {} },
  follower: { name: 'a following replica', kind: 'ts', store: 'wal', config: {}, role: 'follower' },
  leader: { name: 'the leading replica', kind: 'ts', store: 'wal', config: {}, role: 'leader' },
  wal: { name: 'Go, raft-wal', kind: 'go', store: 'wal', config: {} },
  walTransfer: {
    name: 'Go, raft-wal, LeadershipTransfer first',
    kind: 'go',
    store: 'wal',
    config: {},
    transfersFirst: true,
  },
  walBest: {
    name: 'Go, raft-wal, best',
    kind: 'go',
    store: 'wal',
    config: BEST,
    // The usual cache is smaller than one batch of these settings.
    cachedEntries: 8 * BEST.maxAppendEntries,
  },
  bolt: { name: 'Go, BoltDB', kind: 'go', store: 'boltdb', config: {} },
  goInMemory: { name: 'Go, in memory', kind: 'go', store: 'inmem', config: {} },
} as const satisfies Record<string, Contender>;

/** What a row names its contenders by. */
export type ContenderName = keyof typeof all;

export const contenders: Readonly<Record<ContenderName, Contender>> = all;
