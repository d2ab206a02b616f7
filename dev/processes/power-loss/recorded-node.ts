/**
 * A real node on a real disk that runs under strace. Prints "CALL ..." before each request and "ACK
 * ..." once the node acknowledges it. Roles:
 * - `leader`: the only voter, which applies commands.
 * - `follower`: receives vote requests, entries and snapshots from an in-process peer.
 *
 * An LMDB store also shrinks its file a few times.
 */
import { writeSync } from 'node:fs';
import { newRaft, type Raft, silentLogger } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { nodeFileSystem } from '../../../internal/files/node-file-system.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { bootstrapCluster } from '../../../raft/bootstrap.ts';
import { defaultConfig } from '../../../raft/config.ts';
import { Configuration, ServerSuffrage } from '../../../raft/configuration.ts';
import { encodeConfiguration } from '../../../raft/configuration-codec.ts';
import type { FSM } from '../../../raft/ports/fsm.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import {
  AppendEntriesRequest,
  InstallSnapshotRequest,
  RequestVoteRequest,
} from '../../../raft/ports/messages.ts';
import { newFileSnapshotStoreWithLogger } from '../../../snapshot/file/new-file-snapshot-store.ts';
import { LMDBEnvironment } from '../../../store/lmdb/lmdb-environment.ts';
import { LMDBStore } from '../../../store/lmdb/lmdb-store.ts';
import { replaceByCopy } from '../../../store/lmdb/shrink/compact-copy.ts';
import { openSegments, WALStore } from '../../../store/wal/wal-store.ts';
import { type InmemTransport, newInmemTransportWithTimeout } from '../../../transport/index.ts';
import { parseStoreName } from '../peer/stores.ts';
import type { AcknowledgedEntry, Acknowledgment } from './acknowledged.ts';

const [role = '', directory = '', storeName = ''] = process.argv.slice(2);
const ROUNDS = 32;
const NO_LIMIT_MS = 600_000;

/** Runs a request between its CALL and ACK markers. */
async function withMarkers(ack: Acknowledgment, send: () => Promise<boolean>): Promise<void> {
  writeSync(1, `CALL ${JSON.stringify(ack)}\n`);
  if (!(await send())) throw new Error(`the node rejected ${JSON.stringify(ack)}`);
  writeSync(1, `ACK ${JSON.stringify(ack)}\n`);
}

/** Has 20,000 bytes of state, so that a snapshot takes several writes. */
const fsm: FSM = {
  apply: (log) => log.index,
  snapshot: () => ({
    persist: async (sink) => {
      for (let at = 0; at < 5; at += 1) await sink.write(new Uint8Array(4000).fill(at));
      await sink.close();
    },
    release: () => {},
  }),
  restore: async (reader) => {
    for await (const _ of reader);
  },
};

/** Sizes from a few bytes to several pages. */
function textOf(index: number, term: number): string {
  return `${index}/${term}/`.padEnd([8, 300, 40, 9000, 2000][index % 5] ?? 0, '.');
}

function entriesFrom(index: number, term: number, count: number): AcknowledgedEntry[] {
  return Array.from({ length: count }, (_, at) => {
    return { index: index + at, term, text: textOf(index + at, term) };
  });
}

async function runLeader(raft: Raft): Promise<void> {
  for await (const leads of raft.leaderCh()) if (leads) break;
  await raft.barrier(NO_LIMIT_MS);
  for (let round = 1; round <= ROUNDS; round += 1) {
    const entries = entriesFrom(raft.lastIndex() + 1, raft.currentTerm(), 1 + (round % 4));
    await withMarkers({ kind: 'entries', entries }, async () => {
      await Promise.all(entries.map(({ text }) => raft.apply(utf8(text), NO_LIMIT_MS)));
      return true;
    });
    if (round % 8 === 0) await raft.snapshot();
    if (round % 8 === 1) await startShrink();
  }
}

const rpcHeader = { protocolVersion: 3 as const, id: utf8('peer'), addr: utf8('peer') };

class Peer {
  readonly #trans: InmemTransport;
  readonly #raft: Raft;
  #term = 1;

  constructor(trans: InmemTransport, raft: Raft) {
    this.#trans = trans;
    this.#raft = raft;
  }

