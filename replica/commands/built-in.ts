import type { Log } from '../../raft/ports/log.ts';

/**
 * Marks the maps and the locks. They change no command and no entry, keep no bytes of them, and keep
 * no response. So the replica copies nothing for them: each copy would cost a buffer.
 */
export const BUILT_IN = Symbol('built in');

/** The entry of a command, as a built-in state machine gets it. */
export interface BuiltInLog extends Log {
  /** True if the caller is on another replica, so that nobody reads the response here. */
  readonly isRemote?: boolean;
}

/** True for a state machine that has the key {@link BUILT_IN}. */
export function isBuiltIn(machine: object): boolean {
  return BUILT_IN in machine;
}
