/** Writes whose instructions are counted. */
export interface CountedLoad {
  readonly name: string;
  readonly isReplica: boolean;
  readonly writers: number;
  /** V8 optimizes the code meanwhile. */
  readonly warmUpWrites: number;
  readonly writes: number;
  /** Flags of V8 for its garbage collection. */
  readonly heap: readonly string[];
}

const youngHeap = (mib: number) => ['min', 'max'].map((end) => `--${end}-semi-space-size=${mib}`);
/** With a map, the collections of two runs differ by a quarter of all instructions. */
const NO_COLLECTION = [...youngHeap(1024), '--no-incremental-marking'];

/** One writer and many of a plain node, and the writers of a `replicatedMap`. */
export const LOADS: readonly CountedLoad[] = [
  {
    name: 'one',
    isReplica: false,
    writers: 1,
    warmUpWrites: 4000,
    writes: 2000,
    heap: youngHeap(8),
  },
  {
    name: 'many',
    isReplica: false,
    writers: 256,
    warmUpWrites: 25_600,
    writes: 25_600,
    heap: youngHeap(8),
  },
  {
    name: 'replica',
    isReplica: true,
    writers: 64,
    warmUpWrites: 12_800,
    writes: 6400,
    heap: NO_COLLECTION,
  },
];
