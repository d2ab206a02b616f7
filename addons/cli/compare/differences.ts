import type { ServerID } from '../../../index.ts';
import type { Digest, HashedItem } from '../../admin/compare/digest.ts';

/** An item whose count differs between servers. */
export interface Difference {
  readonly machine: string;
  readonly text: string;
  /** The server groups that have the item, with their counts. */
  readonly holders: readonly { readonly ids: readonly ServerID[]; readonly count: number }[];
}

/** Returns a fingerprint that ignores the order of items and state machines. */
function fingerprint({ bytes, machines }: Digest): string {
  return [bytes, ...machines.map(({ name, sums }) => JSON.stringify([name, sums])).sort()].join();
}

/** Groups servers by identical state, largest group first. */
export function groupByState(digests: ReadonlyMap<ServerID, Digest>): ServerID[][] {
  const groups = new Map<string, ServerID[]>();
  const isWrapped = digests.values().every(({ unshared }) => unshared !== undefined);
  for (const [id, digest] of [...digests].sort(([a], [b]) => a.localeCompare(b))) {
    const content = isWrapped ? String(digest.unshared) : fingerprint(digest);
    groups.set(content, [...(groups.get(content) ?? []), id]);
  }
  return [...groups.values()].sort((a, b) => b.length - a.length);
}

/** For each state machine, its digest on each server; `undefined` where it has no items. */
function byMachine(digests: readonly Digest[]) {
  const names = new Set(digests.flatMap(({ machines }) => machines.map(({ name }) => name)));
  return [...names].sort().map((machine) => {
    const all = digests.map(({ machines }) => machines.find(({ name }) => name === machine));
    return { machine, all };
  });
}

/** The buckets whose sums are not the same on all servers. */
export function differingBuckets(digests: readonly Digest[]) {
  return byMachine(digests).flatMap(({ machine, all }) => {
    const buckets = [...(all.find((one) => one !== undefined)?.sums.keys() ?? [])];
    return buckets
      .filter((bucket) => new Set(all.map((one) => one?.sums[bucket] ?? 0)).size > 1)
      .map((bucket) => ({ machine, bucket }));
  });
}

/** Returns the state machines whose item order differs between servers with the same items. */
export function reorderedMachines(digests: readonly Digest[]): string[] {
  return byMachine(digests)
    .filter(({ all }) => new Set(all.map((one) => one?.order)).size > 1)
    .map(({ machine }) => machine);
}

/** @param lists the items of one bucket, for each of the groups */
export function differencesIn(
  machine: string,
  groups: readonly (readonly ServerID[])[],
  lists: readonly (readonly HashedItem[])[],
): Difference[] {
  const counts = lists.map((list) => new Map(list.map(({ hash, count }) => [hash, count])));
  const texts = new Map(lists.flat().map(({ hash, text }) => [hash, text]));
  return [...texts].flatMap(([hash, text]) => {
    const all = groups.map((ids, at) => ({ ids, count: counts[at]?.get(hash) ?? 0 }));
    if (new Set(all.map(({ count }) => count)).size === 1) return [];
    return { machine, text, holders: all.filter(({ count }) => count > 0) };
  });
}
