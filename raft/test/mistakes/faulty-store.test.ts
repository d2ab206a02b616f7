import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  type Fault,
  failures,
  garbage,
  RejectionWatch,
  silence,
} from '../../../dev/fixtures/fault.ts';
import { TestCluster, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { InmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import { bootstrapCluster } from '../../bootstrap.ts';
import { Configuration } from '../../configuration.ts';
import { ErrRaftShutdown } from '../../errors.ts';
import { RaftState } from '../../state.ts';

const DISK_TIMEOUT_MS = 300;

const watch = new RejectionWatch();
beforeAll(watch.start);
afterAll(() => expect(watch.stop()).toEqual([]));

/** Wraps a store so that a fault can be injected into one method. */
class FaultyStore<T extends object> {
  store: T;
  readonly #inner: T;
  #method = '';
  #fault: Fault = () => undefined;

  constructor(inner: T) {
    this.#inner = inner;
    this.store = this.#open();
  }

  #open(): T {
    const inner = this.#inner;
    const call = (method: string, value: (...args: unknown[]) => unknown, args: unknown[]) =>
      method === this.#method ? this.#fault() : Reflect.apply(value, inner, args);
    return new Proxy(inner, {
      get: (target, key) => {
        const value: unknown = Reflect.get(target, key);
        if (typeof value !== 'function' || typeof key === 'symbol') return value;
        return (...args: unknown[]) =>
          call(key, (...all) => Reflect.apply(value, inner, all), args);
      },
    });
  }

  inject(method: string, fault: Fault): void {
    this.#method = method;
    this.#fault = fault;
  }

  /** Simulates a new process: clears the fault and creates a proxy with no pending calls. */
  reset(): void {
    this.#method = '';
    this.store = this.#open();
  }
}

interface Subject {
  readonly cluster: TestCluster;
  readonly node: TestNode;
  readonly store: FaultyStore<InmemStore>;
  readonly snaps: FaultyStore<InmemSnapshotStore>;
}

/** A cluster of one node that has applied three commands. */
async function startSingleNode(): Promise<Subject> {
  const store = new FaultyStore(new InmemStore());
  const snaps = new FaultyStore(new InmemSnapshotStore());
  const cluster = new TestCluster();
  const config = { diskTimeout: DISK_TIMEOUT_MS, trailingLogs: 1 };
  const node = cluster.add({ store: store.store, snaps: snaps.store, config });
  const { id, address, transport } = node;
  const servers = new Configuration([{ suffrage: 0, id, address }]);
  await bootstrapCluster(node.config, node.store, node.store, node.snaps, transport, servers);
  await node.start();
  await cluster.leader();
  for (const command of ['a', 'b', 'c']) await cluster.time.result(node.raft.apply(utf8(command)));
  return { cluster, node, store, snaps };
}

/** Shuts the node down, ignoring the error that a hung write may cause. */
async function shutDown({ cluster, node }: Subject): Promise<void> {
  await cluster.time.error(node.raft.shutdown(), 30_000);
}

/** Clears all faults and restarts the node from its stored state. */
async function restartHealthy({ cluster, node, store, snaps }: Subject): Promise<void> {
  store.reset();
  snaps.reset();
  node.prepareRestart();
  node.store = store.store;
  await node.start();
  await cluster.leader();
  await cluster.time.result(node.raft.barrier());
}

function pairs<T>(methods: readonly T[], ...kinds: Readonly<Record<string, Fault>>[]) {
  return methods.flatMap((method) =>
    kinds.flatMap((kind) =>
      Object.entries(kind).map(([name, fault]) => [method, name, fault] as const),
    ),
  );
}

/** Restarts a node with a fault injected into its store. */
async function restartWithFault(subject: Subject, method: string, fault: Fault): Promise<unknown> {
  const { cluster, node, store, snaps } = subject;
  await cluster.time.result(node.stop());
  node.prepareRestart();
  const faulty = method in store.store ? store : snaps;
  faulty.inject(method, fault);
  const started = node.start().then(
    () => 'started',
    (thrown: unknown) => thrown,
  );
  return cluster.time.result(started, 60_000);
}

describe('startup with a faulty store', () => {
  const reads = ['firstIndex', 'lastIndex', 'getLog', 'getLogRange', 'get', 'getUint64', 'list'];

  it.each(pairs(reads, failures))('reports the error if %s %s', async (method, _name, fault) => {
    const subject = await startSingleNode();
    const thrown = await restartWithFault(subject, method, fault);
    expect(thrown).toBeInstanceOf(Error);
    expect(thrown).toHaveProperty('message', expect.stringContaining('on purpose'));
    await restartHealthy(subject);
    expect(subject.node.applied).toEqual(['a', 'b', 'c']);
    await subject.cluster.close();
  });

  it.each(pairs([...reads, 'setUint64'], silence))(
    'times out if %s %s',
    async (method, _name, fault) => {
      const subject = await startSingleNode();
      const thrown = await restartWithFault(subject, method, fault);
      const text = `timed out after ${DISK_TIMEOUT_MS} ms`;
      expect(thrown).toHaveProperty('message', expect.stringContaining(text));
      await restartHealthy(subject);
      expect(subject.node.applied).toEqual(['a', 'b', 'c']);
      await subject.cluster.close();
    },
  );

  it('does not time out a pending read just because the process was suspended', async () => {
    const subject = await startSingleNode();
    const { cluster, node, store } = subject;
    await cluster.time.result(node.stop());
    node.prepareRestart();
    const { getLog } = store.store;
    const late = async (index: number) => {
      await new Promise<void>((resolve) => node.clock.deliver(DISK_TIMEOUT_MS / 2, resolve));
      return getLog.call(store.store, index);
    };
    Object.assign(store.store, { getLog: late });
    cluster.time.scheduler.schedule(1, () => node.clock.pause());
    cluster.time.scheduler.schedule(4 * DISK_TIMEOUT_MS, () => node.clock.resume());
    await cluster.time.result(node.start(), 60_000);
    await cluster.close();
  });

  it.each(pairs(reads.slice(0, 4), garbage))(
    'reports an invalid result instead of discarding the log if %s %s',
    async (method, _name, fault) => {
      const subject = await startSingleNode();
      const thrown = await restartWithFault(subject, method, fault);
      expect(thrown).toBeInstanceOf(RaftError);
      const text = new RegExp(`store method ${method}\\(.*\\) must return .*, got `);
      expect(thrown).toHaveProperty('message', expect.stringMatching(text));
      await restartHealthy(subject);
      expect(subject.node.applied).toEqual(['a', 'b', 'c']);
      await subject.cluster.close();
    },
  );

  it.each([
    ['get', 7],
    ['getUint64', 'text'],
    ['getUint64', -1],
  ])(
    'reports an invalid result instead of risking a double vote if %s returns %o',
    async (method, result) => {
      const subject = await startSingleNode();
      const thrown = await restartWithFault(subject, method, () => result);
      expect(thrown).toMatchObject({ code: 'ERR_INVALID_STORE_RESULT' });
      await restartHealthy(subject);
      expect(subject.node.applied).toEqual(['a', 'b', 'c']);
      await subject.cluster.close();
    },
  );

  it('reports corruption if the first index exceeds the last', async () => {
    const subject = await startSingleNode();
    const thrown = await restartWithFault(subject, 'firstIndex', () => 1000);
    expect(thrown).toMatchObject({ code: 'ERR_STATE_CORRUPT' });
    expect(thrown).toHaveProperty(
      'message',
      expect.stringContaining('first index 1000, last index 5'),
    );
    await subject.cluster.close();
  });
});

describe('a running node with a faulty store', () => {
  it.each(pairs(['storeLogs'], failures, silence))(
    'stops without losing acknowledged writes if %s %s',
    async (method, name, fault) => {
      const subject = await startSingleNode();
      const { cluster, node, store } = subject;
      store.inject(method, fault);
      const lost = node.raft.apply(utf8('lost'));
      expect(await cluster.time.error(lost)).toBeInstanceOf(RaftError);
      expect(lost.outcome()).toBe('unknown');
      expect(node.raft.state()).toBe(RaftState.Shutdown);
      const code = name === 'never settles' ? 'ERR_STORE_TIMEOUT' : 'ERR_STORE_FAILED';
      expect(node.raft.fatal).toMatchObject({ code });
      const late = node.raft.apply(utf8('late'));
      expect(await cluster.time.error(late)).toEqual(ErrRaftShutdown);
      expect(late.outcome()).toBe('not-applied');
      await shutDown(subject);
      await restartHealthy(subject);
      expect(node.applied).toEqual(['a', 'b', 'c']);
      await cluster.close();
    },
  );

  it.each(pairs(['firstIndex', 'deleteRange'], failures, silence))(
    'stops without losing acknowledged writes if %s %s during compaction',
    async (method, _name, fault) => {
      const subject = await startSingleNode();
      const { cluster, node, store } = subject;
      store.inject(method, fault);
      await cluster.time.error(node.raft.snapshot());
      await cluster.time.until(() => node.raft.fatal !== null, 'the node has stopped');
      expect(node.raft.fatal?.message).toMatch(/^compactLog (failed: |timed out)/);
      await shutDown(subject);
      await restartHealthy(subject);
      expect(node.applied).toEqual(['a', 'b', 'c']);
      await cluster.close();
    },
  );

  it.each(pairs(['create'], failures))(
    'fails only the snapshot if SnapshotStore.%s %s',
    async (method, _name, fault) => {
      const subject = await startSingleNode();
      const { cluster, node, snaps } = subject;
      snaps.inject(method, fault);
      const error = await cluster.time.error(node.raft.snapshot());
      expect(error?.message).toBe('failed to create snapshot: on purpose');
      snaps.reset();
      expect(await cluster.time.error(node.raft.snapshot())).toBeNull();
      expect(await cluster.time.error(node.raft.apply(utf8('d')))).toBeNull();
      await cluster.close();
    },
  );

  it.each(pairs(['open'], failures))(
    'fails to open a snapshot if SnapshotStore.%s %s',
    async (method, _name, fault) => {
      const { cluster, node, snaps } = await startSingleNode();
      const future = node.raft.snapshot();
      expect(await cluster.time.error(future)).toBeNull();
      snaps.inject(method, fault);
      await expect(cluster.time.result(future.open())).rejects.toThrow('on purpose');
      await cluster.close();
    },
  );
});
