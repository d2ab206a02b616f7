import type { Kind } from '../../processes/cluster/peer-process.ts';

/** Plain nodes of Raft: ours or Go's. */
export interface NodeContender {
  readonly name: string;
  readonly kind: Kind;
  readonly store: 'wal' | 'lmdb' | 'boltdb';
  /** The leader asks for a leadership transfer before it stops. */
  readonly transfersFirst?: boolean;
  /** Each link leads through a proxy, which accepts connections also when its node is dead. */
  readonly hasProxies?: boolean;
}

/** Replicas of `quorate/replica`. */
export interface ReplicaContender {
  readonly name: string;
  readonly kind: 'replica';
  /** `counter` only counts its commands, like the state machine of a plain node. */
  readonly machine: 'counter' | 'replicatedMap' | 'durableMap';
  /** The clients run on a follower, not on the leader. */
  readonly isOnFollower?: boolean;
}

/** What is measured in a row. */
export type Contender =
  | NodeContender
  | ReplicaContender
  | { readonly name: string; readonly kind: 'etcd' };

/** Three processes of Node.js that only send the bytes and write them to disk. */
export const NO_RAFT = 'no Raft';

const node = { name: 'quorate node', kind: 'ts', store: 'wal' } as const;
const go = { name: 'Go', kind: 'go', store: 'wal' } as const;
const replica = { name: 'quorate replica', kind: 'replica', machine: 'replicatedMap' } as const;

export const contenders = {
  node,
  proxied: { ...node, name: 'behind proxies', hasProxies: true },
  go,
  goTransfer: { ...go, name: 'Go, `LeadershipTransfer` first', transfersFirst: true },
  lmdb: { ...node, name: 'quorate node, LMDB', store: 'lmdb' },
  bolt: { ...go, name: 'Go, BoltDB', store: 'boltdb' },
  replica,
  follower: { ...replica, name: 'on a follower', isOnFollower: true },
  counter: { ...replica, name: 'counting replica', machine: 'counter' },
  inMemory: { ...replica, name: '`replicatedMap`' },
  durable: { ...replica, name: '`durableMap`', machine: 'durableMap' },
  etcd: { name: 'etcd', kind: 'etcd' },
} as const satisfies Record<string, Contender>;
