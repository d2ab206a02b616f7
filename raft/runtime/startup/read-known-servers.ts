import { type Configuration, inConfiguration } from '../../configuration.ts';
import { KNOWN_SERVERS, type KnownServers, NO_LISTS } from '../../core/membership/known-servers.ts';
import type { Configurations } from '../../core/node-state.ts';
import type { TermIndex } from '../../core/term-index.ts';
import {
  type CampaignGuard,
  readRecord,
  type StableStore,
  writeRecord,
} from '../../ports/stable.ts';

/** What a starting server has stored. */
interface StoredData {
  readonly terms: TermIndex;
  readonly snapshotIndex: number;
  readonly lastTerm: number;
  /** The commit index of a store that tracks it, or 0. */
  readonly committed: number;
  readonly campaignGuard: CampaignGuard | null;
}

/**
 * Returns true if a marked server was caught up during a rollback to a release that ignores the mark.
 * It has counted since, so the cluster may have no quorum without it. Such a release leaves one of
 * two traces: an entry from a leader that the record does not know, or a committed entry, since a
 * server that waits for its readmission commits none.
 */
function hasHealedUnmarked({ leaderTerm }: KnownServers, stored: StoredData): boolean {
  const { terms, snapshotIndex, lastTerm, committed, campaignGuard: guard } = stored;
  if (guard === null) return false;
  const hasReached = (index: number, term = 0): boolean =>
    term > guard.term || (term === guard.term && index >= (guard.commitIndex ?? index + 1));
  if (committed > snapshotIndex && hasReached(committed, terms.termAt(committed))) return true;
  const lastIndex = Math.max(terms.lastIndex, snapshotIndex);
  return lastTerm > (leaderTerm ?? lastTerm) && hasReached(lastIndex, lastTerm);
}

/**
 * Reads the known servers, and creates the record of a new server. Data from Go or an earlier
 * release has no record, and is intact unless it is only a bootstrap entry. A server
 * without entries or a snapshot is new even if its record has survived.
 */
export async function readKnownServers(
  stable: StableStore,
  stored: StoredData,
): Promise<KnownServers> {
  const { snapshotIndex } = stored;
  const { lastIndex } = stored.terms;
  const saved = await readRecord(stable, KNOWN_SERVERS);
  const hasData = snapshotIndex > 0 || lastIndex > 1;
  // A blank server can have data only from a rollback to a release that ignores the record.
  if (hasData && (saved === null || saved.isBlank)) return { isNew: false, ...NO_LISTS };
  if (saved?.isNew && hasHealedUnmarked(saved, stored)) {
    return save(stable, { ...saved, isNew: false, leaderTerm: undefined });
  }
  if (saved !== null && (saved.isNew || hasData || lastIndex > 0)) return saved;
  // Without the record, its first entries would make a new server look intact.
  return save(stable, { isNew: true, isBlank: true, ...NO_LISTS });
}

async function save(stable: StableStore, known: KnownServers): Promise<KnownServers> {
  await writeRecord(stable, KNOWN_SERVERS, known);
  return known;
}

/**
 * Makes a recovered server intact, and records the old members that `members` leaves out. It keeps
 * those of earlier attempts, whose snapshots have replaced the old configuration.
 */
export async function resetKnownServers(
  stable: StableStore,
  { latest, committed, latestIndex }: Configurations,
  members: Configuration,
): Promise<void> {
  const known = await readRecord(stable, KNOWN_SERVERS);
  const old = [...latest.servers, ...committed.servers].map(({ id }) => id);
  // Only this record still names them if an earlier attempt failed right after its snapshot.
  old.push(...(known?.voters ?? []));
  const before = known?.leftOut?.ids ?? [];
  const index = known?.leftOut?.index ?? 0;
  const ids = [...new Set([...before, ...old])].filter((id) => !inConfiguration(members, id));
  // A server that is left out now has the previous index, which must not pass for this one.
  const hasGrown = ids.some((id) => !before.includes(id));
  const leftOut = {
    ids: ids.sort(),
    index: Math.max(latestIndex, hasGrown ? index + 1 : index),
    isEnforced: members.servers.length > 1,
  };
  const hasLeftOut = ids.length > 0 || index > 0;
  if (known === null && !hasLeftOut) return;
  await writeRecord(stable, KNOWN_SERVERS, {
    isNew: false,
    ...NO_LISTS,
    ...(hasLeftOut && { leftOut }),
  });
}
