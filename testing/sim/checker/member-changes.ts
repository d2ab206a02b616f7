import type { ServerID } from '../../../raft/configuration.ts';

const memberChanges = ['add-voter', 'add-nonvoter', 'demote', 'remove'] as const;
/** A change of the membership that clients ask for. */
export type MemberChangeKind = (typeof memberChanges)[number];

/** A change of the membership that a client has seen succeed. */
export interface ChangeMade {
  /** What was asked for. */
  readonly kind: MemberChangeKind;
  /** The server whose membership changes. */
  readonly id: ServerID;
  /** The index of the configuration. */
  readonly index: number;
}

/** True for a change of the membership. */
export function isMemberChange(what: string): what is MemberChangeKind {
  return memberChanges.some((change) => change === what);
}
