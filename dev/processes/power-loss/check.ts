import { verify } from '../../../addons/cli/verify.ts';
import { newRaft, silentLogger } from '../../../index.ts';
import { utf8ToString } from '../../../internal/bytes.ts';
import { defaultConfig } from '../../../raft/config.ts';
import { ErrLogNotFound } from '../../../raft/errors.ts';
import type { FSM } from '../../../raft/ports/fsm.ts';
import {
  KEY_CURRENT_TERM,
  KEY_LAST_VOTE_CANDIDATE,
  KEY_LAST_VOTE_TERM,
} from '../../../raft/ports/stable.ts';
import { newFileSnapshotStoreWithLogger } from '../../../snapshot/file/new-file-snapshot-store.ts';
import { newInmemTransport } from '../../../transport/index.ts';
import { check } from '../command-line.ts';
import { type DiskStore, openStore, type StoreName } from '../peer/stores.ts';
import type { Acknowledged, AcknowledgedEntry } from './acknowledged.ts';

const NEVER_MS = 600_000;

/** Returns true if the store has an entry with the same index, term and data. */
async function hasEntry(
  store: DiskStore,
  { index, term, text }: AcknowledgedEntry,
): Promise<boolean> {
  try {
    const log = await store.getLog(index);
    return log.term === term && utf8ToString(log.data ?? new Uint8Array()) === text;
  } catch (error) {
    if (error === ErrLogNotFound) return false;
    throw error;
  }
}

async function checkEntries(
  store: DiskStore,
  acknowledged: Acknowledged,
  covered: number,
): Promise<void> {
  const { entries, pendingEntries: openEntries, replacedFrom } = acknowledged;
  // Truncating and rewriting the tail must be atomic.
  let isReplaced = openEntries.length > 0;
  for (const entry of openEntries) isReplaced &&= await hasEntry(store, entry);
  for (const entry of entries.values()) {
    if (entry.index <= covered || (isReplaced && entry.index >= replacedFrom)) continue;
    check(await hasEntry(store, entry), `entry ${entry.index} of term ${entry.term} is lost`);
  }
}

function checkHardState(store: DiskStore, { term, vote }: Acknowledged): void {
  const storedTerm = store.getUint64(KEY_CURRENT_TERM);
  check(storedTerm >= term, `term ${term} is lost, the store has ${storedTerm}`);
  if (vote === null) return;
  const voteTerm = store.getUint64(KEY_LAST_VOTE_TERM);
  check(voteTerm >= vote.term, `the vote of term ${vote.term} is lost`);
  if (voteTerm > vote.term) return;
  const candidate = utf8ToString(store.get(KEY_LAST_VOTE_CANDIDATE));
  check(candidate === vote.candidate, `the vote of term ${voteTerm} went to ${candidate}`);
}

/** Checks that a real node starts on the data and has a log up to at least `wantedIndex`. */
async function checkStartup(
  directory: string,
  store: DiskStore,
  wantedIndex: number,
): Promise<void> {
  const snaps = await newFileSnapshotStoreWithLogger(directory, 2, silentLogger);
  const [, trans] = newInmemTransport('node');
  const fsm: FSM = {
    apply: () => null,
    snapshot: () => ({ persist: () => {}, release: () => {} }),
    restore: async (reader) => {
      for await (const _ of reader);
    },
  };
  const config = {
    ...defaultConfig(),
    localID: 'node',
    heartbeatTimeout: NEVER_MS,
    electionTimeout: NEVER_MS,
    logger: silentLogger,
  };
  const raft = await newRaft(config, fsm, store, store, snaps, trans);
  const lastIndex = raft.lastIndex();
  await raft.shutdown();
  check(
    lastIndex >= wantedIndex,
    `last index is ${lastIndex}, but ${wantedIndex} was acknowledged`,
  );
}

/**
 * Checks that a crash image contains everything the node acknowledged.
 *
 * @throws Error describing what was lost
 */
export async function checkDisk(
  directory: string,
  acknowledged: Acknowledged,
  storeName: StoreName = 'wal',
): Promise<void> {
  const { isGood, lines } = await verify(directory);
  check(isGood, lines.join('; '));
  await using store = await openStore(storeName, directory);
  const snaps = await newFileSnapshotStoreWithLogger(directory, 2, silentLogger);
  const newest = (await snaps.list())[0];
  const covered = newest?.index ?? 0;
  check(covered >= acknowledged.snapshotIndex, `snapshot ${acknowledged.snapshotIndex} is lost`);
  await checkEntries(store, acknowledged, covered);
  checkHardState(store, acknowledged);
  const indexes = [...acknowledged.entries.keys()].filter(
    (index) => index < acknowledged.replacedFrom,
  );
  await checkStartup(directory, store, Math.max(acknowledged.snapshotIndex, ...indexes));
}
