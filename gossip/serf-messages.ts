import type { Decoder } from '../internal/msgpack/decode.ts';
import { Decoder as MsgpackDecoder } from '../internal/msgpack/decode.ts';
import { Encoder } from '../internal/msgpack/encode.ts';
import { MsgpackError } from '../internal/msgpack/error.ts';
import { Scanner } from '../internal/msgpack/scan.ts';
import { bool, bytes, type Field, name, Struct, uint } from '../internal/msgpack/struct.ts';
import {
  decodeRelay,
  QUERY_TYPES,
  type Query,
  type RelayedAnswer,
  readQuery,
} from './serf-queries.ts';
import { MAX_NAME_BYTES, MAX_VALUES } from './wire/wire-limits.ts';

/** A member announces that it leaves; without it, serf would take its end for a failure. */
export interface LeaveIntent {
  readonly kind: 'leave';
  readonly time: number;
  readonly node: string;
  /** True if serf should forget the member at once. */
  readonly prune: boolean;
}

/** A member announces that it is back, which ends an older {@link LeaveIntent}. */
export interface JoinIntent {
  readonly kind: 'join';
  readonly time: number;
  readonly node: string;
}

/** An event of the application for all members. */
export interface UserEventMessage {
  readonly kind: 'userEvent';
  readonly time: number;
  readonly name: string;
  readonly payload: Uint8Array;
  /** True if receivers may replace several events of this name by the last one. */
  readonly coalesce: boolean;
}

/** The state of one member in a {@link SerfExchange} or in a packet. */
export interface StateRecord {
  readonly owner: string;
  readonly version: number;
  readonly body: Uint8Array;
}

/** serf's part of a push/pull. */
export interface SerfExchange {
  readonly kind: 'exchange';
  /** The next unused Lamport time of intents. */
  readonly time: number;
  /** The time of the newest intent of each member. */
  readonly intentTimes: ReadonlyMap<string, number>;
  readonly left: readonly string[];
  /** The next unused Lamport time of events. */
  readonly eventTime: number;
  readonly events: readonly UserEventMessage[];
  /** The next unused Lamport time of queries. */
  readonly queryTime: number;
  /** States of members, a field that serf does not have; `null` if the peer does not know it. */
  readonly states: readonly StateRecord[] | null;
}

/** What the bytes of a `user` message or the user state of a push/pull say. */
export type SerfMessage =
  | LeaveIntent
  | JoinIntent
  | UserEventMessage
  | SerfExchange
  | ({ readonly kind: 'state' } & StateRecord);

/** What {@link decodeSerf} reads: queries are never written here, only passed on. */
export type ReceivedSerfMessage = SerfMessage | Query | RelayedAnswer;

type Mutable<T> = { -readonly [K in keyof T]: T[K] };
/** First bytes; serf numbers its messages from 0, and has none near the last one. */
const TYPES = { leave: 0, join: 1, exchange: 2, userEvent: 3, query: 4, state: 113 } as const;
/** More than serf has of anything in one message. */
const MAX_ITEMS = 20_000;

/** A field with a value that {@link Struct} has no type for. */
function custom<T, K extends keyof T & string>(
  key: string,
  field: K,
  write: (to: Encoder, value: T[K]) => void,
  read: (from: Decoder) => T[K],
): Field<T> {
  return {
    key,
    write: (to, from) => write(to, from[field]),
    read: (from, into) => {
      into[field] = read(from);
    },
  };
}

function checkCount(count: number): number {
  if (count <= MAX_ITEMS) return count;
  throw new MsgpackError(`expected at most ${MAX_ITEMS} elements, got ${count}`);
}

function writeList<T>(to: Encoder, items: readonly T[], write: (item: T) => void): void {
  to.arrayHeader(items.length);
  for (const item of items) write(item);
}

function readList<T>(from: Decoder, read: () => T): T[] {
  const count = from.arrayHeader(MAX_ITEMS);
  const items: T[] = [];
  for (let i = 0; i < count; i += 1) items.push(read());
  return items;
}

/**
 * The name of a member; empty if it is too long for one. V8 hashes very long strings by their
 * length alone, so a `Map` would compare each with all the others.
 */
function readMember(from: Decoder): string {
  const member = from.name();
  return member.length > MAX_NAME_BYTES ? '' : member;
}

function writeTimes(to: Encoder, times: ReadonlyMap<string, number>): void {
  to.mapHeader(times.size);
  for (const [member, time] of times) {
    to.string(member);
    to.uint(time);
  }
}

function readTimes(from: Decoder): Map<string, number> {
  const times = new Map<string, number>();
  if (from.takeNil()) return times;
  const count = checkCount(from.mapHeader());
  for (let i = 0; i < count; i += 1) times.set(readMember(from), from.uint());
  return times;
}

const leaveStruct = new Struct<Mutable<LeaveIntent>>([
  uint('LTime', 'time'),
  name('Node', 'node'),
  bool('Prune', 'prune'),
]);

const joinStruct = new Struct<Mutable<JoinIntent>>([uint('LTime', 'time'), name('Node', 'node')]);

