import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import {
  humanizeBytes,
  humanizeCount,
  humanizeDuration,
  printable,
} from '../../../internal/text.ts';
import { isBytes } from '../../../internal/type-guards.ts';
import { FrameReader, hasCode } from '../../../raft/internal.ts';
import { parseSnapshotName } from '../../../snapshot/internal.ts';
import type { Codec } from '../../../typed.ts';
import type { Backup, BackupInfo } from '../../admin/archive/archive.ts';
import { checkBackup } from '../../admin/archive/archive-file.ts';
import { readHeader } from '../../replica/commands/snapshot-format.ts';
import { parseItem } from '../../replica/map/map-snapshot.ts';
import { formatTable } from '../terminal/format.ts';

/** Leaves the items encoded. */
const ENCODED: Codec = { encode: msgpackCodec.encode, decode: (bytes) => bytes };

/** The size of one state machine. */
interface Machine {
  readonly name: string;
  /** `null` if the state is not a list of items, or is a map (whose items each hold many keys). */
  readonly items: number | null;
  readonly sizeBytes: number;
}

/** A backup that has been fully read and verified. */
export interface InspectedBackup extends BackupInfo {
  readonly isReplicaBackup: boolean;
  readonly machines: readonly Machine[];
}

function isMapItem(item: Uint8Array): boolean {
  try {
    parseItem(msgpackCodec.decode(item));
    return true;
  } catch {
    return false;
  }
}

async function measure(name: string, list: AsyncIterable<unknown>) {
  const machine = { name, items: 0, sizeBytes: 0, isMap: false };
  for await (const item of list) {
    if (machine.items === 0) machine.isMap = isBytes(item) && isMapItem(item);
    machine.items += 1;
    machine.sizeBytes += isBytes(item) ? item.length : 0;
  }
  return machine;
}

/** Returns the state machine names in a replica snapshot header, or `null` for any other item. */
async function parseMachineNames(item: unknown): Promise<string[] | null> {
  if (!isBytes(item)) return null;
  const alone = (async function* () {
    yield item;
  })();
  const header = await readHeader(alone, () => msgpackCodec.decode(item)).catch(() => null);
  return header?.machines.map(([name]) => name) ?? null;
}

/** Reads a backup and measures its contents. Rejects with `ERR_INVALID_BACKUP` if it is corrupt. */
export async function inspect({ state, ...info }: Backup): Promise<InspectedBackup> {
  const frames = new FrameReader(state, ENCODED);
  let names: string[] | null = null;
  try {
    const list = frames.list();
    const first = await list.next();
    const rest = await measure('(Raft node)', list);
    if (rest.items === 0) names = await parseMachineNames(first.value);
    const machines: Machine[] = [];
    for (const name of names ?? []) {
      const { isMap, ...machine } = await measure(name, frames.list());
      machines.push(isMap ? { ...machine, items: null } : machine);
    }
    await frames.expectEnd();
    if (names !== null) return { ...info, isReplicaBackup: true, machines };
    const items = first.done === true ? 0 : 1 + rest.items;
    const machine = { ...rest, items, sizeBytes: info.meta.size };
    return { ...info, isReplicaBackup: false, machines: [machine] };
  } catch (error) {
    // A Raft node's state can start with any byte, even one that looks like a newer format version.
    const isCustomFormat =
      hasCode(error, 'ERR_MALFORMED_SNAPSHOT') || hasCode(error, 'ERR_UNSUPPORTED_SNAPSHOT');
    if (names !== null || !isCustomFormat) throw error;
    await checkBackup({ state });
    const machine = { name: '(custom format)', items: null, sizeBytes: info.meta.size };
    return { ...info, isReplicaBackup: false, machines: [machine] };
  }
}

/** Formats a timestamp and its age. */
export function formatAge(timeMs: number): string {
  const age = humanizeDuration(Math.max(0, Date.now() - timeMs));
  return `${new Date(timeMs).toISOString()} (${age} ago)`;
}

/** Formats when and where a backup was taken. */
export function formatOrigin({ meta, cluster, time, isStale }: BackupInfo): string[] {
  // Consul and Nomad archives record the time only in the snapshot ID.
  const timeMs = time.getTime() || parseSnapshotName(meta.id)?.wallMs;
  const { clusterID = 'unknown' } = meta;
  const notStale = time.getTime() === 0 ? 'unknown' : 'no';
  return formatTable([
    ['taken', timeMs === undefined ? 'unknown' : formatAge(timeMs)],
    ['cluster', printable(cluster === '' ? clusterID : `${cluster} (${clusterID})`)],
    ['entry', `${humanizeCount(meta.index)}, term ${humanizeCount(meta.term)}`],
    [
      'stale',
      isStale === true ? 'YES: it may be missing writes from before it was taken' : notStale,
    ],
  ]);
}

/** Formats the output of `quorate inspect`. */
export function formatBackup(backup: InspectedBackup): string[] {
  const rows = backup.machines.map(({ name, items, sizeBytes }) => [
    printable(name) || '(main)',
    items === null ? '?' : humanizeCount(items),
    humanizeBytes(sizeBytes),
  ]);
  return [
    `VALID  A backup of ${backup.isReplicaBackup ? 'replicas' : 'Raft nodes'}. Its checksums match.`,
    ...formatOrigin(backup),
    '',
    ...formatTable([['state machine', 'items', 'size'], ...rows]),
  ];
}
