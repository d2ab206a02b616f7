// Tests docs/reference/callbacks.md#asynclocalstorage.

import { AsyncLocalStorage } from 'node:async_hooks';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { newAutopilot } from '../addons/autopilot/index.ts';
import { createGossip } from '../addons/gossip/index.ts';
import { startReplica } from '../addons/replica/index.ts';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { Configuration, newRaft, silentLogger } from '../index.ts';
import { seededRandom } from '../internal/random.ts';
import { newInmemSnapshotStore } from '../snapshot/index.ts';
import { newInmemStore } from '../store/index.ts';
import { newInmemTransport } from '../transport/index.ts';
import { FakeRaft, inmemConfig, MockFSM, newVirtualClock } from './index.ts';

const storage = new AsyncLocalStorage<string>();
const calls = new Set<string>();
const record = (name: string) => void calls.add(`${name} in ${storage.getStore()}`);
const leaks = () => [...calls].filter((call) => !call.endsWith(' in startup'));

/** Records the context of every method call. */
function traced<T extends object>(object: T): T {
  return new Proxy(object, {
    get(target, key) {
      const value: unknown = Reflect.get(target, key);
      if (typeof value !== 'function') return value;
      return (...args: unknown[]) => {
        record(String(key));
        return Reflect.apply(value, target, args);
      };
    },
  });
}

afterEach(() => {
  calls.clear();
  storage.disable();
});

describe('AsyncLocalStorage', () => {
  it("keeps request contexts out of a node's FSM, stores, logger and observers", async () => {
    const clock = newVirtualClock();
    const logger = traced({ ...silentLogger });
    const config = { ...inmemConfig(), localID: 'a', logger, clock, random: seededRandom(1) };
    const store = traced(newInmemStore());
    const snaps = traced(newInmemSnapshotStore());
    const raft = await storage.run('startup', () =>
      newRaft(config, traced(new MockFSM()), store, store, snaps, newInmemTransport('a')[1]),
    );
    raft.registerObserver({ observe: () => record('observe') });
    await storage.run('request', async () => {
      await raft.bootstrapCluster(new Configuration([{ id: 'a', address: 'a' }]));
      await raft.leaderCh().receive();
      await clock.sleep(10);
      await Promise.all([raft.apply(Uint8Array.of(1)), raft.addVoter('a', 'a')]);
      await raft.apply(Uint8Array.of(2));
      await raft.snapshot();
      await raft.shutdown();
      expect(storage.getStore()).toBe('request');
    });
    expect(leaks()).toEqual([]);
    expect(calls).toContain('apply in startup');
  });

  it("runs only a replica's jobs in their caller's context", async () => {
    const data = await temporaryDirectory(onTestFinished);
    const replica = await storage.run('startup', () =>
      startReplica({
        cluster: 'context',
        id: 'a',
        peers: { a: '127.0.0.1:0' },
        data,
        machine: { apply: (_command: string) => record('apply'), snapshot: () => [], restore() {} },
        logger: traced({ ...silentLogger }),
        config: { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 },
      }),
    );
    await storage.run('init', () => replica.init());
    replica.on('apply', () => record('listener'));
    const request = async (name: string) => {
      await replica.apply(name);
      await replica.sync();
      await replica.singleton('shared', () => record(`job ${name}`));
    };
    await Promise.all(['a', 'b'].map((name) => storage.run(name, request, name)));
    const lock = await replica.lock('held');
    lock.signal.addEventListener('abort', () => {
      record('abort');
      void lock.release();
    });
    await storage.run('close', () => replica.close());
    expect(leaks().sort()).toEqual(['job a in a', 'job b in b']);
    expect(calls).toContain('listener in startup');
  });

  it('keeps request contexts out of gossip listeners', async () => {
    const options = { name: 'a', bind: '127.0.0.1:0', logger: silentLogger };
    const gossip = await storage.run('startup', createGossip, options);
    gossip.on('user_event', () => record('listener'));
    storage.run('request', () => gossip.sendEvent('event', Uint8Array.of(1)));
    await gossip.close();
    expect([...calls]).toEqual(['listener in startup']);
  });

  it("keeps request contexts out of autopilot's callbacks", async () => {
    const clock = newVirtualClock();
    const app = traced({
      autopilotConfig: () => ({}),
      knownServers: () => new Map(),
      fetchServerStats: () => ({ lastContact: 0, lastIndex: 1, lastTerm: 1 }),
      removeFailedServer() {},
    });
    const autopilot = storage.run('startup', () =>
      newAutopilot(new FakeRaft(new MockFSM()), app, { clock, logger: silentLogger }),
    );
    storage.run('request', () => autopilot.start());
    await clock.sleep(3000);
    await autopilot.stop();
    expect(leaks()).toEqual([]);
    expect(calls).toContain('autopilotConfig in startup');
  });
});
