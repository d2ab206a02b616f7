import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { newAutopilot } from '../../../addons/autopilot/index.ts';
import { createGossip } from '../../../addons/gossip/index.ts';
import { replicatedMap, startReplica } from '../../../addons/replica/index.ts';
import { ROOT } from '../../../dev/root.ts';
import * as quorate from '../../../index.ts';
import { newLogger, newObserver } from '../../../observer/index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore, newLogCache } from '../../../store/index.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import {
  checkLinearizable,
  FakeRaft,
  inmemConfig,
  keyValueModel,
  MockFSM,
  makeCluster,
  makeClusterCustom,
  newVirtualClock,
} from '../../../testing/index.ts';
import { newInmemTransport, newTLSTransport } from '../../../transport/index.ts';
import { typed, typedFSM } from '../../../typed.ts';

/** Exports exempt from the invalid-argument check, keyed by reason. */
const exempt: Readonly<Record<string, RegExp>> = {
  'created by a validating factory':
    /^(Autopilot|CowMapSnapshot|Gossip|Raft|Replica|(IndexedDB|LMDB|WAL)Store)$/,
  'created by a validating store or transport factory':
    /^((File|Inmem)Snapshot(Sink|Store)|(TCP|TLS)StreamLayer)$/,
  'data objects created on the hot path':
    /(Request|Response|Error)$|^(MockSnapshot|RPC|Timestamp)$/,
  'accepts any value': /ToString$|^(getMockFSM|isLoggerLike|needsReset|seededRandom)$/,
  'creates a directory': /^fileSnapTest$/,
};

/** Returns the package's exported functions and classes by name, minus the exempt ones. */
async function exported(): Promise<[string, (...args: unknown[]) => unknown][]> {
  const { exports }: { exports: Record<string, { default?: string }> } = JSON.parse(
    readFileSync(join(ROOT, 'package.json'), 'utf8'),
  );
  const found = new Map<string, (...args: unknown[]) => unknown>();
  for (const { default: built } of Object.values(exports)) {
    if (built === undefined) continue;
    const source = built.replace('./dist/bundle/', '').replace(/js$/, 'ts');
    const values: Record<string, unknown> = await import(join(ROOT, source));
    for (const [name, value] of Object.entries(values)) {
      if (typeof value !== 'function') continue;
      if (Object.values(exempt).some((names) => names.test(name))) continue;
      const isClass = String(value).startsWith('class');
      found.set(name, (...args) => {
        return isClass ? Reflect.construct(value, args) : Reflect.apply(value, undefined, args);
      });
      Object.defineProperty(found.get(name), 'length', { value: value.length });
    }
  }
  return [...found];
}

/** Returns the error that a call throws or rejects with, or null on success. */
async function failureOf(call: () => unknown): Promise<unknown> {
  try {
    await call();
    return null;
  } catch (thrown) {
    return thrown;
  }
}

const config = { ...quorate.defaultConfig(), localID: 'a', logger: quorate.silentLogger };
const parts = {
  config,
  fsm: new MockFSM(),
  logs: newInmemStore(),
  stable: newInmemStore(),
  snaps: newInmemSnapshotStore(),
  trans: newInmemTransport()[1],
};

/** Starts a node without type checking, as plain JavaScript would. */
function start(wrong: object): unknown {
  const all = { ...parts, ...wrong };
  return quorate.newRaft(all.config, all.fsm, all.logs, all.stable, all.snaps, all.trans);
}

/** Calls a function without type checking, as plain JavaScript would. */
const call = (target: (...args: never[]) => unknown, ...args: unknown[]): unknown =>
  Reflect.apply(target, undefined, args);

describe('argument validation', () => {
  it('rejects invalid arguments to every export with an error code and message', async () => {
    const faults: string[] = [];
    for (const [name, target] of await exported()) {
      for (const args of [[], [null], [{}], [-1]]) {
        const failure = await failureOf(() => target(...args));
        const isMissing = args.length === 0 && target.length > 0;
        const isBare = failure instanceof TypeError && !/iterable/.test(failure.message);
        const text = `${name}(${JSON.stringify(args).slice(1, -1)}): ${failure}`;
        if (isBare || (isMissing && !Object.hasOwn(Object(failure), 'code'))) faults.push(text);
      }
    }
    expect(faults).toEqual([]);
  });

  it.each<[string, () => unknown]>([
    ['fsm must be an object with apply(), got an object', () => start({ fsm: {} })],
    ['fsm must be an object with apply(), got undefined', () => start({ fsm: undefined })],
    ['logs must be an object with firstIndex(), got null', () => start({ logs: null })],
    ['stable must be an object with set(), got undefined', () => start({ stable: undefined })],
    ['snaps must be an object with create(), got undefined', () => start({ snaps: undefined })],
    ['trans must be an object with consumer(), got undefined', () => start({ trans: undefined })],
    ['clock must be an object with setTimer()', () => start({ config: { ...config, clock: {} } })],
    ['random must be an object with next()', () => start({ config: { ...config, random: 1 } })],
    ['configuration must be a Configuration', () => call(quorate.encodeConfiguration, {})],
    ['servers must be an array', () => call(() => Reflect.construct(quorate.Configuration, [1]))],
    ['machine must be an object with apply()', () => call(typedFSM, {})],
    ['fsm must be an object with encode()', () => call(typed, new FakeRaft(parts.fsm), {})],
    ['fsm must be an object with apply()', () => Reflect.construct(FakeRaft, [])],
    ['store must be an object with firstIndex()', () => call(newLogCache, 1, null)],
    ['options must be a path, or an object with path, got undefined', () => call(newWALStore)],
    ['options must be an object with name, got undefined', () => call(createGossip)],
    ['config must be an object with maxPool', () => call(newTLSTransport, '127.0.0.1:0', null, {})],
    ['machine must be an object with apply()', () => call(startReplica, { cluster: 'a' })],
    ['stream must be an object with accept()', () => call(startReplica, { stream: {} })],
    [
      'app must be an object with autopilotConfig()',
      () => call(newAutopilot, new FakeRaft(parts.fsm)),
    ],
    ['channel must be an object with send()', () => call(newObserver, {})],
    ['history must be an array, got undefined', () => call(checkLinearizable)],
    ['model must be an object with step()', () => call(checkLinearizable, [])],
    ['number of nodes must be a whole number >= 0, got -1', () => makeCluster(-1)],
  ])('names the invalid argument: %s', async (message, wrong) => {
    expect(String(await failureOf(wrong))).toContain(message);
  });
});

