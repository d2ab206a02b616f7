import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { applyMany, firstOf } from '../../dev/fixtures/behavior.ts';
import { backupMeta, TestCluster, type TestNode } from '../../dev/fixtures/runtime.ts';
import { TestBuilder } from '../../dev/fixtures/snapshot/test-builder.ts';
import { utf8 } from '../../internal/bytes.ts';
import { newInmemStore } from '../../store/inmem-store.ts';
import { MockMonotonicLogStore } from '../../testing/kit/mock-monotonic-log-store.ts';
import type { LogStore, MaybePromise } from '../ports/log.ts';
import { UNVERIFIED } from '../ports/snapshot-builder.ts';

type Call = <T>(work: () => MaybePromise<T>) => MaybePromise<T>;

/** Exposes only the six methods of Go's `LogStore`. */
function goMethodsOf(store: LogStore, call: Call): LogStore {
  return {
    firstIndex: () => call(() => store.firstIndex()),
    lastIndex: () => call(() => store.lastIndex()),
    getLog: (index) => call(() => store.getLog(index)),
    storeLog: (log) => call(() => store.storeLog(log)),
    storeLogs: (logs) => call(() => store.storeLogs(logs)),
    deleteRange: (min, max) => call(() => store.deleteRange(min, max)),
  };
}

const STORES = {
  'overwrites entries': (call: Call) => goMethodsOf(newInmemStore(), call),
  'forwards isMonotonic': (call: Call) => {
    const store = new MockMonotonicLogStore(newInmemStore());
    return { ...goMethodsOf(store, call), isMonotonic: () => store.isMonotonic() };
  },
};

describe.each(Object.entries(STORES))('a cluster on a ported log store that %s', (_, newLogs) => {
  it.each(['synchronous', 'asynchronous'])(
    'survives restarts, a conflict, a build, an install and a restore (%s)',
    async (mode) => {
      const nodes = new TestCluster();
      const { time } = nodes;
      const call: Call = (work) =>
        mode === 'synchronous' ? work() : time.clock.sleep(0.1).then(work);
      const builders = new Map<unknown, TestBuilder>();
      function newFSM() {
        const builder = Object.assign(new TestBuilder(), { verification: UNVERIFIED });
        builders.set(builder.fsm, builder);
        return builder.fsm;
      }
      async function restartAll(commands: number): Promise<TestNode> {
        await nodes.close();
        for (const node of nodes.nodes) node.prepareRestart(newFSM());
        nodes.connect();
        await time.result(Promise.all(nodes.nodes.map((node) => node.start())));
        await nodes.waitForConvergence(commands);
        return nodes.leader();
      }
      const othersOf = (node: TestNode) => nodes.nodes.filter((other) => other !== node);

      const config = { trailingLogs: 5 };
      await time.result(nodes.start(3, () => ({ config, logs: newLogs(call), fsm: newFSM() })));
      await applyMany(nodes, await nodes.leader(), 100);
      const deposed = await restartAll(100);

      // A conflict: the partitioned leader stores entries that never commit.
      nodes.isolate(deposed);
      for (let count = 0; count < 20; count += 1) deposed.raft.apply(utf8('lost'));
      await applyMany(nodes, await nodes.leader(othersOf(deposed)), 10);
      nodes.connect();
      await nodes.waitForConvergence(110);
      expect(deposed.lines).toContain('warn: clearing log suffix');
      const leader = await restartAll(110);

      // A build, which a lagging follower then has to install.
      const [lagging] = firstOf(othersOf(leader), 1);
      await time.result(lagging.stop());
      await applyMany(nodes, leader, 100);
      await time.pass(2000); // The leader retains entries for a follower that has just responded.
      await time.result(leader.raft.snapshot());
      expect(builders.get(leader.fsm)?.batchLengths).toEqual([leader.raft.lastIndex()]);
      lagging.prepareRestart(newFSM());
      await time.result(lagging.start());
      nodes.connect();
      await nodes.waitForConvergence(210);
      expect(builders.get(lagging.fsm)?.fsm.restores).toBe(1);
      await applyMany(nodes, leader, 1);
      const restorer = await restartAll(211);

      // A restore, which leaves a gap in the indexes.
      const backup = utf8('["backup"]');
      await time.result(restorer.raft.restore(backupMeta(backup.length), Readable.from([backup])));
      await applyMany(nodes, restorer, 1);
      await nodes.waitForConvergence(2);
      expect((await restartAll(2)).applied).toEqual(['backup', '0']);
      await nodes.close();
    },
  );
});

// Startup finds a gap between two terms. It does not find one inside a term, but the leader does.
it.each(['between two terms', 'inside a term'])(
  'restarts and catches up a follower with a gap %s that a snapshot covers',
  async (place) => {
    const nodes = new TestCluster();
    const { time } = nodes;
    await time.result(nodes.start(3, () => ({ logs: goMethodsOf(newInmemStore(), (it) => it()) })));
    async function restart(running: readonly TestNode[]): Promise<void> {
      for (const node of running) await time.result(node.stop());
      for (const node of running) node.prepareRestart();
      nodes.connect();
      await time.result(Promise.all(running.map((node) => node.start())));
    }
    await applyMany(nodes, await nodes.leader(), 10);
    await nodes.waitForConvergence(10);
    const [lagging] = firstOf(nodes.nodes, 1);
    const others = nodes.nodes.slice(1);
    await time.result(lagging.stop());
    await applyMany(nodes, await nodes.leader(others), 10);
    const lastOfTerm = (await nodes.leader(others)).raft.lastIndex();
    await restart(others);
    await applyMany(nodes, await nodes.leader(others), 100);
    await time.pass(1000);
    const gap = place === 'inside a term' ? lastOfTerm + 80 : lastOfTerm + 1;
    for (const node of others) {
      await time.result(node.raft.snapshot());
      await node.logs.deleteRange(gap, gap);
    }

    await restart(nodes.nodes);
    await applyMany(nodes, await nodes.leader(), 1);
    await nodes.waitForConvergence(121);
    expect(lagging.lines).toContain('info: Installed remote snapshot');
    await nodes.close();
  },
);
