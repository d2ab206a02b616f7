/** Trims the IDs in a replica's options, which may come from a file or a list. */
import type { ServerID } from '../../../index.ts';
import { checkNewID, IDENTITY, readRecord, visibleID } from '../../../raft/internal.ts';
import { readStoredMembers } from '../membership/copied-data.ts';
import type { ReplicaStore } from '../options.ts';
import type { AnyOptions } from './replica-options.ts';

function idsOf({ id = '', peers = {} }: AnyOptions): ServerID[] {
  return [id, ...Object.keys(peers)];
}

/** Trims each ID, unless it is among `stored` or would then be the ID of another peer. */
export function trimIDs(options: AnyOptions, stored: readonly ServerID[] = []): AnyOptions {
  const { id, peers } = options;
  const trim = (one: ServerID): ServerID => (stored.includes(one) ? one : one.trim());
  const entries = Object.entries(peers ?? {}).map(([one, address]) => [trim(one), address]);
  const trimmed = Object.fromEntries(entries);
  if (Object.keys(trimmed).length < entries.length) return options;
  return { ...options, ...(id && { id: trim(id) }), ...(peers && { peers: trimmed }) };
}

/** Like {@link trimIDs}, but keeps the IDs in `store`. Throws for a new ID that nobody could type. */
export async function trimNewIDs(options: AnyOptions, store: ReplicaStore): Promise<AnyOptions> {
  if (idsOf(options).every((id) => visibleID(id) === id)) return options;
  const { serverID } = await readRecord(store, IDENTITY);
  const stored = [serverID, ...(await readStoredMembers(store)).map(({ id }) => id)];
  const trimmed = trimIDs(options, stored);
  for (const id of idsOf(trimmed)) if (!stored.includes(id)) checkNewID(id);
  return trimmed;
}
