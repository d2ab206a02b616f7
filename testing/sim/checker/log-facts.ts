import type { Configuration } from '../../../raft/configuration.ts';
import type { Log, LogType } from '../../../raft/ports/log.ts';
import { hashBytes } from '../world/trace.ts';

/** What is known of the entry with a given index and term. */
export interface EntryFact {
  /** Its place in the log. */
  readonly index: number;
  /** Its term. */
  readonly term: number;
  /** What it is for. */
  readonly type: LogType;
  /** Its command. */
  readonly data: Uint8Array | null;
  /** A hash over type and data. */
  readonly hash: number;
  /** The term of the entry before it, `undefined` when the first writer did not know. */
  readonly prevTerm: number | undefined;
}

/** A configuration that is in a log, or was. */
export interface ConfigurationFact {
  /** The index of its entry. */
  readonly index: number;
  /** Who the members are. */
  readonly configuration: Configuration;
}

/** The hash of a committed entry of which only a snapshot is left. */
export const IN_SNAPSHOT = -1;

/** A hash over what an entry says. */
export function hashOfLog(log: Log): number {
  return hashBytes(log.data, 0x811c9dc5 ^ log.type);
}
