import { KNOWN_SERVERS, type KnownServers, NO_LISTS } from '../../core/membership/known-servers.ts';
import { readRecord, type StableStore, writeRecord } from '../../ports/stable.ts';

/**
 * Reads the known servers, and creates the record of a new server. Data from Go, a recovery or
 * an earlier release has no record, and is intact unless it is only a bootstrap entry. A server
 * without entries or a snapshot is new even if its record has survived.
 */
export async function readKnownServers(
  stable: StableStore,
  snapshotIndex: number,
  lastIndex: number,
): Promise<KnownServers> {
  const saved = await readRecord(stable, KNOWN_SERVERS);
  if (saved !== null && (saved.isNew || snapshotIndex > 0 || lastIndex > 0)) return saved;
  const known = { isNew: snapshotIndex === 0 && lastIndex <= 1, ...NO_LISTS };
  // Without the record, its first entries would make a new server look intact.
  if (known.isNew) await writeRecord(stable, KNOWN_SERVERS, known);
  return known;
}

/** Makes a recovered server intact, and forgets the voters of the old cluster. */
export async function resetKnownServers(stable: StableStore): Promise<void> {
  if (await readRecord(stable, KNOWN_SERVERS)) await writeRecord(stable, KNOWN_SERVERS, null);
}
