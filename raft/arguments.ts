import { utf8, utf8ToString } from '../internal/bytes.ts';
import { checkSyncMethods } from '../internal/callbacks.ts';
import { assertOptions, checkMethods, describe, throwInvalid } from '../internal/checks.ts';
import { RaftError } from '../internal/raft-error.ts';
import { MAX_TIMER_DELAY_MS } from '../internal/time/clock.ts';
import {
  assertBoolean,
  assertBytes,
  assertIndex,
  assertString,
  integerInRange,
  objectOf,
  orNull,
  type Validator,
} from '../internal/validators.ts';
import {
  Configuration,
  type ConfigurationChange,
  MAX_SERVERS,
  type Server,
  ServerSuffrage,
} from './configuration.ts';
import { assertNoWorkerThread } from './fsm-capabilities.ts';
import { DURABLE_METHODS, isDurableStorage } from './ports/durable-fsm.ts';
import { LOG_FIELDS, type Log } from './ports/log.ts';

/** Creates the error for a custom store that returned an invalid result. */
export function invalidStoreResult(call: string, expected: string, result: unknown): RaftError {
  const text = `store method ${call} must return ${expected}, got ${describe(result)}`;
  return new RaftError('ERR_INVALID_STORE_RESULT', text);
}

/**
 * Throws unless `timeout` is a valid number of milliseconds. A value too large for a timer is
 * probably a mistake: a timestamp, a Go duration in nanoseconds, or a misplaced fencing token.
 */
export function checkTimeout(timeout: unknown): asserts timeout is number {
  const isNumber = typeof timeout === 'number' && timeout >= 0;
  if (isNumber && timeout <= MAX_TIMER_DELAY_MS) return;
  const amount = isNumber ? `at most ${MAX_TIMER_DELAY_MS}` : 'a number of';
  throwInvalid('timeout', `${amount} milliseconds, or 0 for no limit`, timeout);
}

/** Returns the `unchecked` option; throws unless it is a boolean. */
export function skipsChecks(options: unknown): boolean {
  if (typeof options !== 'object' || options === null || !('unchecked' in options)) return false;
  const { unchecked = false } = options;
  return assertBoolean('unchecked', unchecked);
}

/** Validates the `shutdown` options and returns `transferLeadership`. */
export function shouldTransferLeadership(options: unknown): boolean {
  const { transferLeadership = true } = assertOptions('options', options, ['transferLeadership']);
  return assertBoolean('transferLeadership', transferLeadership);
}

const assertBytesOrNull = orNull(assertBytes);

/** Parses the argument of `applyLog`. As in Go, other fields of a full entry are ignored. */
export function parseLogInput(log: unknown): Pick<Log, 'data' | 'extensions'> {
  const { data = null, extensions = null } = assertOptions('log', log, LOG_FIELDS);
  return {
    data: assertBytesOrNull('data', data),
    extensions: assertBytesOrNull('extensions', extensions),
  };
}

const stateMachine = ['apply', 'snapshot', 'restore'];
const optionalFSMMethods = [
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

/** The required methods of each node component, keyed by parameter name. */
const requiredMethods = {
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

const telemetryHooks = ['useLogger', 'useMeter'];
const syncLogStoreMethods = [
  'isMonotonic',
  'stageCommitIndex',
  'freeBytes',
  'lastFailure',
  'restarts',
  ...telemetryHooks,
];
const syncStreamLayerMethods = ['addr', ...telemetryHooks];
const handlerSetters = ['setHeartbeatHandler', 'setDisconnectHandler'];

/** The methods of each component, required or optional, that must be synchronous. */
export const SYNC_METHODS = {
  fsm: ['checkCommand'],
  machine: ['parseCommand', 'parseItem'],
  logs: syncLogStoreMethods,
  store: syncLogStoreMethods,
  stable: telemetryHooks,
  snaps: telemetryHooks,
  trans: ['consumer', 'localAddr', ...peerCodec, ...handlerSetters, ...telemetryHooks],
  port: syncStreamLayerMethods,
  stream: syncStreamLayerMethods,
} as const;

/** Throws unless each component has its required methods. Checked once, at construction. */
export function checkComponents(
  components: { readonly [Name in keyof typeof requiredMethods]?: unknown },
): void {
  for (const [name, methods] of Object.entries(requiredMethods)) {
    if (!(name in components)) continue;
    const component: unknown = Reflect.get(components, name);
    const isOnDisk = methods === stateMachine && isDurableStorage(component);
    checkMethods(name, component, isOnDisk ? DURABLE_METHODS : methods);
    if (methods === stateMachine) checkOptionalMethods(name, component);
    if (name === 'machine') assertNoWorkerThread(name, component);
  }
  for (const [name, methods] of Object.entries(SYNC_METHODS)) {
    checkSyncMethods(name, Reflect.get(components, name), methods);
  }
}

/**
 * Throws if an optional method is set to something other than a function. Some are first called
 * when a snapshot arrives, so the mistake could otherwise go unnoticed for months.
 */
function checkOptionalMethods(name: string, machine: unknown): void {
  for (const method of optionalFSMMethods) {
    const value: unknown = Reflect.get(Object(machine), method) ?? null;
    if (value === null || typeof value === 'function') continue;
    throwInvalid(`${name}.${method}`, 'a function', value);
  }
}

/** Maximum length of a server ID or address, in UTF-8 bytes. */
export const MAX_NAME_BYTES = 512;

/** Validates a server ID or address. Empty strings are rejected elsewhere. */
export const assertServerName: Validator<string> = (name, value) => {
  const text = assertString(name, value);
  const bytes = utf8(text);
  if (bytes.length > MAX_NAME_BYTES) {
    throwInvalid(name, `a string of at most ${MAX_NAME_BYTES} bytes`, text);
  }
  // If UTF-8 encoding changes the string, other servers would not find the decoded name in the
  // configuration.
  if (utf8ToString(bytes) !== text)
    throwInvalid(name, 'a string that round-trips through UTF-8', text);
  return text;
};

/** Throws unless the arguments of a membership change are well-formed. */
export function checkChange({ serverID, serverAddress, prevIndex }: ConfigurationChange): void {
  assertServerName('id', serverID);
  assertServerName('address', serverAddress);
  assertIndex('prevIndex', prevIndex);
}

/** True for an integer from 0 to 2^53 - 1. */
export function isIndex(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

/** Validates restore metadata. The upper half of the index range is reserved for later entries. */
export const parseRestoreMeta = objectOf({
  version: assertIndex,
  index: integerInRange(0, 2 ** 52),
  size: assertIndex,
});

const suffrages: readonly unknown[] = Object.values(ServerSuffrage);

function checkServer(name: string, server: unknown): void {
  if (typeof server !== 'object' || server === null) return throwInvalid(name, 'a Server', server);
  const { id, address, suffrage = ServerSuffrage.Voter } = server as Partial<Server>;
  assertServerName(`${name}.id`, id);
  assertServerName(`${name}.address`, address);
  if (!suffrages.includes(suffrage)) throwInvalid(`${name}.suffrage`, 'a ServerSuffrage', suffrage);
}

/** Returns a configuration's servers; throws if `servers` is not an array. */
export function serversOf(value: unknown): readonly Server[] {
  const { servers }: Partial<Configuration> = Object(value);
  return Array.isArray(servers) ? servers : throwInvalid('configuration', 'a Configuration', value);
}

/** Copies a caller's configuration; throws if it is malformed. */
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
