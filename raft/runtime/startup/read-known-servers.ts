import { type Configuration, inConfiguration } from '../../configuration.ts';
import { KNOWN_SERVERS, type KnownServers, NO_LISTS } from '../../core/identity/known-servers.ts';
import type { Configurations } from '../../core/shared/node-state.ts';
import { readRecord, type StableStore, writeRecord } from '../../ports/stable.ts';

/**
 * Reads the known servers, and creates the record of a new server. Data from Go or an earlier
 * release has no record, and is intact unless it is only a bootstrap entry. A server
 * without entries or a snapshot is new even if its record has survived.
 */
export async function readKnownServers(
  stable: StableStore,
  { lastIndex, snapshotIndex }: { readonly lastIndex: number; readonly snapshotIndex: number },
): Promise<KnownServers> {
  const saved = await readRecord(stable, KNOWN_SERVERS);
  const hasData = snapshotIndex > 0 || lastIndex > 1;
  if (saved?.isNew === false && (hasData || lastIndex > 0)) return saved;
  if (saved === null && hasData) return { isNew: false, ...NO_LISTS };
  // Without the record, its first entries would make a new server look intact. Rewriting it drops
  // the keys that this release does not update, and that the previous one would trust.
  const known = saved?.isNew ? saved : { isNew: true, ...NO_LISTS };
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
