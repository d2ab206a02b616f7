import { utf8, utf8ToString } from '../internal/bytes.ts';
import { checkMethods, describe, readOptions, throwInvalid } from '../internal/checks.ts';
import { RaftError } from '../internal/raft-error.ts';
import {
  Configuration,
  type ConfigurationChange,
  MAX_SERVERS,
  type Server,
  ServerSuffrage,
} from './configuration.ts';
import { DURABLE_METHODS, isDurable } from './ports/durable-fsm.ts';
import type { Log } from './ports/log.ts';

/** The error for a user's store that returned something impossible. */
export function invalidAnswer(call: string, expected: string, answer: unknown): RaftError {
  const text = `expected ${call} of the store to give ${expected}, got ${describe(answer)}`;
  return new RaftError('ERR_STORE_ANSWER', text);
}

/** Throws unless `timeout` is a valid number of milliseconds. */
export function checkTimeout(timeout: unknown): asserts timeout is number {
  if (typeof timeout === 'number' && timeout >= 0 && timeout < Number.POSITIVE_INFINITY) return;
  throwInvalid('timeout', 'a number of milliseconds, 0 to wait for ever', timeout);
}

/** Reads the option `unchecked`; throws unless it is a boolean. */
export function isUnchecked(options: unknown): boolean {
  if (typeof options !== 'object' || options === null || !('unchecked' in options)) return false;
  const { unchecked = false } = options;
  return typeof unchecked === 'boolean'
    ? unchecked
    : throwInvalid('unchecked', 'a boolean', unchecked);
}

/** Reads the options of `shutdown`; throws unless they are valid. */
export function wantsTransfer(options: unknown): boolean {
  const { transferLeadership = true } = readOptions('options', options, ['transferLeadership']);
  return typeof transferLeadership === 'boolean'
    ? transferLeadership
    : throwInvalid('transferLeadership', 'a boolean', transferLeadership);
}

function bytesOrNull(name: string, value: unknown = null): Uint8Array | null {
  if (value === null || value instanceof Uint8Array) return value;
  return throwInvalid(name, 'a Uint8Array', value);
}

/** Reads the argument of `applyLog`. As in Go it may be a whole entry, of which two fields count. */
export function readLogInput(log: unknown): Pick<Log, 'data' | 'extensions'> {
  const keys = ['data', 'extensions', 'index', 'term', 'type', 'appendedAt'];
  const { data, extensions } = readOptions('log', log, keys);
  return { data: bytesOrNull('data', data), extensions: bytesOrNull('extensions', extensions) };
}

const stateMachine = ['apply', 'snapshot', 'restore'];
const optionalOfStateMachine = [
  'applyBatch',
  'storeConfiguration',
  'checkCommand',
  'checkRestore',
  'parseCommand',
  'parseItem',
];
const logStore = ['firstIndex', 'lastIndex', 'getLog', 'storeLog', 'storeLogs', 'deleteRange'];
const streamLayer = ['accept', 'addr', 'close', 'dial'];
const senders = ['appendEntries', 'requestVote', 'installSnapshot', 'timeoutNow'];
const peerCodec = ['encodePeer', 'decodePeer'];

/** What a node is made of, by the names of parameters; optional methods are not listed. */
const partMethods = {
  fsm: stateMachine,
  machine: stateMachine,
  logs: logStore,
  store: logStore,
  stable: ['set', 'get', 'setUint64', 'getUint64'],
  snaps: ['create', 'list', 'open'],
  trans: ['consumer', 'localAddr', 'appendEntriesPipeline', ...senders, ...peerCodec],
  port: streamLayer,
  stream: streamLayer,
  raft: ['apply', 'stats'],
};

/** Throws unless each of these parts has its methods. For constructors: the calls do not check. */
export function checkParts(parts: { readonly [Name in keyof typeof partMethods]?: unknown }): void {
  for (const [name, methods] of Object.entries(partMethods)) {
    if (!(name in parts)) continue;
    const part: unknown = Reflect.get(parts, name);
    const isOnDisk = methods === stateMachine && isDurable(part);
    checkMethods(name, part, isOnDisk ? DURABLE_METHODS : methods);
    if (methods === stateMachine) checkOptionalMethods(name, part);
  }
}

