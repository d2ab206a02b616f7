/** What a state machine declares about an object that occurs twice in its snapshot. */

import { RaftError } from './raft-error.ts';
import { oneOf, optional } from './validators.ts';

type SharedObjects = 'keep' | 'copy' | undefined;

/** How the default codec treats the shared objects of one state machine. */
export interface SharingRules {
  /** `undefined` refuses them. */
  readonly sharedObjects: SharedObjects;
  /** What a restore does with each decoded item; it must not undo `'keep'`. */
  readonly parseItem?: ((value: unknown) => unknown) | undefined;
  /** Names the state machine in errors, if a snapshot has several. */
  readonly owner?: string;
  /** What `snapshot` returned. */
  readonly items?: unknown;
}

/** The part of the default codec that a comparison of snapshots needs. */
export interface SharingCodec {
  decodeItem(bytes: Uint8Array): unknown;
  hasSharing(item: Uint8Array): boolean;
  withSharing(rules: SharingRules): { encodeItem(item: unknown): Uint8Array };
}

/** Names both places of an object that must not occur twice, with their items. */
export class SharingError extends RaftError {
  constructor(message: string) {
    super('ERR_INVALID_ARGUMENT', message);
  }
}

/** The rules of items that no command modifies. */
export const COPIED: SharingRules = { sharedObjects: 'copy' };

/** Validates the `sharedObjects` property of a state machine. */
export const readSharedObjects = optional(oneOf('keep', 'copy'));

/** Returns what an in-memory state machine declares, or what its `immutableItems` implies. */
export function sharedObjectsOf(machine: {
  readonly sharedObjects?: SharedObjects;
  readonly immutableItems?: boolean;
}): SharedObjects {
  return machine.sharedObjects ?? (machine.immutableItems === true ? 'copy' : undefined);
}