interface EventOnWire {
  time: number;
  name: string;
  payload: Uint8Array | null;
  coalesce: boolean;
}

const eventStruct = new Struct<EventOnWire>([
  uint('LTime', 'time'),
  name('Name', 'name'),
  bytes('Payload', 'payload'),
  bool('CC', 'coalesce'),
]);

/** serf keeps the events of one Lamport time together, without their time. */
const pastEventStruct = new Struct<Omit<EventOnWire, 'time' | 'coalesce'>>([
  name('Name', 'name'),
  bytes('Payload', 'payload'),
]);

interface EventsOfTime {
  time: number;
  events: UserEventMessage[];
}

const eventsStruct = new Struct<EventsOfTime>([
  uint('LTime', 'time'),
  custom<EventsOfTime, 'events'>(
    'Events',
    'events',
    (to, events) => writeList(to, events, (event) => pastEventStruct.write(to, event)),
    (from) =>
      readList(from, () => {
        const event = pastEventStruct.read(from, { name: '', payload: null });
        return eventOf({ ...event, time: 0, coalesce: false });
      }),
  ),
]);

function eventOf({ time, name: event, payload, coalesce }: EventOnWire): UserEventMessage {
  return { kind: 'userEvent', time, name: event, payload: payload ?? new Uint8Array(0), coalesce };
}

function readEvents(from: Decoder): UserEventMessage[] {
  let count = 0;
  return readList(from, () => {
    // An unused place in serf's buffer is nil.
    const { time, events } = eventsStruct.read(from, { time: 0, events: [] });
    // A list in each item of a list could unpack to millions.
    count = checkCount(count + events.length);
    return events.map((event) => ({ ...event, time }));
  }).flat();
}

interface StateOnWire {
  owner: string;
  version: number;
  body: Uint8Array | null;
}

const stateStruct = new Struct<StateOnWire>([
  custom('Owner', 'owner', (to, owner) => to.string(owner), readMember),
  uint('Version', 'version'),
  bytes('Body', 'body'),
]);

function readState(from: Decoder): StateRecord {
  const { owner, version, body } = stateStruct.read(from, { owner: '', version: 0, body: null });
  return { owner, version, body: body ?? new Uint8Array(0) };
}

const exchangeStruct = new Struct<Mutable<SerfExchange>>([
  uint('LTime', 'time'),
  custom('StatusLTimes', 'intentTimes', writeTimes, readTimes),
  custom(
    'LeftMembers',
    'left',
    (to, left) => writeList(to, left, (member) => to.string(member)),
    (from) => readList(from, () => readMember(from)),
  ),
  uint('EventLTime', 'eventTime'),
  custom(
    'Events',
    'events',
    (to, events) =>
      writeList(to, events, (event) =>
        eventsStruct.write(to, { time: event.time, events: [event] }),
      ),
    readEvents,
  ),
  uint('QueryLTime', 'queryTime'),
  {
    ...custom<Mutable<SerfExchange>, 'states'>(
      'QuorateStates',
      'states',
      (to, states) => writeList(to, states ?? [], (state) => stateStruct.write(to, state)),
      (from) => readList(from, () => readState(from)),
    ),
    isAbsent: ({ states }) => states === null,
  },
]);

/** The bytes of a message, for a `user` message or the user state of a push/pull. */
export function encodeSerf(message: SerfMessage): Uint8Array {
  const to = new Encoder();
  to.byte(TYPES[message.kind]);
  if (message.kind === 'leave') leaveStruct.write(to, message);
  else if (message.kind === 'join') joinStruct.write(to, message);
  else if (message.kind === 'userEvent') eventStruct.write(to, message);
  else if (message.kind === 'state') stateStruct.write(to, message);
  else exchangeStruct.write(to, message);
  return to.finish();
}

/** Reads a message; `null` for a type that is not used here. Throws `ERR_MSGPACK` for garbage. */
export function decodeSerf(payload: Uint8Array): ReceivedSerfMessage | null {
  const type = payload[0];
  if (type === QUERY_TYPES.relay) return decodeRelay(payload);
  if (!Object.values<number | undefined>(TYPES).includes(type)) return null;
  const from = MsgpackDecoder.ofWhole(payload.subarray(1), 1, new Scanner(MAX_VALUES));
  if (type === TYPES.leave) {
    return leaveStruct.read(from, { kind: 'leave', time: 0, node: '', prune: false });
  }
  if (type === TYPES.join) return joinStruct.read(from, { kind: 'join', time: 0, node: '' });
  if (type === TYPES.userEvent) {
    return eventOf(eventStruct.read(from, { time: 0, name: '', payload: null, coalesce: false }));
  }
  if (type === TYPES.query) return readQuery(from);
  if (type === TYPES.state) return { kind: 'state', ...readState(from) };
  return exchangeStruct.read(from, {
    kind: 'exchange',
    time: 0,
    intentTimes: new Map(),
    left: [],
    eventTime: 0,
    events: [],
    queryTime: 0,
    states: null,
  });
}
