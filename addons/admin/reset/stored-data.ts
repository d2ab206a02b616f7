/** Best-effort access to a stopped server's data, which may be corrupt. */

import {
  type Configuration,
  decodeConfiguration,
  type Log,
  type LogStore,
  LogType,
  type ServerAddress,
  type ServerID,
  type SnapshotMeta,
  type SnapshotStore,
  type StableStore,
} from '../../../index.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import {
  asError,
  clusterIDForReset,
  hasCode,
  IDENTITY,
  KEY_CURRENT_TERM,
  newestSnapshot,
  RECOVERY,
  readRecord,
  readUint64,
  type StableRecord,
} from '../../../raft/internal.ts';
import { isDisklessWorker } from '../diskless-workers.ts';

/** The data of a stopped server, in a directory or a store. */
export interface StoredData {
  /** The newest snapshot whose metadata can be read. */
  readonly snapshot: SnapshotMeta | null;
  /** The bytes of a snapshot. */
  open(snapshot: SnapshotMeta): AsyncIterable<Uint8Array>;
  /** Reads a stable record, falling back to its initial value if it is unreadable. */
  record<T>(record: StableRecord<T>): Promise<T>;
  /** True if a term has been stored. Call it only if the data is intact. */
  hasTerm(): Promise<boolean>;
  /** The entries that can be read, oldest first. */
  entries(): AsyncIterable<Log>;
  /** Describes data that appears to come from a newer release; `null` if there is none. */
  unknownVersion(): Promise<string | null>;
  /** Reads all data. Resolves with false if any of it is corrupt. */
  isIntact(): Promise<boolean>;
}

/** The server and cluster that the data belongs to, as far as can be determined. */
export interface Owner {
  /** Empty if unknown, as is `clusterID`. */
  readonly id: ServerID;
  readonly clusterID: string;
  /** The members of the latest configuration. */
  readonly addresses: readonly ServerAddress[];
  /** True if there is a log entry or a snapshot. */
  readonly hasData: boolean;
}

function configurationOf({ type, data }: Log): Configuration | null {
  try {
    return type === LogType.LogConfiguration && data !== null ? decodeConfiguration(data) : null;
  } catch {
    return null;
  }
}

/**
 * Reads the {@link Owner}. If the identity record is corrupt, a snapshot supplies the cluster ID.
 */
export async function ownerOf(data: StoredData): Promise<Owner> {
  const { snapshot } = data;
  const identity = await data.record(IDENTITY);
  const recovery = await data.record(RECOVERY);
  let configuration = snapshot?.configuration;
  let hasData = snapshot !== null;
  for await (const entry of data.entries()) {
    hasData = true;
    if (entry.index > (snapshot?.index ?? 0))
      configuration = configurationOf(entry) ?? configuration;
  }
  return {
    id: identity.serverID,
    clusterID: clusterIDForReset(identity.clusterID, recovery, snapshot),
    addresses:
      configuration?.servers.flatMap((one) => (isDisklessWorker(one) ? [] : one.address)) ?? [],
    hasData,
  };
}

/** Wraps open stores as {@link StoredData}. */
export async function readStoreData(
  store: LogStore & StableStore,
  snapshots: SnapshotStore,
): Promise<StoredData> {
  let isIntact = true;
  let unknownVersion: string | null = null;
  async function attempt<T>(read: () => T | Promise<T>): Promise<T | null> {
    try {
      return await read();
    } catch (error) {
      isIntact = false;
      if (hasCode(error, 'ERR_STORE_VERSION')) unknownVersion ??= asError(error).message;
      return null;
    }
  }
  const snapshot = (await attempt(() => snapshots.list()))?.[0] ?? null;
  const data: StoredData = {
    snapshot,
    async *open({ id }) {
      const reader = new ReleasableReader((await snapshots.open(id)).reader);
      try {
        yield* reader;
      } finally {
        await reader.release();
      }
    },
    record: async (record) => (await attempt(() => readRecord(store, record))) ?? record.initial,
    hasTerm: async () => (await readUint64(store, KEY_CURRENT_TERM)) > 0,
    async *entries() {
      const first = (await attempt(() => store.firstIndex())) ?? 0;
      const last = (await attempt(() => store.lastIndex())) ?? 0;
      for (let index = Math.max(first, 1); index <= last; index += 1) {
        const entry = await attempt(() => store.getLog(index));
        if (entry !== null) yield entry;
      }
    },
    unknownVersion: async () => unknownVersion,
    async isIntact() {
      const newest = await attempt(async () => {
        for await (const _ of data.entries());
        if (snapshot !== null) for await (const _ of data.open(snapshot));
        return newestSnapshot(snapshots);
      });
      return isIntact && newest?.id === snapshot?.id;
    },
  };
  return data;
}
