import { copyEntryData, pooledCopy } from '../../internal/memory/slab.ts';
import type { Decoder } from '../../internal/msgpack/decode.ts';
import { Encoder } from '../../internal/msgpack/encode.ts';
import { MsgpackError } from '../../internal/msgpack/error.ts';
import { type Draft, type Field, Struct } from '../../internal/msgpack/struct.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { isLogType, type Log, LogType } from '../../raft/ports/log.ts';
import { PooledLog } from '../../raft/ports/pooled-log.ts';

/** A message with more entries is treated as corrupt; Go sends at most 1024. */
export const MAX_ENTRIES = 65_536;

/**
 * Each field names its property directly: looking up a property by a variable name would be too
 * slow for thousands of entries per second.
 */
const logFields: readonly Field<Draft<Log>>[] = [
  {
    key: 'Index',
    write: (to, from) => to.uint(from.index),
    read: (from, into) => {
      into.index = from.uint();
    },
  },
  {
    key: 'Term',
    write: (to, from) => to.uint(from.term),
    read: (from, into) => {
      into.term = from.uint();
    },
  },
  {
    key: 'Type',
    write: (to, from) => to.uint(from.type),
    read: (from, into) => {
      const value = from.uint();
      if (!isLogType(value)) throw new MsgpackError(`expected a log type of 0 to 5, got ${value}`);
      into.type = value;
    },
  },
  {
    key: 'Data',
    write: (to, from) => to.bytes(from.data),
    read: (from, into) => {
      into.data = from.bytes(copyEntryData);
    },
  },
  {
    key: 'Extensions',
    write: (to, from) => to.bytes(from.extensions),
    read: (from, into) => {
      into.extensions = from.bytes(pooledCopy);
    },
  },
  {
    key: 'AppendedAt',
    write: (to, from) => to.time(from.appendedAt),
    read: (from, into) => {
      into.appendedAt = from.time();
    },
  },
];

export const logStruct = new Struct<Draft<Log>>(logFields);

/** Encodes, once, a run of bytes that is the same in every entry. */
function preEncode(write: (to: Encoder) => void): Uint8Array {
  const to = new Encoder(64);
  write(to);
  return to.finish();
}

const BEFORE_TIME = preEncode((to) => {
  to.mapHeader(logFields.length);
  to.string('AppendedAt');
});
const BEFORE_DATA = preEncode((to) => to.string('Data'));
const BEFORE_EXTENSIONS = preEncode((to) => to.string('Extensions'));
const BEFORE_INDEX = preEncode((to) => to.string('Index'));
const BEFORE_TERM = preEncode((to) => to.string('Term'));
const BEFORE_TYPE = preEncode((to) => to.string('Type'));

type CopyData = (bytes: Uint8Array, start: number, end: number) => Uint8Array | PooledLog;

const copyToBlock: CopyData = (bytes, start, end) =>
  PooledLog.fits(end - start) ? new PooledLog(bytes, start, end) : copyEntryData(bytes, start, end);

/**
 * The entries of a batch usually differ only in their data and index. The three runs of bytes around
 * those are therefore encoded or decoded once, and then only repeated or compared. This holds the
 * latest runs of one message, by position and size, and the values in them. A size of 0 means none.
 */
class Runs {
  readonly copyData: CopyData;
  /** From the start of the entry to its data. */
  headAt = 0;
  headBytes = 0;
  appendedAt = ZERO_TIME;
  /** Between the data and the index, of an entry whose extensions are nil. */
  middleAt = 0;
  middleBytes = 0;
  /** After the index. */
  tailAt = 0;
  tailBytes = 0;
  term = 0;
  type = 0;

  constructor(copyData: CopyData = copyEntryData) {
    this.copyData = copyData;
  }
}

/** Writes the same bytes as {@link logStruct}. */
function writeLog(to: Encoder, log: Log, runs: Runs): void {
  const { appendedAt, extensions, term, type } = log;
  if (runs.headBytes > 0 && appendedAt === runs.appendedAt) {
    to.repeat(runs.headAt, runs.headBytes);
  } else {
    runs.headAt = to.position;
    to.verbatim(BEFORE_TIME);
    to.time(appendedAt);
    to.verbatim(BEFORE_DATA);
    runs.headBytes = to.position - runs.headAt;
    runs.appendedAt = appendedAt;
  }
  if (log instanceof PooledLog) to.bytesFrom(log);
  else to.bytes(log.data);
  if (runs.middleBytes > 0 && extensions === null) {
    to.repeat(runs.middleAt, runs.middleBytes);
  } else {
    runs.middleAt = to.position;
    to.verbatim(BEFORE_EXTENSIONS);
    to.bytes(extensions);
    to.verbatim(BEFORE_INDEX);
    runs.middleBytes = extensions === null ? to.position - runs.middleAt : 0;
  }
  to.uint(log.index);
  if (runs.tailBytes > 0 && term === runs.term && type === runs.type) {
    to.repeat(runs.tailAt, runs.tailBytes);
  } else {
    runs.tailAt = to.position;
    to.verbatim(BEFORE_TERM);
    to.uint(term);
    to.verbatim(BEFORE_TYPE);
    to.uint(type);
    runs.tailBytes = to.position - runs.tailAt;
    runs.term = term;
    runs.type = type;
  }
}

