import type { LeaderInfo } from '../../raft/node.ts';

/** Options of a `FakeRaft`. */
export interface FakeRaftOptions {
  /** Its id and address. Default: `fake` for both. */
  readonly self?: LeaderInfo;
  /** Whether it starts as leader. Default: true. */
  readonly leads?: boolean;
}
