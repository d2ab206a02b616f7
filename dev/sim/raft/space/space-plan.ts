/** What happens in a run with small disks. */
export interface SpacePlan {
  /** Whether commands rewrite a small state, or grow it until it does not fit. */
  readonly load: 'rewrites' | 'grows';
  /** On how many disks another program takes and releases space. It never takes the reserve. */
  readonly crowded: 'none' | 'one' | 'all';
  /** How the cluster gets room after the faults, once the other program has released its space. */
  readonly remedy: 'enlarge' | 'delete';
  /** The size of the largest command. */
  readonly commandBytes: number;
  /** The number of commands in flight. */
  readonly clients: number;
  /** `Config.maxLogBytes`. */
  readonly maxLogBytes: number;
  /** True if one disk has half the size, so that the state outgrows it first. */
  readonly isUneven: boolean;
  /** True if a state may be in a database, which takes no space here, and so outgrow other disks. */
  readonly hasDatabases: boolean;
  /** False if a model store's file never gives its free pages back, as on Windows. */
  readonly canShrink: boolean;
}