  async requestVote(): Promise<void> {
    this.#term += 1;
    const term = this.#term;
    const last = { lastLogIndex: 1_000_000, lastLogTerm: term };
    const request = new RequestVoteRequest({ rpcHeader, term, ...last });
    await withMarkers({ kind: 'vote', term, candidate: 'peer' }, async () => {
      return (await this.#trans.requestVote('node', 'node', request)).granted;
    });
  }

  /** Sends entries after index `prev`, replacing any that conflict. */
  async append(prev: number, prevTerm: number, count: number, commit: number): Promise<void> {
    const term = this.#term;
    const entries = entriesFrom(prev + 1, term, count);
    const request = new AppendEntriesRequest({
      rpcHeader,
      term,
      leader: utf8('peer'),
      prevLogEntry: prev,
      prevLogTerm: prevTerm,
      entries: entries.map(({ index, text }): Log => {
        const type = LogType.LogCommand;
        return { index, term, type, data: utf8(text), extensions: null, appendedAt: ZERO_TIME };
      }),
      leaderCommitIndex: commit,
    });
    await withMarkers({ kind: 'entries', entries }, async () => {
      return (await this.#trans.appendEntries('node', 'node', request)).success;
    });
  }

  async install(index: number, configuration: Configuration): Promise<void> {
    const bytes = new Uint8Array(20_000).fill(7);
    const request = new InstallSnapshotRequest({
      rpcHeader,
      snapshotVersion: 1,
      term: this.#term,
      leader: utf8('peer'),
      lastLogIndex: index,
      lastLogTerm: this.#term,
      configuration: encodeConfiguration(configuration),
      configurationIndex: 1,
      size: bytes.length,
    });
    const state = (async function* () {
      yield bytes;
    })();
    await withMarkers({ kind: 'snapshot', index }, async () => {
      return (await this.#trans.installSnapshot('node', 'node', request, state)).success;
    });
  }

  /** Runs one round: a new term, new entries, and a conflict with the previous leader's tail. */
  async runRound(round: number, configuration: Configuration): Promise<void> {
    const committed = this.#raft.commitIndex();
    const committedTerm = committed <= 1 ? 1 : this.#term;
    await this.requestVote();
    const base = Math.max(committed, 1);
    await this.append(base, committedTerm, 1 + (round % 5), base);
    await this.append(base, committedTerm, 1 + (round % 5), base + 1);
    await this.requestVote();
    // The committed entry is kept, and the previous leader's later entries are truncated.
    await this.append(base + 1, this.#term - 1, 2 + (round % 3), base + 1);
    await this.append(base + 1, this.#term - 1, 2 + (round % 3), base + 3);
    if (round % 6 === 3) {
      await this.#raft.snapshot();
    }
    if (round % 6 === 5) await this.install(this.#raft.lastIndex() + 10, configuration);
  }
}

/** Opens a WAL whose segments are so small that a run fills and recycles many. */
async function openSmallWAL(): Promise<WALStore> {
  const database = await LMDBEnvironment.open(`${directory}/raft`, 'newWALStore');
  const parts = { files: nodeFileSystem, database, owner: database.owner, segmentBytes: 16_384 };
  return new WALStore(database, await openSegments(parts));
}

/** Shrinks on request, because a file with enough free pages would make every crash image large. */
class ShrinkingStore extends LMDBStore {
  readonly shrink: () => Promise<void>;

  constructor(environment: LMDBEnvironment) {
    super(environment);
    this.shrink = () => replaceByCopy(environment, (perform) => this.write(perform), NO_LIMIT_MS);
  }
}

let shrunk: Promise<void> | undefined;
let shrinks = 0;

/** Every other shrink ends before the next request, whose sync would hide an unsynced copy. */
async function startShrink(): Promise<void> {
  if (!(store instanceof ShrinkingStore)) return;
  await shrunk;
  shrinks += 1;
  if (shrinks % 2 === 0) shrunk = store.shrink();
  else await withMarkers({ kind: 'shrink' }, () => store.shrink().then(() => true));
}

const store =
  parseStoreName(storeName) === 'wal'
    ? await openSmallWAL()
    : new ShrinkingStore(await LMDBEnvironment.open(`${directory}/raft`, 'newLMDBStore'));
const snaps = await newFileSnapshotStoreWithLogger(directory, 2, silentLogger);
// Under strace on a busy machine, a response can take longer than any usual timeout.
const [, trans] = newInmemTransportWithTimeout('node', NO_LIMIT_MS);
const [, peerTrans] = newInmemTransportWithTimeout('peer', NO_LIMIT_MS);
peerTrans.connect('node', trans);
const timeoutMs = role === 'leader' ? 50 : NO_LIMIT_MS;
const config = {
  ...defaultConfig(),
  localID: 'node',
  heartbeatTimeout: timeoutMs,
  electionTimeout: timeoutMs,
  leaderLeaseTimeout: 50,
  trailingLogs: 4,
  snapshotInterval: NO_LIMIT_MS,
  diskTimeout: NO_LIMIT_MS,
  logger: silentLogger,
};
const voter = (id: string) => ({ suffrage: ServerSuffrage.Voter, id, address: id });
const servers = role === 'leader' ? [voter('node')] : [voter('node'), voter('peer')];
const configuration = new Configuration(servers);
await bootstrapCluster(config, store, store, snaps, trans, configuration);
const raft = await newRaft(config, fsm, store, store, snaps, trans);
if (role === 'leader') await runLeader(raft);
else {
  const peer = new Peer(peerTrans, raft);
  for (let round = 1; round <= ROUNDS / 2; round += 1) {
    await peer.runRound(round, configuration);
    if (round % 4 === 3) await startShrink();
  }
}
await shrunk;
await raft.shutdown();
await store.close();
