import { hasCode, NEW_ID_HINT } from '../../../raft/internal.ts';
import type { Advice } from '../diagnosis/diagnosis-types.ts';
import { runbooksFor } from '../runbooks.ts';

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

/** The first line of advice for each remedy. */
export const REMEDIES: Readonly<Record<Remedy, string>> = {
  'replace-node': 'Do not start the server on this data.',
  'drop-snapshot': 'No writes are lost, because the log still has those entries.',
  none:
    'A snapshot covers the corrupt entries: the node starts, and sends the snapshot in their ' +
    'place. Check the disk.',
  'newer-release': 'Install the release that wrote it, or a later one, and keep the data.',
};

/**
 * Returns the full advice for a remedy.
 *
 * @param isReplica false if unknown: a corrupt replica store can look like a Raft node's
 */
export function remedyAdvice(remedy: Remedy, isReplica: boolean): Advice[] {
  const runbooks = runbooksFor(isReplica);
  const reset = [
    `Otherwise, reset this server: follow ${runbooks.reset}.`,
    ...(isReplica ? [] : [`${NEW_ID_HINT}.`]),
  ];
  const details: Record<Remedy, Advice[]> = {
    'replace-node': [
      `If this is the only voter, follow ${runbooks.onlyVoter}.`,
      `If the other intact voters are not a majority, as in a cluster of two, follow ${runbooks.quorumLoss}.`,
      ...reset,
    ],
    'drop-snapshot': [
      `If the other intact voters are not a majority, follow ${runbooks.corruptSnapshot}.`,
      ...reset,
    ],
    none: [],
    'newer-release': [
      `Only if no newer release has ever run here, treat the version field as corrupt. See ${runbooks.newerRelease}.`,
    ],
  };
  return [REMEDIES[remedy], ...details[remedy]];
}

/** Returns the remedy for an error. Data from a newer release is not treated as corrupt. */
export function remedyFor(error: unknown): Remedy {
  return hasCode(error, 'ERR_STORE_VERSION') || hasCode(error, 'ERR_UNSUPPORTED_SNAPSHOT')
    ? 'newer-release'
    : 'replace-node';
}
