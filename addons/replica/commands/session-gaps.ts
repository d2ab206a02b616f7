import type { ServerID } from '../../../index.ts';
import { decodeEntry, isReplicaEntry, type NoopEntry, type SessionCommand } from './entry.ts';
import type { Session } from './session-table.ts';

/**
 * Remembers, on the leader, the first command of each session that was rejected for lack of
 * capacity. Commands apply strictly in order, so appending later ones before it is resent would
 * only fill the log with entries that every replica drops.
 */
export class SessionGaps {
  readonly #sessionOf: (server: ServerID) => Session | undefined;
  readonly #gaps = new Map<ServerID, Pick<NoopEntry, 'session' | 'number'>>();

  /** @param sessionOf returns a server's session as of the last applied entry */
  constructor(sessionOf: (server: ServerID) => Session | undefined) {
    this.#sessionOf = sessionOf;
  }

  /** Records that an entry was rejected, and that its sender will resend it. */
  record(data: Uint8Array): void {
    const entry = decodeNumbered(data);
    if (entry === null) return;
    const { server, session, number } = entry;
    if (this.#isMissing(server, entry)) this.#gaps.set(server, { session, number });
  }

  /** Returns false for an entry that follows a gap. The rejected entry itself closes its gap. */
  accept(data: Uint8Array): boolean {
    if (this.#gaps.size === 0) return true;
    // An earlier copy may have been applied after all, and then nothing is resent.
    for (const [server, gap] of this.#gaps) {
      if (!this.#isMissing(server, gap)) this.#gaps.delete(server);
    }
    const entry = decodeNumbered(data);
    if (entry === null) return true;
    const gap = this.#gaps.get(entry.server);
    if (gap?.session !== entry.session) return true;
    if (entry.number === gap.number) this.#gaps.delete(entry.server);
    return entry.number <= gap.number;
  }

  #isMissing(
    server: ServerID,
    { session, number }: Pick<NoopEntry, 'session' | 'number'>,
  ): boolean {
    const current = this.#sessionOf(server);
    return current?.id === session && current.next <= number;
  }
}

/** Decodes an entry that has a sequence number; returns `null` for anything else. */
function decodeNumbered(data: Uint8Array): SessionCommand | NoopEntry | null {
  if (!isReplicaEntry(data)) return null;
  try {
    const entry = decodeEntry(data);
    return entry.kind === 'command' || entry.kind === 'nothing' ? entry : null;
  } catch {
    return null; // Raft rejects a malformed entry with a specific error.
  }
}
