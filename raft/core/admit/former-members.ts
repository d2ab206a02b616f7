import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import {
  listOf,
  objectOf,
  orNull,
  readCount,
  readIndex,
  readString,
} from '../../../internal/readers.ts';
import {
  type Configuration,
  inConfiguration,
  type ServerAddress,
  type ServerID,
} from '../../configuration.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { stableRecord } from '../../ports/stable.ts';

const PREFIX = 'former-members=';
/** How many are remembered: those that were removed last. */
export const MAX_FORMER_MEMBERS = 64;

/** A server that was removed from the configuration. */
export interface FormerMember {
  readonly id: ServerID;
  readonly address: ServerAddress;
  /** The index of the first configuration without it. */
  readonly removedAt: number;
  /** It had the committed entries up to here; null if no leader of ours knew that at its removal. */
  readonly held: number | null;
}

const readMembers = listOf(
  objectOf<FormerMember>({
    id: readString,
    address: readString,
    removedAt: readIndex,
    held: orNull(readCount),
  }),
);

/** The list in the stable store. */
export const FORMER_MEMBERS = stableRecord<readonly FormerMember[]>(
  'FormerMembers',
  readMembers,
  [],
);

/**
 * The servers that were removed. Without a cluster ID, only this list tells them from servers of
 * another cluster. Each server derives it from its configurations, and keeps it in its stable
 * store. Snapshots have no place for it, so leaders repeat it in no-ops, whose data Go ignores.
 * Truncating the log leaves it as it is: a server whose removal was undone was a member, too.
 */
export class FormerMembers {
  /** True when the stable store has an older list. */
  isUnsaved = false;
  /** The last removal first. */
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

  /** Keeps the last removal of a server, and the most that it is known to have held. */
  add(member: FormerMember): void {
    const known = this.get(member.id);
    const last = known !== undefined && known.removedAt >= member.removedAt ? known : member;
    const held = Math.max(member.held ?? 0, known?.held ?? 0) || null;
    if (last === known && held === known.held) return;
    this.#members = [{ ...last, held }, ...this.#members.filter((other) => other !== known)]
      .sort((one, other) => other.removedAt - one.removedAt)
      .slice(0, MAX_FORMER_MEMBERS);
    this.isUnsaved = true;
  }

  /** Adds the servers that the configuration at `index` no longer has. */
  noteChange(before: Configuration, after: Configuration, index: number): void {
    for (const { id, address } of before.servers) {
      if (!inConfiguration(after, id)) this.add({ id, address, removedAt: index, held: null });
    }
  }

  /** Adds the servers that a leader's no-op lists. */
  noteNoop({ type, data }: Pick<Log, 'type' | 'data'>): void {
    if (type === LogType.LogNoop) for (const member of decode(data)) this.add(member);
  }

  /** The bytes for a no-op; null for an empty list. */
  encode(): Uint8Array | null {
    return this.#members.length === 0 ? null : utf8(PREFIX + JSON.stringify(this.#members));
  }
}

/** Skips a malformed list: a server that is missing from the list is only refused. */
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
 * True if the server that has the id of `former` and entries up to `lastLog` is taken for it. It
 * must still have what it held: otherwise it was erased, and has founded a cluster of its own. At
 * another address its log must also end where that of `former` did, because other clusters use the
 * same ids.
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
