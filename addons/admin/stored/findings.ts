import { QUORATE } from '../../../internal/text.ts';
import { hasCode } from '../../../raft/internal.ts';

/** The operator action that a finding requires. */
export type Remedy = 'replace-node' | 'drop-snapshot' | 'newer-release' | 'none';

/** A problem in a data directory. */
export interface Finding {
  /** The file and, if applicable, the log index or range of indexes. */
  readonly where: string;
  /** What is wrong there. */
  readonly what: string;
  readonly remedy: Remedy;
  /** The last affected index, if only log entries are affected. */
  readonly index?: number | undefined;
  /** True if the cause is a corrupt or missing snapshot. */
  readonly isSnapshotFault?: boolean;
}

const REPLACE =
  `run "${QUORATE} reset DIR" while the other servers are running, and start the server. A replica then joins ` +
  'automatically; start a newRaft() node without bootstrapCluster, and add it again (addVoter)';

/** Advice for an operator. */
export const REMEDIES: Readonly<Record<Remedy, string>> = {
  'replace-node':
    `Do not start the server on this data: ${REPLACE}. ` +
    `Without a quorum of healthy nodes: see "${QUORATE} recover" or "${QUORATE} restore". ` +
    'If this is the only voter, follow docs/operations/disaster-recovery.md#the-only-voter-is-corrupt instead.',
  'drop-snapshot':
    `No write is lost, because the log still covers that snapshot: ${REPLACE}. ` +
    'If no other server can lead, see docs/operations/disaster-recovery.md#start-without-a-corrupt-snapshot.',
  none:
    'A snapshot covers the corrupt entries: the node starts, and sends the snapshot in their ' +
    'place. Check the disk.',
  'newer-release':
    'Install the release that wrote it, or a later one, and keep the data. Only if no newer ' +
    'release has ever run here is the version field corrupt: if the other servers accept writes, run ' +
    `"${QUORATE} reset DIR --accept-data-loss ID". Run it without that flag to see the ID.`,
};

/** Returns the remedy for an error. Data from a newer release is not treated as corrupt. */
export function remedyFor(error: unknown): Remedy {
  return hasCode(error, 'ERR_STORE_VERSION') || hasCode(error, 'ERR_UNSUPPORTED_SNAPSHOT')
    ? 'newer-release'
    : 'replace-node';
}
