/** What may happen to a process. */
const processFaults = [
  'kill',
  'power-loss',
  'kill-then-power-loss',
  'blackout',
  'pause',
  'stutter',
  'clock-jump',
] as const;

/** What may happen on the network. */
const networkFaults = [
  'isolate',
  'one-way',
  'split',
  'slow-link',
  'stalled-link',
  'loss',
  'duplication',
  'reordering',
  'storm',
  'reset',
  'reset-in-snapshot',
  'wrong-address',
  'stranger',
] as const;

/** Faults that always wait for an event: one message is delayed until then. */
export const waitingFaults = ['late-message'] as const;

/** What may happen to a disk. */
const diskFaults = [
  'refuse',
  'sync-fails',
  'slow-write',
  'hang',
  'slow-disk',
  'full-disk',
  'snapshot-write-fails',
  'snapshot-sync-fails',
  'rot-entry',
  'rot-snapshot',
  'cut-file',
] as const;

/** What a disk may lose of what it had. */
export const damageFaults = ['rot-entry', 'rot-snapshot', 'rot-snapshot', 'cut-file'] as const;

/** Faults that can be combined with any others. */
export const swarmFaults = [...processFaults, ...networkFaults, ...diskFaults] as const;

/** Faults of the names of servers, of the service on a node and of clients. Few runs have them. */
export const rareFaults = [
  'recycled-address',
  'swapped-addresses',
  'wrong-name',
  'unreadable-snapshots',
  'orphaned-burst',
] as const;

/** Everything that may go wrong in a run. */
export const faultKinds = [...swarmFaults, ...rareFaults, ...waitingFaults] as const;
/** One thing that may go wrong. */
export type FaultKind = (typeof faultKinds)[number];