/** Returns false if the layout is not the usual one. */
function readHead(from: Decoder, runs: Runs): boolean {
  if (from.takeIfRepeats(runs.headAt, runs.headBytes)) return true;
  const start = from.position;
  if (!from.takeIfNext(BEFORE_TIME)) return false;
  const appendedAt = from.time();
  if (!from.takeIfNext(BEFORE_DATA)) return false;
  runs.headAt = start;
  runs.headBytes = from.position - start;
  runs.appendedAt = appendedAt;
  return true;
}

/** Returns the extensions, or `undefined` if the layout is not the usual one. */
function readMiddle(from: Decoder, runs: Runs): Uint8Array | null | undefined {
  if (from.takeIfRepeats(runs.middleAt, runs.middleBytes)) return null;
  const start = from.position;
  if (!from.takeIfNext(BEFORE_EXTENSIONS)) return undefined;
  const extensions = from.bytes(pooledCopy);
  if (!from.takeIfNext(BEFORE_INDEX)) return undefined;
  runs.middleAt = start;
  runs.middleBytes = extensions === null ? from.position - start : 0;
  return extensions;
}

/** Returns false if the layout is not the usual one. */
function readTail(from: Decoder, runs: Runs): boolean {
  if (from.takeIfRepeats(runs.tailAt, runs.tailBytes)) return true;
  const start = from.position;
  if (!from.takeIfNext(BEFORE_TERM)) return false;
  const term = from.uint();
  if (!from.takeIfNext(BEFORE_TYPE)) return false;
  runs.type = from.uint();
  runs.term = term;
  runs.tailAt = start;
  runs.tailBytes = from.position - start;
  return true;
}

/** Reads the layout that {@link writeLog} and Go write. Returns `null` for any other. */
function readUsualLog(from: Decoder, runs: Runs): Log | null {
  if (!readHead(from, runs)) return null;
  const data = from.bytes(runs.copyData);
  const extensions = readMiddle(from, runs);
  if (extensions === undefined) return null;
  const index = from.uint();
  if (!readTail(from, runs)) return null;
  const { term, type, appendedAt } = runs;
  if (!isLogType(type)) return null;
  if (!(data instanceof PooledLog)) return { index, term, type, data, extensions, appendedAt };
  if (type === LogType.LogCommand) return data.complete(index, term, extensions, appendedAt);
  // The type comes last, and the core reads the data of the rare other types.
  return { index, term, type, data: data.data, extensions, appendedAt };
}

function readInBatch(from: Decoder, runs: Runs): Log {
  const usual = from.tryRead(readUsualLog, runs);
  if (usual !== null) return usual;
  return logStruct.read(from, {
    index: 0,
    term: 0,
    type: LogType.LogCommand,
    data: null,
    extensions: null,
    appendedAt: ZERO_TIME,
  });
}

/** Decodes one entry. raft-boltdb stores entries in this form, too. */
export function readLog(from: Decoder): Log {
  return readInBatch(from, new Runs());
}

/** The entries of an AppendEntries request. */
export type EntriesField = Field<{ entries: readonly Log[] | null }>;

const entriesField = (copyData: CopyData): EntriesField => ({
  key: 'Entries',
  write: (to, from) => {
    if (from.entries === null) {
      to.nil();
      return;
    }
    to.arrayHeader(from.entries.length);
    const runs = new Runs();
    for (const log of from.entries) writeLog(to, log, runs);
  },
  read: (from, into) => {
    const count = from.arrayHeader(MAX_ENTRIES);
    const logs: Log[] = [];
    const runs = new Runs(copyData);
    for (let i = 0; i < count; i += 1) logs.push(readInBatch(from, runs));
    into.entries = count < 0 ? null : logs;
  },
});

export const entries = entriesField(copyEntryData);
/** Decodes commands as {@link PooledLog}s. */
export const pooledEntries = entriesField(copyToBlock);
