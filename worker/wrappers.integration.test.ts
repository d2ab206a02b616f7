import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { CapturingLogger } from '../dev/fixtures/observer/capturing-logger.ts';
import { defaultConfig, type FSM, type FSMSnapshot, type Log, newRaft } from '../index.ts';
import { newInmemSnapshotStore } from '../snapshot/index.ts';
import { newInmemStore } from '../store/index.ts';
import { newInmemTransport } from '../transport/index.ts';
import { withSnapshotWorker } from './index.ts';

const FALLBACK = 'snapshot worker failed, falling back to a snapshot on the main thread';
const BYPASSED = 'snapshot worker bypassed, taking a snapshot on the main thread';

/** Its `persist` reads the live state, after the test has had time to change that state. */
const MODULE = `data:text/javascript,${encodeURIComponent(`
  import { EventEmitter } from 'node:events';
  import { isMainThread } from 'node:worker_threads';
  class Account extends EventEmitter {
    #balance = 0;
    apply() { this.#balance += 1; }
    snapshot() {
      const persist = async (sink) => {
        if (isMainThread) await new Promise((resume) => this.emit('persist', resume));
        await sink.write(Buffer.from(String(this.#balance)));
      };
      return { persist, release() {} };
    }
    restore() {}
  }
  const get = (target, name) =>
    typeof target[name] === 'function' ? (...args) => target[name](...args) : target[name];
  const kinds = { plain: (fsm) => fsm, sealed: Object.seal, proxied: (fsm) => new Proxy(fsm, { get }) };
  export default (kind = 'plain') => kinds[kind](new Account());`)}`;

interface Account extends FSM, NodeJS.EventEmitter {
  snapshot(): FSMSnapshot;
}

async function start(fsm: FSM) {
  const logger = new CapturingLogger();
  const timeouts = { heartbeatTimeout: 20, leaderLeaseTimeout: 20 };
  const config = { ...defaultConfig(), ...timeouts, localID: 'a', logger };
  const [store, snaps] = [newInmemStore(), newInmemSnapshotStore()];
  const raft = await newRaft(config, fsm, store, store, snaps, newInmemTransport('a')[1]);
  onTestFinished(async () => void (await raft.shutdown()));
  await raft.bootstrapCluster({ servers: [{ id: 'a', address: 'a' }] });
  await raft.leaderCh().receive();
  return { raft, logger };
}

/** Takes a snapshot after one deposit, and makes a second deposit while `persist` runs. */
async function snapshotBetweenDeposits(account: Account, fsm: FSM) {
  const { raft, logger } = await start(fsm);
  await raft.apply(null);
  const persisting = once(account, 'persist');
  const snapshot = raft.snapshot();
  const [resume = () => {}] = await Promise.race([persisting, snapshot.then(() => [])]);
  const index = raft.lastIndex() + 1;
  const deposit = raft.apply(null);
  await vi.waitUntil(() => raft.commitIndex() >= index, { timeout: 60_000, interval: 5 });
  await nextTurn();
  resume();
  await Promise.all([snapshot, deposit]);
  return { balance: Number(await text((await snapshot.open()).reader)), logger };
}

function delegateTo(inner: FSM): FSM {
  return {
    apply: (log) => inner.apply(log),
    snapshot: () => inner.snapshot(),
    restore: (reader) => inner.restore(reader),
  };
}

const WRAPPERS: Record<string, (inner: Account) => FSM> = {
  'delegates every method': delegateTo,
  'binds snapshot()': (inner) => ({ ...delegateTo(inner), snapshot: inner.snapshot.bind(inner) }),
  'calls snapshot() after an await': (inner) => ({
    ...delegateTo(inner),
    snapshot: () => nextTurn().then(() => inner.snapshot()),
  }),
  'also wraps the result of snapshot()': (inner) => ({
    ...delegateTo(inner),
    snapshot() {
      const snapshot = inner.snapshot();
      return { persist: (sink) => snapshot.persist(sink), release: () => snapshot.release() };
    },
  }),
};

it.each(Object.entries(WRAPPERS))(
  'takes a correct snapshot of a wrapper that %s',
  async (_, wrap) => {
    const account = await withSnapshotWorker<Account>(MODULE);
    const { balance, logger } = await snapshotBetweenDeposits(account, wrap(account));
    expect(balance).toBe(1);
    expect(logger.of(BYPASSED)).toHaveLength(1);
  },
);

it.each(['sealed', 'proxied'])(
  'takes a correct snapshot of a wrapper around a %s FSM',
  async (kind) => {
    const account = await withSnapshotWorker<Account>(MODULE, kind);
    expect(await snapshotBetweenDeposits(account, delegateTo(account))).toMatchObject({
      balance: 1,
    });
  },
);

it.each(['sealed', 'proxied'])(
  'uses the worker thread if the factory returns a %s FSM',
  async (kind) => {
    const account = await withSnapshotWorker<Account>(MODULE, kind);
    const { balance, logger } = await snapshotBetweenDeposits(account, account);
    expect(balance).toBe(1);
    expect(logger.of(FALLBACK)).toEqual([]);
  },
);

it('includes the effects of a replaced method in the snapshot', async () => {
  const account = await withSnapshotWorker<Account>(MODULE);
  const apply = account.apply.bind(account);
  vi.spyOn(account, 'apply').mockImplementation((log: Log) => [apply(log), apply(log)]);
  const { balance, logger } = await snapshotBetweenDeposits(account, account);
  expect(balance).toBe(2);
  const [warning] = logger.of(FALLBACK);
  expect(String(warning?.fields['error'])).toContain('apply() was replaced');
});

it('rejects a copy, a proxy and a derived object at startup', async () => {
  const account = await withSnapshotWorker<Account>(MODULE);
  const copy = { ...account, ...delegateTo(account) };
  for (const fsm of [copy, new Proxy(account, {}), Object.create(account)]) {
    await expect(start(fsm)).rejects.toThrow('must be passed directly to newRaft()');
  }
});
