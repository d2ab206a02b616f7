import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { silentLogger } from '../../../internal/log/logger.ts';
import { newInmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../../store/inmem-store.ts';
import { newTCPStreamLayer } from '../../../transport/stream/tcp-stream-layer.ts';
import * as browser from '../browser.ts';
import { type Replica, startReplica } from '../index.ts';
import { readReplicaOptions } from './replica-options.ts';

/** A state machine whose methods depend on `this`. */
class Words {
  readonly known = ['up', 'down'];
  words: string[] = [];

  parseCommand(value: unknown): string {
    if (typeof value === 'string' && this.known.includes(value)) return value;
    throw new Error(`no such word: ${String(value)}`);
  }

  parseItem(value: unknown): string {
    return this.parseCommand(value);
  }

  apply(word: string): number {
    return this.words.push(word);
  }

  snapshot(): string[] {
    return [...this.words];
  }

  async restore(items: AsyncIterable<string>): Promise<void> {
    this.words = [];
    for await (const word of items) this.words.push(word);
  }
}

const config = { heartbeatTimeout: 20, electionTimeout: 20, leaderLeaseTimeout: 20 };
const newStore = () => Object.assign(newInmemStore(), { snapshots: newInmemSnapshotStore() });

/** Starts a single-replica in-memory cluster with untyped option overrides. */
async function start(more: object = {}, starter = startReplica): Promise<Replica> {
  const options = {
    cluster: 'test',
    id: 'a',
    peers: { a: '127.0.0.1:0' },
    logger: silentLogger,
    config,
  };
  const all = { ...options, machine: new Words(), store: newStore(), ...more };
  const replica = await starter(all);
  onTestFinished(() => replica.close());
  return replica;
}

/** Like `start`, but listens on a free port. */
async function startOnPort(more: object = {}): Promise<Replica> {
  const stream = await newTCPStreamLayer('127.0.0.1:0', null);
  return start({ peers: { a: stream.addr() }, stream, ...more });
}

function errorMatching(code: string, text: string): object {
  return { code, message: expect.stringContaining(text) };
}

describe.each([
  ['Node', startReplica],
  ['a browser', browser.startReplica],
])('startReplica in %s', (_where, starter) => {
  const tls = { ca: 'ca', cert: 'cert', key: 'key' };
  const twice = new Words();

  it.each<[string, object]>([
    ['options has no key "peer", did you mean peers?', { peer: {} }],
    ["cluster must be a name such as 'orders'", { cluster: undefined }],
    ['digits and _.:/-, got ""', { cluster: '' }],
    ['id must be a string, got 1', { id: 1 }],
    ['peers must be a plain object, got an array', { peers: ['a:1'] }],
    ['peers["b"] must be a string, got undefined', { peers: { a: 'a:1', b: undefined } }],
    ['join must be an array, got "b:1"', { join: 'b:1' }],
    ['voter must be true or false, got "false"', { voter: 'false' }],
    ['logger must be an object with trace()', { logger: {} }],
    ['on has no key "aply", did you mean apply?', { on: { aply() {} } }],
    ['on.apply must be a function, got true', { on: { apply: true } }],
    [
      'tls has no key "allowNames", did you mean allowedNames?',
      { tls: { ...tls, allowNames: [] } },
    ],
    ['tls.allowedNames must be an array', { tls: { ...tls, allowedNames: 'a' } }],
    ['tls.key must be a string or bytes', { tls: { ...tls, key: undefined } }],
    ['discover.expect must be a finite number, got "3"', { discover: { expect: '3' } }],
    ['secretKeys must be an array, got a value of type string', { discover: { secretKeys: 'k' } }],
    ['discover.config has no key "probe"', { discover: { config: { probe: 1 } } }],
    ['with parseCommand()', { machine: Object.assign(new Words(), { parseCommand: 1 }) }],
    [
      'version must be a whole number >= 1',
      { machine: Object.assign(new Words(), { version: 0 }) },
    ],
    ['did you mean version?', { machine: Object.assign(new Words(), { verison: 2 }) }],
    ['must be true or false', { machine: Object.assign(new Words(), { immutableItems: 1 }) }],
    ['one of keep, copy', { machine: Object.assign(new Words(), { sharedObjects: true }) }],
    ['a name in machines must be a string that is not empty', { machines: { '': twice } }],
    ['outside of "quorate/"', { machines: { 'quorate/locks': twice } }],
    ['not an Object.prototype property', { machines: { ['__proto__']: twice } }],
    ['got one that was passed twice', { machine: twice, machines: { twice } }],
  ])('rejects an invalid argument: %s', async (text, wrong) => {
    const starting = start({ voter: true, ...wrong }, starter);
    await expect(starting).rejects.toMatchObject(errorMatching('ERR_INVALID_ARGUMENT', text));
  });

  it.each<[string, object]>([
    ['data and store cannot be used together', { data: 'data' }],
    ['one of peers, join or discover is required', { peers: undefined, address: 'a:1' }],
    ['peers and join cannot be used together', { join: [] }],
    ['peers and discover cannot be used together', { discover: {} }],
    ['peers and address cannot be used together', { address: 'a:1' }],
    ['join and discover cannot be used together', { peers: undefined, join: [], discover: {} }],
    ['id and address are required unless peers is set', { peers: undefined, join: [] }],
    ['more than one peer has the address "a:1"', { peers: { a: 'a:1', b: 'a:1' } }],
    ['config has no key "timeout"', { config: { timeout: 1 } }],
    ['config has no key "preVoteDisabled"', { config: { preVoteDisabled: true } }],
    ['maxCommandSize must be at least 4096', { config: { maxCommandSize: 10 } }],
    ['trailingLogs must be a whole number', { config: { trailingLogs: '1' } }],
  ])('rejects an invalid configuration: %s', async (text, wrong) => {
    const starting = start({ voter: true, ...wrong }, starter);
    await expect(starting).rejects.toMatchObject(errorMatching('ERR_INVALID_CONFIG', text));
  });
});

describe('replica options', () => {
  it('deep-copies arrays and buffers', () => {
    const list = ['b:1'];
    const key = Buffer.of(1);
    const options = readReplicaOptions({
      machine: new Words(),
      cluster: 'orders',
      discover: { seeds: list, secretKeys: [key] },
      config: { skipEntries: list },
    });
    list.pop();
    key.fill(0);
    expect(options).toMatchObject({
      discover: { seeds: ['b:1'], secretKeys: [Buffer.of(1)] },
      config: { skipEntries: ['b:1'] },
    });
  });

  it.each([
    { peers: { a: '127.0.0.1:0', b: 'http://b:1' } },
    { peers: undefined, address: '127.0.0.1:0', join: ['b'] },
  ])('rejects an address that cannot be dialed: %j', async (wrong) => {
    await expect(start(wrong)).rejects.toMatchObject({ code: 'ERR_INVALID_ADDRESS' });
  });

  it('rejects tls combined with a custom stream layer', async () => {
    const tls = { ca: 'ca', cert: 'cert', key: 'key' };
    await expect(startOnPort({ tls })).rejects.toThrow('tls and stream cannot be used together');
  });

  it('treats undefined values as omitted', async () => {
    const settings = { ...config, trailingLogs: undefined };
    const replica = await startOnPort({ listen: undefined, config: settings });
    await replica.init(0);
    await replica.sync(0);
    expect(replica.raft?.reloadableConfig()).toMatchObject({ trailingLogs: 10_240 });
  });
});

describe('caller-provided objects', () => {
  it('preserves `this` when calling state machine methods and listeners', async () => {
    const store = newStore();
    const on = { apply: vi.fn() };
    const first = await startOnPort({ store, on });
    await first.init(0);
    await first.apply('up', 0);
    await first.snapshot();
    await first.close();
    const machine = new Words();
    await startOnPort({ store, machine });
    expect(machine.words).toEqual(['up']);
    expect(on.apply.mock.contexts[0]).toBe(on);
  });

  it('rejects objects in use by another replica without closing them', async () => {
    const machine = new Words();
    const store = newStore();
    const stream = await newTCPStreamLayer('127.0.0.1:0', null);
    const close = vi.spyOn(stream, 'close');
    const replica = await start({ peers: { a: stream.addr() }, machine, store, stream });
    for (const again of [{ machine }, { machines: { machine } }, { store }, { stream }]) {
      await expect(start(again)).rejects.toThrow('got one that a replica is using');
    }
    expect(close).not.toHaveBeenCalled();
    await replica.close();
    await expect(start({ stream })).rejects.toThrow('got one that a replica has closed');
  });

  it('rejects a previously used state machine until it is cleared', async () => {
    const machine = new Words();
    const store = newStore();
    const first = await startOnPort({ machine, store });
    await first.init(0);
    await first.apply('up', 0);
    await first.close();
    await expect(startOnPort({ machine, store })).rejects.toThrow('a replica has used');
    machine.words = [];
    expect(await (await startOnPort({ machine, store })).apply('down', 0)).toBe(2);
  });

  it('accepts a state machine again if the previous start failed before using it', async () => {
    const machine = Object.assign(new Words(), { snapshot: () => ['up'] });
    const taken = await newTCPStreamLayer('127.0.0.1:0', null);
    const starting = start({ machine, peers: { a: taken.addr() } });
    await expect(starting).rejects.toMatchObject({ code: 'EADDRINUSE' });
    await taken.close();
    expect((await startOnPort({ machine })).live).toBe(true);
  });
});

describe('replica methods', () => {
  it.each<[string, keyof Replica, unknown[]]>([
    ['rejected the command: no such word: left', 'apply', ['left']],
    ['has no key "timout", did you mean timeout?', 'apply', ['up', { timout: 1 }]],
    ['did you mean lock?', 'apply', ['up', { lok: 1 }]],
    ['timeout must be a number', 'sync', ['1000']],
    ['signal must be an AbortSignal, got null', 'sync', [{ signal: null }]],
    ['address must be a string, got undefined', 'join', []],
    ['address must be a string, got 5000', 'leave', [5000]],
    ['timeout must be a number', 'leave', [undefined, -1]],
    ['index must be a whole number', 'snapshot', ['1']],
  ])(
    'rejects an invalid argument immediately and keeps running: %s',
    async (text, method, values) => {
      // There is no leader, so any call that passed validation would block.
      const replica = await startOnPort({ peers: undefined, join: [] });
      const call = Reflect.apply(Object(replica)[method], replica, values);
      await expect(call).rejects.toMatchObject(errorMatching('ERR_INVALID_ARGUMENT', text));
      expect(replica.live).toBe(true);
    },
  );

  it('validates the arguments of on() and lists the valid event types', async () => {
    const replica = await startOnPort();
    expect(() => Object(replica).on('leeder', () => {})).toThrow(/one of join, .*got "leeder"/);
    expect(() => Object(replica).on('leader')).toThrow('listener must be a function');
  });

  it('returns a copy from status() that is safe to mutate', async () => {
    const replica = await startOnPort();
    await replica.init(0);
    await replica.sync(0);
    Object.assign(Object(replica.status().members[0]), { id: 'changed' });
    expect(replica.status().members).toMatchObject([{ id: 'a' }]);
  });
});
