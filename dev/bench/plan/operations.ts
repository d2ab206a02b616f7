import { contenders, type NodeContender } from './contenders.ts';

/** One operation at one size. `dev/bench/operations/` implements it, and so does the Go peer. */
export interface Operation {
  readonly operation:
    | 'getLog'
    | 'getRandomLog'
    | 'replay'
    | 'catchUp'
    | 'installSnapshot'
    | 'restoreSnapshot'
    | 'encode'
    | 'decode'
    | 'barrier'
    | 'verifyLeader'
    | 'readIndex'
    | 'snapshotRecords'
    | 'backUpWithCLI'
    | 'restoreWithCLI';
  /** The number of log entries, MiB of snapshot, records or servers. */
  readonly count: number;
  /** The size of each entry. If set, the log is written beforehand, by another process. */
  readonly entryBytes?: number;
  /** Hides the store's methods that Go's interfaces lack. */
  readonly isWrapped?: boolean;
  /** The number of timed calls, if the operation can be repeated. */
  readonly calls?: number;
  readonly warmUpCalls?: number;
}

type Size = Omit<Operation, 'operation'> & { readonly label: string };

/** An operation whose CPU time is compared at two sizes. */
export interface CostComparison {
  readonly id: string;
  readonly title: string;
  readonly operation: Operation['operation'];
  readonly sides: readonly [ours: NodeContender, baseline: NodeContender];
  readonly sizes: readonly (Size & { readonly name: 'small' | 'large' })[];
  /** The lowest acceptable ratio. Without a warm-up, it applies only to the large size. */
  readonly target: number;
}

const { node, go, lmdb, bolt } = contenders;
const LARGE_ENTRY_BYTES = 16_384;
const STORES = [
  ['wal', 'WAL', [node, go]],
  ['lmdb', 'LMDB', [lmdb, bolt]],
] as const;

/** `scale` multiplies every size, except the number of servers and the size of an entry. */
export function costComparisons(scale: number): CostComparison[] {
  const scaled = (count: number): number => Math.ceil(count * scale);
  const size = (count: number, unit: string, fields: Partial<Size> = {}): Size => ({
    count: scaled(count),
    label: `${scaled(count).toLocaleString('en')} ${unit}`,
    ...fields,
  });
  const shortEntries = (count: number, fields: Partial<Size>) =>
    size(count, '× 100 B', { entryBytes: 100, ...fields });
  const longEntries = (count: number, fields: Partial<Size> = {}) =>
    size(count, '× 16 KiB', { entryBytes: LARGE_ENTRY_BYTES, ...fields });
  const repeat = (calls: number, warmUpCalls = calls) => ({ calls, warmUpCalls });
  const batch = (records: number) =>
    size(records, 'records', repeat(Math.ceil(scaled(300_000) / scaled(records))));
  // V8 optimizes by call count, and a call on the leader runs most functions only once.
  const leaderCalls = repeat(scaled(5000), scaled(15_000));
  const servers = (count: number) => ({ count, label: `${count} servers`, ...leaderCalls });
  const group =
    (sides: CostComparison['sides'], [small, large]: readonly [Size, Size]) =>
    (id: string, title: string, operation: Operation['operation'], target: number) => ({
      id: `cost/${id}`,
      title,
      operation,
      sides,
      sizes: [
        { ...small, name: 'small' },
        { ...large, name: 'large' },
      ] as const,
      target,
    });

  const plain = [
    { ...node, name: 'quorate' },
    { ...go, name: 'Go' },
  ] as const;
  const tar = { ...node, name: '`tar` and `gzip -1`', usesTar: true };
  const cli = group([plain[0], tar], [size(10, 'MiB'), size(100, 'MiB')]);
  const wrapper = { isWrapped: true };
  const wrapped = group([node, go], [shortEntries(5000, wrapper), shortEntries(50_000, wrapper)]);
  const snapshot = group([node, go], [size(16, 'MiB'), size(256, 'MiB')]);
  const codec = group(plain, [batch(10), batch(20_000)]);
  const call = group(plain, [servers(3), servers(5)]);
  const worker = group(
    [
      { ...plain[0], hasSnapshotWorker: true },
      { ...node, name: 'the main thread' },
    ],
    [size(20_000, 'records'), size(200_000, 'records')],
  );
  return [
    cli('backup', '`quorate backup`', 'backUpWithCLI', 0.5),
    cli('restore', '`quorate restore`', 'restoreWithCLI', 0.5),
    wrapped('wrapped/replay', 'replay, WAL without `getLogRange`', 'replay', 0.7),
    wrapped('wrapped/catch-up', 'catch-up, WAL without `getLogRange`', 'catchUp', 0.7),
    ...STORES.flatMap(([id, store, sides]) => {
      const read = group(sides, [
        shortEntries(100_000, repeat(scaled(20_000))),
        longEntries(16_000, repeat(scaled(8000))),
      ]);
      const log = group(sides, [longEntries(1000), longEntries(16_000)]);
      return [
        read(`${id}/get-next`, `\`getLog\` in order, ${store}`, 'getLog', 0.7),
        read(`${id}/get-random`, `\`getLog\` at random, ${store}`, 'getRandomLog', 0.25),
        log(`${id}/replay`, `replay, ${store}`, 'replay', 1),
        log(`${id}/catch-up`, `catch-up, ${store}`, 'catchUp', 1),
      ];
    }),
    snapshot('snapshot/catch-up', 'catch-up from a snapshot', 'installSnapshot', 1),
    snapshot('snapshot/restore', '`raft.restore()`', 'restoreSnapshot', 1),
    codec('msgpack/encode', 'go-msgpack encoding', 'encode', 0.4),
    codec('msgpack/decode', 'go-msgpack decoding', 'decode', 0.4),
    call('call/barrier', '`barrier`', 'barrier', 0.6),
    call('call/verify', '`verifyLeader`', 'verifyLeader', 0.6),
    call('call/read', '`readIndex`', 'readIndex', 0.6),
    worker('worker', 'snapshot in a worker thread', 'snapshotRecords', 0.35),
  ];
}
