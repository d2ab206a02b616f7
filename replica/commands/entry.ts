import { RaftError } from '../../internal/raft-error.ts';
import type { ServerID } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import { readValue } from '../../snapshot/value/read-value.ts';
import type { ValueLimits } from '../../snapshot/value/value-format.ts';
import { writeValue } from '../../snapshot/value/write-value.ts';
import type { Tick } from '../time/cluster-clock.ts';
import { isVersionList, type VersionList } from './version-list.ts';

/**
 * A process that sends commands announces itself. Its session takes the place of the one that the
 * same server had before, so that nothing of an earlier process can be applied any more.
 */
export interface OpenSession {
  readonly kind: 'open';
  readonly server: ServerID;
  /** A random name, which lives as long as the process. */
  readonly session: string;
  /** The session that the server has now; '' for none. Otherwise, the entry changes nothing. */
  readonly replaces: string;
  /** The state machines that the process has, with the versions of its code. */
  readonly machines: VersionList;
}

/** A command with its number in the session; numbers start at 1 and have no gaps. */
export interface SessionCommand {
  readonly kind: 'command';
  readonly server: ServerID;
  readonly session: string;
  readonly number: number;
  /** The name of the state machine. */
  readonly machine: string;
  /** The version in force that the sender knew; 0 for none. The leader checks under this one. */
  readonly version: number;
  readonly data: Uint8Array;
  /** The token of a lock that must be held for the command to be applied; `null` for none. */
  readonly token: number | null;
}

/** Takes the number of a command that was given up, so that it can never be applied later. */
export interface Nothing {
  readonly kind: 'nothing';
  readonly server: ServerID;
  readonly session: string;
  readonly number: number;
}

/** Lets time pass. It needs no session, as a second tick of the same number changes nothing. */
export interface TickEntry extends Tick {
  readonly kind: 'tick';
}

/** What a client session writes to the log. */
export type SessionEntry = OpenSession | SessionCommand | Nothing;
/** What a replica writes to the log. */
export type Entry = SessionEntry | TickEntry;

/** Every entry begins with this byte, which no other encoder of this package begins with. */
const MARK = 0xc1;
/** The format of what follows. */
const VERSION = 1;
const HEADER_BYTES = 2;
/** The largest entry lists the state machines of a replica; a command in an entry is bytes. */
const ENTRY_LIMITS: ValueLimits = { maxDepth: 4, maxParts: 4096 };

/** The upper half of the first byte of an array of up to 15 elements. */
const SHORT_ARRAY = 0x9;

const OPEN = 0;
const COMMAND = 1;
const NOTHING = 2;
const TICK = 3;

function fieldsOf(entry: Entry): unknown[] {
  if (entry.kind === 'tick') return [TICK, entry.tick, entry.elapsedMs];
  const { server, session } = entry;
  if (entry.kind === 'open') return [OPEN, server, session, entry.replaces, entry.machines];
  const { number } = entry;
  if (entry.kind === 'nothing') return [NOTHING, server, session, number];
  return [COMMAND, server, session, number, entry.machine, entry.data, entry.token, entry.version];
}

/** The bytes of an entry. */
export function encodeEntry(entry: Entry): Uint8Array {
  const fields = writeValue(fieldsOf(entry), ENTRY_LIMITS);
  const bytes = new Uint8Array(HEADER_BYTES + fields.length);
  bytes[0] = MARK;
  bytes[1] = VERSION;
  bytes.set(fields, HEADER_BYTES);
  return bytes;
}

/** True for an entry that a replica wrote, of any version. */
export function isMarked(data: Uint8Array | null): data is Uint8Array {
  return data?.[0] === MARK;
}

function isText(value: unknown): value is string {
  return typeof value === 'string';
}

function tickOf([, tick, elapsedMs]: readonly unknown[]): TickEntry | null {
  // Time that went back, or was NaN, would keep every deadline from ending.
  if (typeof tick !== 'number' || typeof elapsedMs !== 'number' || !(elapsedMs >= 0)) return null;
  return { kind: 'tick', tick, elapsedMs };
}

function entryOf(fields: unknown): Entry | null {
  if (!Array.isArray(fields)) return null;
  const [kind, server, session, third, fourth, data, token, version]: unknown[] = fields;
  if (kind === TICK) return tickOf(fields);
  if (!isText(server) || !isText(session)) return null;
  if (kind === OPEN) {
    if (!isText(third) || !isVersionList(fourth)) return null;
    return { kind: 'open', server, session, replaces: third, machines: fourth };
  }
  if (typeof third !== 'number') return null;
  if (kind === NOTHING) return { kind: 'nothing', server, session, number: third };
  if (kind !== COMMAND || !isText(fourth) || !(data instanceof Uint8Array)) return null;
  if (token !== null && typeof token !== 'number') return null;
  if (typeof version !== 'number' || !Number.isSafeInteger(version) || version < 0) return null;
  return { kind: 'command', server, session, number: third, machine: fourth, version, data, token };
}

/**
 * The server for which an entry opens a session; `null` for other entries. Commands may be large,
 * so they are not decoded: their kind is the first element of a short array. Throws as
 * {@link decodeEntry} does.
 */
export function openedFor(data: Uint8Array): ServerID | null {
  const [, , array = 0, kind] = data;
  if (!isMarked(data) || (array >> 4 === SHORT_ARRAY && kind === COMMAND)) return null;
  const entry = decodeEntry(data);
  return entry.kind === 'open' ? entry.server : null;
}

/**
 * Reads an entry. Throws a `RaftError`: `ERR_NEWER_REPLICA` for a version that this release does
 * not know, `ERR_MALFORMED_COMMAND` for anything else that is no entry.
 */
export function decodeEntry(data: Uint8Array): Entry {
  const version = data[1];
  if (version !== undefined && version > VERSION) {
    const text = `expected a command of version ${VERSION}, got ${version}`;
    throw new RaftError('ERR_NEWER_REPLICA', `${text}: update this replica as well`);
  }
  let cause: Error | undefined;
  try {
    const entry = entryOf(readValue(data.subarray(HEADER_BYTES), ENTRY_LIMITS));
    if (entry !== null) return entry;
  } catch (error) {
    cause = asError(error);
  }
  throw new RaftError('ERR_MALFORMED_COMMAND', 'expected a command of a replica', { cause });
}