describe('option and method validation', () => {
  const bytes = Uint8Array.of(1);
  const member = { name: 'a', bind: '127.0.0.1:0', logger: quorate.silentLogger };
  const app = {
    autopilotConfig() {},
    knownServers() {},
    fetchServerStats() {},
    removeFailedServer() {},
  };
  const autopilot = (options = {}) => call(newAutopilot, new FakeRaft(parts.fsm), app, options);
  const gossip = () => createGossip(member);
  const cluster = () => makeCluster(1, { ...inmemConfig(), logger: quorate.silentLogger });
  const invalid = (name: string) => ({
    code: 'ERR_INVALID_ARGUMENT',
    message: expect.stringContaining(name),
  });

  it.each<[string, () => unknown]>([
    ['secretKey', () => call(createGossip, { ...member, secretKey: 'key' })],
    ['secretKeys', () => call(createGossip, { ...member, secretKeys: '' })],
    ['seeds', () => call(createGossip, { ...member, seeds: 'a:1' })],
    ['protocol', () => call(createGossip, { ...member, protocol: 'Serf' })],
    ['probeIntervall', () => call(createGossip, { ...member, config: { probeIntervall: 1 } })],
    ['updateInterval', () => autopilot({ updateInterval: '5' })],
    ['promoter', () => autopilot({ promoter: {} })],
    ['key "dir"', () => call(newWALStore, { dir: 'data' })],
    ['file', () => call(newLMDBStore, { file: 'data' })],
    ['logLevel', () => call(newLogger, { logLevel: 'DEBUG' })],
    ['timeout', () => call(newInmemTransport, 'a', { timeout: 1 })],
    ['key "nodes"', () => call(makeClusterCustom, { nodes: 1 })],
    ['steps', () => call(checkLinearizable, [], keyValueModel, { steps: 1 })],
    ['isLeader', () => Reflect.construct(FakeRaft, [parts.fsm, { isLeader: 'false' }])],
  ])('rejects the invalid option %s', async (name, wrong) => {
    expect(await failureOf(wrong)).toMatchObject(invalid(name));
  });

  it.each<[string, string, () => unknown, unknown[]]>([
    ['join', 'addresses', gossip, ['a:1']],
    ['setTags', 'tags', gossip, [{ port: 80 }]],
    ['setLocalState', 'key', gossip, [1, 1]],
    ['setLocalState', 'expiresAt', gossip, ['a', 1, { expiresAt: 1000 }]],
    ['sendEvent', 'payload', gossip, ['deploy', 'text']],
    ['on', 'type', gossip, ['join', () => {}]],
    ['on', 'listener', gossip, ['update']],
    ['peerState', 'name', gossip, [{}]],
    ['addServer', 'server', autopilot, ['b', 'b:1']],
    ['removeServer', 'id', autopilot, [{ id: 'b' }]],
    ['storeLogs', 'logs', newInmemStore, [{}]],
    ['get', 'key', newInmemStore, ['key']],
    ['set', 'value', newInmemStore, [bytes, 'text']],
    ['setMany', 'value', newInmemStore, [[{ key: bytes, value: '1' }]]],
    ['create', 'index', newInmemSnapshotStore, [1]],
    ['open', 'id', newInmemSnapshotStore, [{}]],
    ['disconnect', 'peer', () => newInmemTransport()[1], [{}]],
    ['forEach', 'visit', replicatedMap, []],
    ['sleep', 'delayMs', newVirtualClock, ['1s']],
    ['disconnect', 'address', cluster, [{}]],
    ['partition', 'far', cluster, [[{}]]],
    ['getInState', 'state', cluster, ['Leader']],
  ])('rejects %s() with invalid %s', async (method, name, create, args) => {
    const object = Object(await create());
    onTestFinished(() => object.close?.());
    expect(await failureOf(() => object[method](...args))).toMatchObject(invalid(name));
  });
});
