import type { LogRetention } from '../../core/shared/input.ts';
import type { FsmLoop } from '../fsm/fsm-loop.ts';
import type { SnapshotLoop, StoredSnapshot } from '../snapshot/snapshot-loop.ts';

/** The components of a node that this folder works with. */
export interface SpaceParts {
  readonly fsm: Pick<FsmLoop, 'epoch' | 'fsmIndex' | 'lastSeenIndex'>;
  readonly writer: { readonly pendingBytes: number };
  readonly snapshots: Pick<SnapshotLoop, 'beforeWrite' | 'failure' | 'isBusy' | 'takeEarly'>;
  readonly receiver: { readonly refusedBytes: number };
  readonly sender: { readonly sentBytes: number };
  /** Has the core compact the log. Resolves when that is done; rejects if the node stops. */
  readonly compact: (snapshot: StoredSnapshot, retention: LogRetention) => Promise<void>;
  /** Called whenever the room may have changed. */
  readonly onPlanned: () => void;
}
