import { describe, expect, it, vi } from 'vitest';
import { applyMany, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { startServers } from '../../../dev/fixtures/durable/servers.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, ListFSM } from '../../../dev/fixtures/runtime.ts';
import { TestBuilder } from '../../../dev/fixtures/snapshot/test-builder.ts';
import { declareCapabilities } from '../../fsm-capabilities.ts';
import type { FSM } from '../../ports/fsm.ts';
import { UNVERIFIED } from '../../ports/snapshot-builder.ts';
import { MemorySink } from '../../runtime/snapshot/persist.ts';

const MINUTE_MS = 60_000;
/** Long timeouts keep the number of timer events low. */
const config = {
  heartbeatTimeout: 5000,
  electionTimeout: 5000,
  leaderLeaseTimeout: 5000,
  commitTimeout: 5000,
};

async function start(fsm: FSM, commands = 2, store = new HookedStore()) {
  const cluster = await startWithLeader(1, { fsm, config, store });
  await applyMany(cluster, cluster.leader, commands);
  const warnings = () => cluster.leader.lines.filter((line) => line.includes('no progress')).length;
  return { ...cluster, warnings };
}

const largeBuilder = (FSM: typeof ListFSM) =>
  Object.assign(new TestBuilder(FSM), { verification: UNVERIFIED });

describe('a stuck snapshot', () => {
  it.each<[string, (FSM: typeof ListFSM) => FSM]>([
    ['the live FSM', (FSM) => new FSM()],
    ['a build', (FSM) => largeBuilder(FSM).fsm],
    [
      'a build that is being verified',
      (FSM) => Object.assign(new TestBuilder(FSM).fsm, { onPersist() {} }),
    ],
    [
      'a worker FSM',
      (FSM) => {
        const fsm = Object.assign(new FSM(), { applyBatch: (logs: unknown[]) => logs });
        declareCapabilities(fsm, { thread: Object({ claim() {}, onFailure() {}, stop() {} }) });
        return fsm;
      },
    ],
  ])('warns once after a minute, and is not canceled, in %s', async (_, create) => {
    const gate = new Gate();
    class StuckFSM extends ListFSM {
      override onPersist = gate.pass;
    }
    const { time, raft, warnings } = await start(create(StuckFSM));
    const snapshot = raft.snapshot();
    await time.pass(MINUTE_MS - 1);
    expect(warnings()).toBe(0);
    await time.pass(5002);
    expect(warnings()).toBe(1);
    await time.pass(MINUTE_MS);
    gate.open();
    expect(await time.error(snapshot)).toBeNull();
    await time.pass(2 * MINUTE_MS);
    expect(warnings()).toBe(1);
  });

  it('allows a call to the snapshot store ten minutes', async () => {
    const { time, leader, raft, warnings } = await start(new ListFSM());
    leader.snaps.create = () =>
      Object.assign(new MemorySink(), { write: () => new Promise(() => {}) });
    raft.snapshot();
    await time.pass(10 * MINUTE_MS - 1);
    expect(warnings()).toBe(0);
    await time.pass(5002);
    expect(warnings()).toBe(1);
  });

  it('leaves no timer behind if it outlasts the shutdown', async () => {
    const fsm = Object.assign(new ListFSM(), { onPersist: new Gate().pass });
    const { time, leader, raft } = await start(fsm);
    raft.snapshot();
    await time.pass(1000);
    await time.error(raft.shutdown());
    const setTimer = vi.spyOn(leader.clock, 'setTimer');
    await time.pass(MINUTE_MS);
    expect(setTimer).not.toHaveBeenCalled();
  });
});

describe('a slow snapshot', () => {
  let sleep = async (_ms: number): Promise<void> => {};

  /** Takes more than a minute to replay 200 commands, to persist and to restore. */
  class SlowFSM extends ListFSM {
    override onApply = () => sleep(500);

    override snapshot(): ReturnType<ListFSM['snapshot']> {
      return {
        async persist(sink) {
          for (let chunk = 0; chunk < 3; chunk += 1) {
            await sink.write(new Uint8Array(1024 * 1024));
            await sleep(25_000);
          }
        },
        release() {},
      };
    }

    override async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
      for await (const { length } of reader) await sleep((25_000 * length) / (1024 * 1024));
    }
  }

  it.each([
    ['the live FSM', () => new SlowFSM()],
    ['a build', () => largeBuilder(SlowFSM).fsm],
  ])('does not warn while it makes progress in %s', async (_, create) => {
    const { time, raft, warnings } = await start(Object.assign(create(), { onApply() {} }), 200);
    sleep = (ms) => time.clock.sleep(ms);
    await time.result(raft.snapshot(), 10 * MINUTE_MS);
    await time.result(raft.snapshot(), 10 * MINUTE_MS); // starts from the first snapshot
    expect(warnings()).toBe(0);
  });

  it('does not warn while a checkpoint syncs its database', async () => {
    const { servers, leader } = await startServers(1, { config });
    await servers.write(leader, 1);
    leader.at('before sync', () => servers.time.clock.sleep(2 * MINUTE_MS));
    await servers.time.result(leader.raft.snapshot(), 10 * MINUTE_MS);
    expect(leader.node.lines.join()).toContain('still waiting');
    expect(leader.node.lines.join()).not.toContain('no progress');
  });

  it('does not warn while a build reads from a slow log store', async () => {
    const store = new HookedStore();
    const { nodes, time, leader, warnings } = await start(new ListFSM(), 200, store);
    await time.result(leader.stop());
    leader.prepareRestart(largeBuilder(ListFSM).fsm);
    await leader.start();
    await nodes.waitForConvergence(200);
    store.onRead = () => time.clock.sleep(1000);
    await time.result(leader.raft.snapshot(), 10 * MINUTE_MS);
    expect(warnings()).toBe(0);
  });
});
