import { describe, expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { InmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import type { Config } from '../../config.ts';

const DEFAULT_TIMEOUTS = {
  heartbeatTimeout: 1000,
  electionTimeout: 1000,
  leaderLeaseTimeout: 500,
  commitTimeout: 50,
};

function start(count: number, config: Partial<Config> = {}) {
  return startWithLeader(count, () => ({
    store: new HookedStore(),
    config: { ...DEFAULT_TIMEOUTS, ...config },
  }));
}

function storeOf({ store }: { store: unknown }): HookedStore {
  if (!(store instanceof HookedStore)) throw new Error('expected a store that can stall');
  return store;
}

/** Blocks the servers' writes until the returned gate is opened. */
function freeze(...servers: { store: unknown }[]): Gate {
  const gate = new Gate();
  for (const server of servers) storeOf(server).onWrite = gate.pass;
  return gate;
}

describe('a stalled disk', () => {
  it('stops no server if every disk stalls for 15 seconds', async () => {
    const { nodes, time, leader, raft, others } = await start(3);
    const servers = [leader, ...others];
    const gate = freeze(...servers);
    raft.apply(utf8('x'));
    await time.pass(15_000);
    gate.open();
    expect(servers.map((server) => server.raft.fatal)).toEqual([null, null, null]);
    await time.result((await nodes.leader(servers)).raft.apply(utf8('y')));
    await time.until(() => servers.every(({ applied }) => applied.includes('y')), 'all apply it');
    await nodes.close();
  });

  // Go: hashicorp/raft#503
  it.each([
    [{}, 60_000],
    [{ diskTimeout: 20_000 }, 20_000],
  ])(
    'makes a leader with %j step down after 10 s, and stop after %i ms',
    async (config, stopMs) => {
      const { nodes, time, leader, raft } = await start(3, config);
      const gate = freeze(leader);
      raft.apply(utf8('x'));
      await time.pass(9900);
      expect(leader.isLeader).toBe(true);
      expect(raft.status().diskStall).toEqual({ operation: 'append', durationMs: 9000 });
      await time.pass(200);
      expect(leader.isLeader).toBe(false);
      expect(leader.lines.join()).toMatch('disk operation is stalled');
      await time.pass(stopMs - 10_200);
      expect(raft.fatal).toBeNull();
      await time.pass(200);
      expect(raft.fatal).toMatchObject({ code: 'ERR_STORE_TIMEOUT' });
      gate.open();
      await nodes.close();
    },
  );

  it('makes a leader step down and stop although all of its timers are late', async () => {
    const { nodes, time, leader, raft } = await start(3);
    const setTimer = leader.clock.setTimer.bind(leader.clock);
    leader.clock.setTimer = (delayMs, fire) => setTimer(delayMs + 150, fire);
    await time.pass(2000);
    const gate = freeze(leader);
    raft.apply(utf8('x'));
    await time.pass(9000);
    expect([leader.isLeader, raft.status().diskStall?.operation]).toEqual([true, 'append']);
    await time.until(() => !leader.isLeader, 'it steps down', 5000);
    await time.until(() => raft.fatal !== null, 'it stops', 65_000);
    expect(raft.fatal).toMatchObject({ code: 'ERR_STORE_TIMEOUT' });
    gate.open();
    await nodes.close();
  });

  it('makes a leader step down if it stalls the copy of a backup', async () => {
    const gate = new Gate();
    class FrozenSnapshots extends InmemSnapshotStore {
      override create(...args: Parameters<InmemSnapshotStore['create']>) {
        return Object.assign(super.create(...args), { write: gate.pass, cancel: gate.pass });
      }
    }
    const { nodes, time, leader, raft } = await startWithLeader(3, () => ({
      snaps: new FrozenSnapshots(),
      config: DEFAULT_TIMEOUTS,
    }));
    async function* backup() {
      yield utf8('[]');
    }
    raft.restore({ version: 1, index: 1, size: 2 } as never, backup());
    await time.pass(11_000);
    expect([leader.isLeader, raft.fatal]).toEqual([false, null]);
    expect(raft.status().diskStall).toMatchObject({ operation: 'snapshot write' });
    gate.open();
    await nodes.close();
  });

  it('logs that a shutdown is incomplete before `stopped` resolves', async () => {
    const { time, leader, raft } = await start(1);
    freeze(leader);
    raft.apply(utf8('x'));
    await time.pass(100);
    raft.shutdown();
    const logged = raft.stopped.then(() => leader.lines.join());
    await time.pass(11_000);
    expect(await logged).toMatch('failed to shut down cleanly');
  });

  it('keeps a sole voter as leader, and fails none of its writes', async () => {
    const { nodes, time, leader, raft } = await start(1);
    const gate = freeze(leader);
    const write = raft.apply(utf8('x'));
    await time.pass(59_000);
    gate.open();
    expect(await time.error(write)).toBeNull();
    expect(raft.status().diskStall).toBeNull();
    expect(leader.lines.filter((line) => line.includes('operation is stalled'))).toHaveLength(5);
    expect(leader.lines.join()).toMatch('disk operations are no longer stalled');
    await nodes.close();
  });

  it('stops the node at once if the stalled write fails', async () => {
    const { nodes, time, leader, raft } = await start(1);
    storeOf(leader).onWrite = async () => {
      await time.clock.sleep(15_000);
      throw new Error('EIO');
    };
    raft.apply(utf8('x'));
    await time.pass(15_100);
    expect(raft.fatal).toMatchObject({ code: 'ERR_STORE_FAILED' });
    await nodes.close();
  });

  it('reports no stall for a disk that is always busy, but finishes each write', async () => {
    const { nodes, time, leader, raft } = await start(3);
    storeOf(leader).onWrite = () => time.clock.sleep(4000);
    for (let i = 0; i < 30; i += 1) {
      raft.apply(utf8('x'));
      await time.pass(1000);
      expect([leader.isLeader, raft.status().diskStall]).toEqual([true, null]);
    }
    await nodes.close();
  });

  it('keeps a server with a stalled read from leading until the read returns', async () => {
    const { nodes, time, leader, raft, others } = await start(3);
    for (const behind of others.slice(0, 1)) nodes.isolate(behind);
    // Overflow the entry cache, so that the oldest entries must be read from the store.
    for (let i = 0; i < 40; i += 1) raft.apply(new Uint8Array(1024 * 1024));
    await time.until(() => raft.commitIndex() >= 42, 'they are committed');
    const gate = new Gate();
    storeOf(leader).onRead = gate.pass;
    await time.result(raft.apply(utf8('x')));
    nodes.connect();
    await time.until(() => !leader.isLeader, 'it steps down', 30_000);
    const next = await nodes.leader(others);
    const transfer = () => next.raft.leadershipTransferToServer(leader.id, leader.address);
    await time.pass(2000);
    expect((await time.error(transfer()))?.message).toMatch('disk operations are stalled');
    gate.open();
    await time.pass(2000);
    expect(await time.error(transfer())).toBeNull();
    await nodes.close();
  });
});
