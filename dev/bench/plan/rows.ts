import {
  type Contender,
  contenders,
  type NodeContender,
  type ReplicaContender,
} from './contenders.ts';

/** Two contenders that take turns: ours, and the one that it is compared with. */
export type Pair<T> = readonly [ours: T, theirs: T];

interface Compared<T extends Contender> {
  /** What `--only` knows the row by: a group, a slash and a name. */
  readonly id: string;
  readonly name: string;
  readonly pair: Pair<T>;
  /** How many times as good ours is meant to be, at least. */
  readonly aim?: number;
  /** "No Raft" takes turns with the two. Only for writes. */
  readonly hasLimit?: boolean;
  /** Each contender is under load for so long before its rounds count. */
  readonly warmAfterSeconds?: number;
}

/** Clients that each begin an act when their last one is done. */
export interface Clients {
  /** A read is linearizable. `lock` takes the one lock that all want, and releases it at once. */
  readonly act: 'write' | 'read' | 'lock';
  readonly clients: number;
  readonly bytes: number;
}

/** One replica whose map has `keys` values of `bytes` each. `aim` is that of its start. */
export interface LargeState {
  readonly keys: number;
  readonly bytes: number;
  readonly snapshotAim: number;
  readonly maxHeapMB: number;
}

/** What only plain nodes are measured with. */
export type NodeTask =
  /** Clients of processes that have just started, in each round new ones. */
  | ({ readonly kind: 'cold' } & Clients)
  /** The longest time that a client waits for an answer to a write while the leader ends. */
  | { readonly kind: 'failover'; readonly how: 'kill' | 'SIGTERM' }
  /** A follower has lost its disk, and gets `entries` again. */
  | { readonly kind: 'catchUp'; readonly entries: number }
  /** All nodes start again on a log of `entries`, until a linearizable read is answered. */
  | { readonly kind: 'restart'; readonly entries: number }
  /** A follower gets a snapshot of this size. */
  | { readonly kind: 'install'; readonly bytes: number }
  /** The memory of a leader of which nothing is asked. */
  | { readonly kind: 'idle' };

/** What is measured, and whose medians are compared. */
export type Row =
  | (Compared<Contender> & { readonly kind: 'load' } & Clients)
  | (Compared<ReplicaContender> & { readonly kind: 'large' } & LargeState)
  | (Compared<NodeContender> & NodeTask);

const { node, go, replica, etcd } = contenders;
const WITH_GO = [node, go] as const;
const WITH_BOLT = [contenders.lmdb, contenders.bolt] as const;
const WITH_ETCD = [replica, etcd] as const;
const MAPS = [contenders.durable, contenders.inMemory] as const;
const KIB = 1024;
const USUAL_BYTES = 256;
const WHO = { write: 'writer', read: 'linearizable reader', lock: 'lock waiter' };

function load(
  id: string,
  pair: Pair<Contender>,
  act: Clients['act'],
  clients: number,
  bytes = USUAL_BYTES,
): Row {
  const who = `${clients.toLocaleString('en')} ${WHO[act]}${clients === 1 ? '' : 's'}`;
  const size = bytes < KIB ? `${bytes} B` : `${bytes / KIB} KiB`;
  const name = act === 'write' ? `${who}, ${size}` : who;
  return { kind: 'load', id, name, pair, act, clients, bytes };
}

/** The rows of the table in docs/performance.md. `divisor` makes logs and states smaller. */
export function usualRows(divisor: number): Row[] {
  const entries = 300_000 / divisor;
  const log = `${entries.toLocaleString('en')} entries`;
  const large = { keys: 1_000_000 / divisor, bytes: 1000, snapshotAim: 100, maxHeapMB: 100 };
  const pair = WITH_GO;
  const besideGo = (id: string, aim: number, writers: number, bytes?: number): Row => ({
    ...load(id, pair, 'write', writers, bytes),
    aim,
    hasLimit: true,
  });
  return [
    { ...load('etcd/1', WITH_ETCD, 'write', 1), aim: 2 },
    { ...load('etcd/64', WITH_ETCD, 'write', 64), aim: 10 },
    { ...load('etcd/reads', WITH_ETCD, 'read', 64), aim: 38 },
    { ...load('lock/1', WITH_ETCD, 'lock', 1), aim: 2.5 },
    { ...load('lock/16', WITH_ETCD, 'lock', 16), aim: 5 },
    { ...load('lock/200', WITH_ETCD, 'lock', 200), aim: 5 },
    { ...besideGo('go/1', 1, 1), name: '1 writer, 256 B, warm', warmAfterSeconds: 30 / divisor },
    besideGo('go/64', 2.2, 64),
    besideGo('go/1024', 3.5, 1024),
    besideGo('go/4k', 1.1, 256, 4 * KIB),
    besideGo('go/64k', 1, 16, 64 * KIB),
    { kind: 'failover', id: 'recovery/kill', name: 'failover after `kill -9`', pair, how: 'kill' },
    { kind: 'catchUp', id: 'recovery/catch-up', name: `catch-up, ${log}`, pair, entries },
    { kind: 'restart', id: 'recovery/restart', name: `restart, ${log}`, pair, entries },
    ...[1, 64, 1024].map((writers) => load(`lmdb/${writers}`, WITH_BOLT, 'write', writers)),
    { ...load('replica/64', [contenders.counter, node], 'write', 64), aim: 0.75 },
    { ...load('durable/64', MAPS, 'write', 64), aim: 0.6 },
    {
      kind: 'large',
      id: 'durable/large',
      name: `${1 / divisor} GB`,
      pair: MAPS,
      ...large,
      aim: 10,
    },
  ];
}

/** The rows that `--all` adds. */
export function moreRows(divisor: number): Row[] {
  const pair = WITH_GO;
  const alone = { act: 'write', clients: 1, bytes: USUAL_BYTES } as const;
  const bytes = Math.round(1e9 / divisor);
  return [
    load('more/reads', pair, 'read', 64),
    { kind: 'cold', id: 'more/cold', name: '1 writer, new processes', pair, ...alone },
    { kind: 'install', id: 'more/install', name: `install, ${1 / divisor} GB`, pair, bytes },
    { kind: 'idle', id: 'more/idle', name: 'memory when idle', pair },
    load('more/follower', [contenders.follower, replica], 'write', 64),
    {
      kind: 'failover',
      id: 'more/sigterm',
      name: 'failover after SIGTERM',
      pair: [node, contenders.goTransfer],
      how: 'SIGTERM',
    },
    {
      kind: 'failover',
      id: 'more/proxy',
      name: 'failover after `kill -9`',
      pair: [contenders.proxied, node],
      how: 'kill',
    },
  ];
}
