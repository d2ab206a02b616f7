import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import {
  assertIndex,
  assertPositiveInteger,
  assertString,
  listOf,
  objectOf,
  orNull,
} from '../../../internal/validators.ts';
import {
  type Configuration,
  inConfiguration,
  type ServerAddress,
  type ServerID,
} from '../../configuration.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { stableRecord } from '../../ports/stable.ts';

const PREFIX = 'former-members=';
/** The maximum list size. The most recent removals are kept. */
export const MAX_FORMER_MEMBERS = 64;

/** A server that was removed from the configuration. */
export interface FormerMember {
  readonly id: ServerID;
  readonly address: ServerAddress;
  /** The index of the configuration entry that removed the server. */
  readonly removedAt: number;
  /**
   * The highest committed index that the server had stored at its removal. Null if that is unknown,
   * for example because the server was down or a Go leader removed it.
   */
  readonly held: number | null;
}

const readMembers = listOf(
  objectOf<FormerMember>({
    id: assertString,
    address: assertString,
    removedAt: assertIndex,
    held: orNull(assertPositiveInteger),
  }),
);

/** The list in the stable store. */
export const FORMER_MEMBERS = stableRecord<readonly FormerMember[]>(
  'FormerMembers',
  readMembers,
  [],
);

/**
 * Tracks removed servers. Without a cluster ID, only this list distinguishes them from another
 * cluster's servers. Each server derives the list from configuration changes and persists it in its
 * stable store. Snapshots have no field for it, so leaders repeat it in no-op payloads, which Go
 * ignores. Log truncation does not affect the list: a server whose removal was rolled back was
 * still a member.
 *
 * Go panics on an unknown entry type. Sending a snapshot to every unknown server would avoid the
 * list, but one wrong address would then erase a server in another cluster.
 */
export class FormerMembers {
  /** True when the stable store has an older list. */
  isDirty = false;
  /** Sorted by removal index, newest first. */
  #members: readonly FormerMember[];

  constructor(saved: readonly FormerMember[] = []) {
    this.#members = saved;
  }

  get list(): readonly FormerMember[] {
    return this.#members;
  }

  get(id: ServerID): FormerMember | undefined {
    return this.#members.find((member) => member.id === id);
  }

  /** Merges a record, keeping the server's latest removal and highest known index. */
  add(member: FormerMember): void {
    const known = this.get(member.id);
    const last = known !== undefined && known.removedAt >= member.removedAt ? known : member;
    const held = Math.max(member.held ?? 0, known?.held ?? 0) || null;
    if (last === known && held === known.held) return;
    this.#members = [{ ...last, held }, ...this.#members.filter((other) => other !== known)]
      .sort((one, other) => other.removedAt - one.removedAt)
      .slice(0, MAX_FORMER_MEMBERS);
    this.isDirty = true;
  }

  /** Adds the servers that the configuration at `index` no longer has. */
  recordRemovals(before: Configuration, after: Configuration, index: number): void {
    for (const { id, address } of before.servers) {
      if (!inConfiguration(after, id)) this.add({ id, address, removedAt: index, held: null });
    }
  }

  /** Adds the servers that a leader's no-op lists. */
  mergeFromNoop({ type, data }: Pick<Log, 'type' | 'data'>): void {
    if (type === LogType.LogNoop) for (const member of decode(data)) this.add(member);
  }

  /** Encodes the list as a no-op payload, or returns null if it is empty. */
  encode(): Uint8Array | null {
    return this.#members.length === 0 ? null : utf8(PREFIX + JSON.stringify(this.#members));
  }
}

/** Ignores a malformed list. This is safe: at worst, a returning server is rejected. */
function decode(bytes: Uint8Array | null): FormerMember[] {
  const text = utf8ToString(bytes);
  if (!text.startsWith(PREFIX)) return [];
  try {
    return readMembers(PREFIX, JSON.parse(text.slice(PREFIX.length))).slice(0, MAX_FORMER_MEMBERS);
  } catch {
    return [];
  }
}

/**
 * Returns true if a server with `former`'s ID and last index `lastLog` is plausibly that member. It
 * must still have the entries it had at its removal; otherwise it was wiped and has bootstrapped
 * its own cluster. If its address changed, its log must also not extend past the removal, because
 * other clusters may use the same server IDs.
 */
export function isFormerMember(
  former: FormerMember,
  address: ServerAddress,
  lastLog: number,
): boolean {
  const { held, removedAt } = former;
  if (address === former.address) return lastLog >= (held ?? 0);
  return lastLog >= (held ?? removedAt) && lastLog <= removedAt;
}
