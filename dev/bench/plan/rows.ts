import type { ContenderName } from './contenders.ts';

/** Closed-loop clients in the process of the leader, or of the replica that a contender names. */
export interface LoadRow {
  readonly kind: 'load';
  /** `cold` are writes to processes that have just started, in each round new ones. */
  readonly mode: 'write' | 'read' | 'replica' | 'cold';
  readonly clients: number;
  readonly bytes: number;
  readonly nodes: number;
}

/** The longest time that a client waits for an answer to a write while the leader ends. */
export interface FailoverRow {
  readonly kind: 'failover';
  readonly how: 'kill' | 'SIGTERM';
  readonly timeoutMs: number;
  /** Rounds for each one of other rows, because they are short and differ much. */
  readonly times: number;
}

/** A follower has lost its disk, and gets `entries` again. */
export interface CatchUpRow {
  readonly kind: 'catchUp';
  readonly entries: number;
}

/** All nodes start again on a log of `entries`, until a linearizable read is answered. */
export interface RestartRow {
  readonly kind: 'restart';
  readonly entries: number;
}

/** A follower gets a snapshot of this size. */
export interface InstallRow {
  readonly kind: 'install';
  readonly bytes: number;
}

/** Nothing is asked of the nodes. */
export interface IdleRow {
  readonly kind: 'idle';
}

/** What ratios are meant to come to at least; above 1 the first contender is better. */
export interface Aim {
  /** Of the speeds, or of the times. */
  readonly ratio?: number;
  /** Of the times that the slowest 1 % of the operations take. */
  readonly p99?: number;
}

/** What is measured, and whose medians are compared: ours comes first. */
export type Row = (LoadRow | FailoverRow | CatchUpRow | RestartRow | InstallRow | IdleRow) & {
  readonly name: string;
  readonly contenders: readonly ContenderName[];
  readonly aims?: Readonly<Partial<Record<ContenderName, Aim>>>;
  /** What the first contender is meant to take at most, whatever the others take. */
  readonly limitMs?: number;
};

/** The name of the row that measures gossip; it has no contenders. */
export const DISCOVERY = 'discovery with 10 members, and with 100 and 500 simulated ones';

type Aims = Row['aims'];

const PAIR = ['ours', 'wal'] as const;
const WITH_BOLT = [...PAIR, 'bolt'] as const;
const DURABLE = ['ours', 'oursBest', 'wal', 'walBest', 'bolt'] as const;
const IN_MEMORY = ['oursInMemory', 'goInMemory'] as const;

const WHAT = {
  write: 'writes',
  read: 'linear reads',
  replica: 'writes through a replica',
  cold: 'writes',
};

function load(
  mode: LoadRow['mode'],
  clients: number,
  bytes: number,
  contenders: readonly ContenderName[],
  aims: Aims = {},
  nodes = 3,
): Row {
  const size = mode === 'read' ? '' : ` of ${bytes} B`;
  const memory = contenders === IN_MEMORY ? ' in memory' : '';
  const where = mode === 'cold' ? ' in the first ten seconds' : memory;
  const count = `${nodes} ${nodes === 1 ? 'node' : 'nodes'}`;
  const name = `${clients} × ${WHAT[mode]}${size}${where}, ${count}`;
  return { kind: 'load', mode, clients, bytes, nodes, name, contenders, aims };
}

function writes(): Row[] {
  const rows = [
    load('write', 1, 256, WITH_BOLT, { wal: { ratio: 1.5 } }),
    load('cold', 1, 256, PAIR, { wal: { ratio: 1.2 } }),
    load('write', 16, 256, PAIR),
    load('write', 64, 256, WITH_BOLT, { wal: { ratio: 3, p99: 1 } }),
    load('write', 256, 256, PAIR),
    load('write', 1024, 256, DURABLE, { wal: { ratio: 4 }, walBest: { ratio: 2.5 } }),
  ];
  for (const [bytes, ratio] of [
    [4096, 1.3],
    [65_536, 1.1],
  ] as const) {
    const aims = { wal: { ratio, p99: 1 } };
    for (const clients of [16, 64, 256]) rows.push(load('write', clients, bytes, PAIR, aims));
  }
  for (const clients of [64, 1024]) rows.push(load('write', clients, 16, PAIR));
  for (const nodes of [1, 5]) rows.push(load('write', 64, 256, PAIR, {}, nodes));
  for (const clients of [1, 64]) rows.push(load('write', clients, 256, IN_MEMORY));
  return rows;
}

