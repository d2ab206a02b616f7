import { once } from 'node:events';
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { CapturingLogger } from '../dev/fixtures/observer/capturing-logger.ts';
import {
  Channel,
  defaultConfig,
  type FSM,
  newRaft,
  type SnapshotSink,
  type Transport,
} from '../index.ts';
import type * as observers from '../observer/index.ts';
import * as snapshots from '../snapshot/index.ts';
import * as stores from '../store/index.ts';
import * as transports from '../transport/index.ts';
import { typedFSM } from '../typed.ts';
import type * as workers from './index.ts';

const OTHER_COPY = 'was created by another copy of quorate. Run "npm ls quorate"';

/** On the main thread, `persist` reads the live state after the test has had time to change it. */
const MODULE = `data:text/javascript,${encodeURIComponent(`
  import { EventEmitter } from 'node:events';
  import { isMainThread } from 'node:worker_threads';
  class Account extends EventEmitter {
    #balance = 0;
    apply() { return (this.#balance += 1); }
    snapshot() {
      const persist = async (sink) => {
        if (isMainThread) await new Promise((resume) => this.emit('persist', resume));
        await sink.write(Buffer.from(String(this.#balance)));
      };
      return { persist, release() {} };
    }
    restore() {}
  }
  export default () => new Account();`)}`;

let directory = '';
let other: typeof observers & typeof snapshots & typeof stores & typeof transports & typeof workers;

// The copy is inside the repository, so that it can resolve its dependencies.
beforeAll(async () => {
  directory = await mkdtemp(resolve('dist', 'second-copy-'));
  for (const part of ['package.json', 'dist/bundle', 'internal/log/pino']) {
    await cp(part, join(directory, part), { recursive: true });
  }
  const entries = ['observer', 'snapshot', 'store', 'transport', 'worker'];
  const path = join(directory, 'all.js');
  await writeFile(path, entries.map((name) => `export * from 'quorate/${name}';`).join('\n'));
  other = await import(pathToFileURL(path).href);
});
afterAll(() => rm(directory, { recursive: true, force: true }));

function fsmWith(persist: (sink: SnapshotSink) => void = () => {}): FSM {
  return { apply() {}, snapshot: () => ({ persist, release() {} }), restore() {} };
}

async function start(
  fsm: FSM,
  trans: Transport = transports.newInmemTransport('a')[1],
  store = stores.newInmemStore(),
  snaps = snapshots.newInmemSnapshotStore(),
) {
  const timeouts = { heartbeatTimeout: 20, leaderLeaseTimeout: 20 };
  const config = { ...defaultConfig(), ...timeouts, localID: 'a', logger: new CapturingLogger() };
  const raft = await newRaft(config, fsm, store, store, snaps, trans);
  onTestFinished(async () => void (await raft.shutdown()));
  await raft.bootstrapCluster({ servers: [{ id: 'a', address: trans.localAddr() }] });
  await raft.leaderCh().receive();
  return raft;
}

it('rejects an FSM whose snapshot worker belongs to another copy', async () => {
  const fsm = await other.withSnapshotWorker(MODULE);
  await expect(start(fsm)).rejects.toThrow(`fsm ${OTHER_COPY}`);
  await expect(start(Object.create(fsm))).rejects.toThrow(`fsm ${OTHER_COPY}`);
  expect(() => typedFSM(Object(fsm))).toThrow(`machine ${OTHER_COPY}`);
});

it('pauses commands during a snapshot of a wrapper around such an FSM', async () => {
  const account = await other.withSnapshotWorker<FSM & NodeJS.EventEmitter>(MODULE);
  const raft = await start({
    apply: (log) => account.apply(log),
    snapshot: () => account.snapshot(),
    restore() {},
  });
  await raft.apply(null);
  const persisting = once(account, 'persist');
  const snapshot = raft.snapshot();
  const [resume] = await persisting;
  const index = raft.lastIndex() + 1;
  const deposit = raft.apply(null);
  await vi.waitUntil(() => raft.commitIndex() >= index, { timeout: 60_000, interval: 5 });
  await nextTurn();
  resume();
  await Promise.all([snapshot, deposit]);
  expect(await text((await snapshot.open()).reader)).toBe('1');
});

it('rejects a transport from another copy', async () => {
  const tcp = await other.newTCPTransport('127.0.0.1:0', null, 3, 10_000);
  onTestFinished(() => tcp.close());
  for (const trans of [tcp, other.newInmemTransport('a')[1]]) {
    await expect(start(fsmWith(), trans)).rejects.toThrow(`the transport ${OTHER_COPY}`);
  }
});

it('fails a snapshot whose stream from another copy did not finish', async () => {
  const raft = await start(fsmWith((sink) => void other.createSinkStream(sink).write('part')));
  await raft.apply(null);
  expect((await raft.snapshot().error())?.message).toContain('did not finish');
});

it('accepts stores, an observer and a worker FSM from another copy', async () => {
  const fsm = await other.newWorkerFSM(MODULE);
  onTestFinished(() => fsm.close());
  const raft = await start(fsm, undefined, other.newInmemStore(), other.newInmemSnapshotStore());
  const filter = vi.fn(() => false);
  raft.registerObserver(other.newObserver(new Channel(1), false, filter));
  await raft.apply(null);
  const snapshot = raft.snapshot();
  await snapshot;
  expect(await text((await snapshot.open()).reader)).toBe('1');
  await raft.shutdown();
  expect(filter).toHaveBeenCalled();
});