/** Some are first called when a snapshot arrives, which may be months after the start. */
function checkOptionalMethods(name: string, machine: unknown): void {
  for (const method of optionalOfStateMachine) {
    const value: unknown = Reflect.get(Object(machine), method) ?? null;
    if (value === null || typeof value === 'function') continue;
    throwInvalid(`${name}.${method}`, 'a function', value);
  }
}

/** Longest id or address of a server, in bytes of UTF-8. */
export const MAX_NAME_BYTES = 512;

/** What an id or address must be, if `name` is invalid; null if it is valid or empty. */
export function nameFault(name: string): string | null {
  const bytes = utf8(name);
  if (bytes.length > MAX_NAME_BYTES) return `a string of at most ${MAX_NAME_BYTES} bytes`;
  // Other servers would decode another name, and not find it in the configuration.
  return utf8ToString(bytes) === name ? null : 'a string that UTF-8 can carry';
}

/** Throws unless `value` can be the id or address of a server; empty ones are checked elsewhere. */
export function checkName(name: string, value: unknown): void {
  if (typeof value !== 'string') return throwInvalid(name, 'a string', value);
  const expected = nameFault(value);
  if (expected !== null) throwInvalid(name, expected, value);
}

/** Throws unless a caller's change of the configuration has a valid form. */
export function checkChange({ serverID, serverAddress, prevIndex }: ConfigurationChange): void {
  checkName('id', serverID);
  checkName('address', serverAddress);
  checkIndex('prevIndex', prevIndex);
}

/** True for a whole number from 0 to 2^53 - 1. */
export function isIndex(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

/** Throws unless `value` can be an index of the log, 0 for none. */
export function checkIndex(name: string, value: unknown): void {
  if (isIndex(value)) return;
  throwInvalid(name, 'a whole number from 0 to 2^53 - 1', value);
}

/** The metadata that a restore needs; throws if the numbers are invalid. */
export function checkedMeta(meta: unknown): {
  readonly version: number;
  readonly index: number;
  readonly size: number;
} {
  const given = typeof meta === 'object' && meta !== null ? meta : {};
  const number = (name: string, limit: number): number => {
    const value: unknown = Reflect.get(given, name);
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 && value <= limit) {
      return value;
    }
    return throwInvalid(`meta.${name}`, `a whole number from 0 to ${limit}`, value);
  };
  return {
    version: number('version', Number.MAX_SAFE_INTEGER),
    // Leaves half of all indexes for later entries.
    index: number('index', 2 ** 52),
    size: number('size', Number.MAX_SAFE_INTEGER),
  };
}

const suffrages: readonly unknown[] = Object.values(ServerSuffrage);

function checkServer(name: string, server: unknown): void {
  if (typeof server !== 'object' || server === null) return throwInvalid(name, 'a Server', server);
  const { id, address, suffrage = ServerSuffrage.Voter } = server as Partial<Server>;
  checkName(`${name}.id`, id);
  checkName(`${name}.address`, address);
  if (!suffrages.includes(suffrage)) throwInvalid(`${name}.suffrage`, 'a ServerSuffrage', suffrage);
}

/** The servers of a configuration; throws if it has no list of them. */
export function serversOf(value: unknown): readonly Server[] {
  const { servers }: Partial<Configuration> = Object(value);
  return Array.isArray(servers) ? servers : throwInvalid('configuration', 'a Configuration', value);
}

/** Copies a caller's configuration; throws if its form is invalid. */
export function copyConfiguration(value: unknown): Configuration {
  const servers = serversOf(value);
  if (servers.length > MAX_SERVERS) {
    throwInvalid('configuration.servers', `at most ${MAX_SERVERS} servers`, servers.length);
  }
  servers.forEach((server, at) => {
    checkServer(`configuration.servers[${at}]`, server);
  });
  return new Configuration(servers);
}
