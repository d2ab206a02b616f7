// The calls that need no node. Mirrors `library.go`.
import * as quorate from '../../../index.ts';
import { formatPeer } from '../../../raft/configuration.ts';
import { newInmemStore, newLogCache } from '../../../store/index.ts';
import { newInmemTransport, newInmemTransportWithTimeout } from '../../../transport/index.ts';
import { Faults, faultyStore } from './faults.ts';

/** hashicorp/raft v1.7.3 does not export these. */
const UNEXPORTED_IN_GO = ['ErrKeyNotFound', 'ErrIncompatibleLogStore'];
const SENTINELS = Object.entries({ ...quorate, ...quorate.errors }).flatMap(([name, value]) => {
  const error = name in quorate.errors ? Reflect.construct(Object(value), []) : value;
  return error instanceof quorate.RaftError && !UNEXPORTED_IN_GO.includes(name)
    ? [{ name, error }]
    : [];
});
/** The errors that Go does not have, which the documentation identifies by code. */
const CODES = ['ERR_SERVER_NOT_READY', 'ERR_NO_QUORUM', 'ERR_COMMAND_TOO_LARGE'];

/** Returns the name of a sentinel error, a documented code, or else the message. */
export function describeError(error: unknown): string | null {
  if (error === null) return null;
  if (!(error instanceof Error)) throw new TypeError(`expected an error, got ${String(error)}`);
  if (error instanceof quorate.RaftError && CODES.includes(error.code)) return error.code;
  const { code, message } = Object(error);
  const known = SENTINELS.find((one) => one.error.code === code && one.error.message === message);
  return known?.name ?? error.message;
}

export async function errorOf(call: () => unknown): Promise<string | null> {
  try {
    await call();
    return null;
  } catch (error) {
    return describeError(error);
  }
}

export function describeServers({ servers }: quorate.Configuration): string {
  return `[${servers.map(formatPeer).join(' ')}]`;
}

export function drain(channel: quorate.Channel<boolean>): unknown {
  const values = [];
  for (let next = channel.tryReceive(); next; next = channel.tryReceive()) values.push(next.value);
  return { values, closed: channel.closed };
}

export async function receiveFromClosedChannel(): Promise<unknown> {
  const channel = new quorate.Channel<boolean>(1);
  await channel.send(true);
  channel.close();
  async function receiveAll(): Promise<unknown> {
    const values = await Array.fromAsync(channel);
    return { values, closed: (await channel.receive()).done };
  }
  return [await receiveAll(), await receiveAll()];
}

/** Lists the names of a set of constants, indexed by value. */
function names<T extends number>(values: Record<string, T>, name: (value: T) => string): string[] {
  const all: string[] = [];
  for (const value of Object.values(values)) all[value] = name(value);
  return all;
}

export function constants(): unknown {
  return {
    errors: Object.fromEntries(SENTINELS.map(({ name, error }) => [name, error.message])),
    states: names(quorate.RaftState, quorate.raftStateToString),
    logTypes: names(quorate.LogType, quorate.logTypeToString),
    suffrages: names(quorate.ServerSuffrage, quorate.serverSuffrageToString),
    changes: names(quorate.ConfigurationChangeCommand, quorate.configurationChangeCommandToString),
    defaultConfig: quorate.defaultConfig(),
  };
}

function logAt(index: number): quorate.Log {
  const appendedAt = quorate.systemClock.wallTime();
  return { index, term: 0, type: 0, data: null, extensions: null, appendedAt };
}

export async function useInmemStore(): Promise<unknown> {
  const store = newInmemStore();
  const bounds = () => [store.firstIndex(), store.lastIndex()];
  const empty = {
    bounds: bounds(),
    missingLog: await errorOf(() => store.getLog(1)),
    missingKey: await errorOf(() => store.get(Buffer.from('missing'))),
    missingNumber: store.getUint64(Buffer.from('missing')),
  };
  store.storeLogs([3, 4, 5, 6].map(logAt));
  const stored = bounds();
  store.deleteRange(3, 3);
  store.deleteRange(6, 6);
  const trimmed = bounds();
  store.deleteRange(4, 5);
  const cleared = bounds();

  const faults = new Faults();
  faults.failOnce('log');
  const cache = newLogCache(4, faultyStore(store, faults));
  const cacheError = await errorOf(() => cache.storeLogs([logAt(7)]));
  return { empty, stored, trimmed, cleared, cacheError };
}

export async function useInmemTransport(): Promise<unknown> {
  const [, a] = newInmemTransportWithTimeout('a', 10);
  const [, b] = newInmemTransport('b');
  const send = () => errorOf(() => a.appendEntries('b', 'b', new quorate.AppendEntriesRequest({})));
  const disconnected = await send();
  a.connect('b', b);
  const noResponse = await send();
  const { capacity } = b.consumer();
  while (b.consumer().length < capacity) await send();
  return { disconnected, capacity, noResponse, full: await send(), pipelined: await usePipeline() };
}

/** Responds to three requests in reverse, and returns the terms of the futures in order. */
async function usePipeline(): Promise<unknown> {
  const [, a] = newInmemTransportWithTimeout('a', 60_000);
  const [, b] = newInmemTransport('b');
  a.connect('b', b);
  const pipeline = await a.appendEntriesPipeline('b', 'b');
  const received = [];
  for (const term of [1, 2, 3]) {
    await pipeline.appendEntries(new quorate.AppendEntriesRequest({ term }));
    received.unshift((await b.consumer().receive()).value);
  }
  for (const rpc of received) rpc?.respond(new quorate.AppendEntriesResponse({}), null);
  const terms = [];
  for (const _ of received) terms.push((await pipeline.consumer().receive()).value?.request().term);
  await pipeline.close();
  return terms;
}