/** Quorate beside itself: an aim below 1 is what the first one may cost. */
function ownPairs(): Row[] {
  const longLog = load('write', 256, 256, ['oursLong', 'oursShort'], { oursShort: { ratio: 0.9 } });
  // The slowest writes may take 1.5 times as long.
  const behind = load('write', 64, 256, ['oursBehind', 'oursLevel'], { oursLevel: { p99: 0.67 } });
  const through = ['follower', 'leader'] as const;
  return [
    { ...longLog, name: '256 × writes of 256 B, 3 nodes, a long log' },
    { ...behind, name: '64 × writes of 256 B, 3 nodes, one catches up' },
    load('replica', 1, 256, through, { leader: { ratio: 0.67 } }),
    load('replica', 64, 256, through, { leader: { ratio: 0.7 } }),
  ];
}

function failovers(): Row[] {
  const killed = { kind: 'failover', how: 'kill', contenders: PAIR } as const;
  return [
    {
      ...killed,
      timeoutMs: 1000,
      times: 10,
      name: 'leader killed with -9, longest wait of a client',
      aims: { wal: { ratio: 10 } },
    },
    {
      ...killed,
      timeoutMs: 1000,
      times: 4,
      name: 'leader killed behind a proxy, longest wait of a client',
      contenders: ['oursProxied', 'ours'],
      // It may take 1.5 times as long.
      aims: { ours: { ratio: 0.67 } },
    },
    {
      ...killed,
      timeoutMs: 200,
      times: 2,
      name: 'leader killed with -9, timeouts of 200 ms',
    },
    {
      kind: 'failover',
      how: 'SIGTERM',
      timeoutMs: 1000,
      times: 2,
      name: 'leader stopped with SIGTERM, longest wait of a client',
      contenders: ['ours', 'wal', 'walTransfer'],
      limitMs: 100,
    },
  ];
}

/** Every row of the table in docs/performance.md. */
export function allRows(): Row[] {
  const entries = 1_000_000;
  return [
    ...writes(),
    load('read', 64, 256, PAIR),
    ...failovers(),
    {
      kind: 'catchUp',
      entries,
      name: 'catch-up of a follower, 1,000,000 entries',
      contenders: PAIR,
      aims: { wal: { ratio: 3 } },
    },
    {
      kind: 'install',
      bytes: 2 ** 30,
      name: 'install of a snapshot of 1 GiB',
      contenders: PAIR,
      aims: { wal: { ratio: 1.5 } },
    },
    {
      kind: 'restart',
      entries,
      name: 'restart on 1,000,000 entries, to the first answered read',
      contenders: PAIR,
      aims: { wal: { ratio: 3.3 } },
    },
    ...ownPairs(),
    { kind: 'idle', name: 'memory of an idle node', contenders: PAIR },
  ];
}

/** The same kinds of rows, so small that all of them take two minutes. */
export function quickRows(): Row[] {
  const contenders = PAIR;
  const killed = { kind: 'failover', how: 'kill', timeoutMs: 200, times: 1, contenders } as const;
  return [
    load('write', 64, 256, contenders),
    load('write', 64, 256, IN_MEMORY),
    load('cold', 1, 256, ['ours']),
    load('read', 16, 256, contenders),
    load('replica', 16, 256, ['follower', 'leader']),
    { ...killed, name: 'leader killed with -9' },
    { ...killed, how: 'SIGTERM', name: 'leader stopped with SIGTERM' },
    { kind: 'catchUp', entries: 2000, name: 'catch-up of 2,000 entries', contenders },
    { kind: 'restart', entries: 2000, name: 'restart on 2,000 entries', contenders },
    { kind: 'install', bytes: 2 ** 24, name: 'install of 16 MiB', contenders },
  ];
}
