import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import { isIndex } from '../../arguments.ts';
import {
  type Configuration,
  inConfiguration,
  type ServerAddress,
  type ServerID,
} from '../../configuration.ts';
import { type Log, LogType } from '../../ports/log.ts';

const PREFIX = 'former-members=';
/** How many are remembered: those that were removed last. */
export const MAX_FORMER_MEMBERS = 64;

/** A server that was removed from the configuration. */
export interface FormerMember {
  readonly id: ServerID;
  readonly address: ServerAddress;
  /** The index of the first configuration without it. */
  readonly removedAt: number;
  /** It had the committed entries up to here; 0 if no leader of ours knew that at its removal. */
  readonly held: number;
}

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

  /** @param saved what {@link encode} has returned; other bytes give an empty list */
  constructor(saved: Uint8Array | null = null) {
    this.#members = decode(saved);
  }

  get(id: ServerID): FormerMember | undefined {
    return this.#members.find((member) => member.id === id);
  }

  /** Keeps the last removal of a server, and the most that it is known to have held. */
  add(member: FormerMember): void {
    const known = this.get(member.id);
    const last = known !== undefined && known.removedAt >= member.removedAt ? known : member;
    const held = Math.max(member.held, known?.held ?? 0);
    if (last === known && held === known.held) return;
    this.#members = [{ ...last, held }, ...this.#members.filter((other) => other !== known)]
      .sort((one, other) => other.removedAt - one.removedAt)
      .slice(0, MAX_FORMER_MEMBERS);
    this.isUnsaved = true;
  }

  /** Adds the servers that the configuration at `index` no longer has. */
  noteChange(before: Configuration, after: Configuration, index: number): void {
    for (const { id, address } of before.servers) {
      if (!inConfiguration(after, id)) this.add({ id, address, removedAt: index, held: 0 });
    }
  }

  /** Adds the servers that a leader's no-op lists. */
  noteNoop({ type, data }: Log): void {
    if (type === LogType.LogNoop) for (const member of decode(data)) this.add(member);
  }

  /** The bytes for a no-op and for the stable store; null for an empty list. */
  encode(): Uint8Array | null {
    const rows = this.#members.map((one) => [one.id, one.address, one.removedAt, one.held]);
    return rows.length === 0 ? null : utf8(PREFIX + JSON.stringify(rows));
  }
}

/** Skips what is malformed: a server that is missing from the list is only refused. */
function decode(bytes: Uint8Array | null): FormerMember[] {
  const text = utf8ToString(bytes);
  if (!text.startsWith(PREFIX)) return [];
  try {
    const rows: unknown = JSON.parse(text.slice(PREFIX.length));
    return Array.isArray(rows) ? rows.slice(0, MAX_FORMER_MEMBERS).flatMap(decodeRow) : [];
  } catch {
    return [];
  }
}

function decodeRow(row: unknown): FormerMember[] {
  const [id, address, removedAt, held]: unknown[] = Array.isArray(row) ? row : [];
  const isNamed = typeof id === 'string' && typeof address === 'string';
  return isNamed && isIndex(removedAt) && isIndex(held) ? [{ id, address, removedAt, held }] : [];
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
  if (address === former.address) return lastLog >= held;
  return lastLog >= (held || removedAt) && lastLog <= removedAt;
}
