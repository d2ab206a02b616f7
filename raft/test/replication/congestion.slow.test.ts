import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { VirtualTime } from '../../../dev/fixtures/runtime.ts';
import { SlowNetwork } from '../../../dev/fixtures/transport/slow-network.ts';
import { defaultConfig, newRaft } from '../../../index.ts';
import { silentLogger as logger } from '../../../internal/log/logger.ts';
import { seededRandom } from '../../../internal/random.ts';
import { newInmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import { NetworkTransport } from '../../../transport/network/network-transport.ts';
import type { FSM, FSMSnapshot } from '../../ports/fsm.ts';
import type { Log } from '../../ports/log.ts';
import { RaftState } from '../../state.ts';

const MB = 1_000_000;
/** The entries that may wait for the FSM with the default settings. */
const BACKLOG_LIMIT = 8192;

/** A state machine with a 20 MB snapshot, whose `apply` a test can slow down. */
class BulkyFSM implements FSM {
  index = 0;
  onApply: () => Promise<void> | undefined = () => undefined;

  apply({ index }: Log): unknown {
    this.index = index;
    return this.onApply();
  }

  snapshot(): FSMSnapshot {
    return {
      persist: (sink) => sink.write(new Uint8Array(20 * MB)).then(() => sink.close()),
      release() {},
    };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const _chunk of reader);
  }
}

/** Starts three voters with the default settings and the network transport. Server a leads. */
async function startCluster() {
  const time = new VirtualTime();
  const network = new SlowNetwork(time.clock);
  const start = async (id: string, store = new InmemStore()) => {
    const clock = new SimProcess(time.scheduler, id);
    const stream = network.listen(id);
    const transport = new NetworkTransport({ stream, clock, maxPool: 3, timeout: 10_000 });
    const random = seededRandom(id.charCodeAt(0));
    const config = { ...defaultConfig(), localID: id, clock, logger, random };
    const fsm = new BulkyFSM();
    const snaps = newInmemSnapshotStore(clock);
    const raft = await time.result(newRaft(config, fsm, store, store, snaps, transport));
    const stop = () => time.result(raft.shutdown({ transferLeadership: false }));
    onTestFinished(stop);
    return { raft, fsm, clock, store, stop, isLeader: () => raft.state() === RaftState.Leader };
  };
  const [a, b, c] = [await start('a'), await start('b'), await start('c')];
  await time.result(a.raft.bootstrapCluster({ servers: [{ id: 'a', address: 'a' }] }));
  await time.until(a.isLeader);
  for (const id of ['b', 'c']) await time.result(a.raft.addVoter(id, id));
  await time.pass(1000);

  /** Applies `count` commands on a, and resolves with the errors. */
  const write = async (count: number, sizeBytes = 16) => {
    const command = new Uint8Array(sizeBytes);
    const calls = Array.from({ length: count }, () => a.raft.apply(command).error());
    return (await Promise.all(calls)).filter((error) => error !== null);
  };
  const untilCaughtUp = ({ raft }: typeof a, limitMs: number) =>
    time.until(() => raft.lastIndex() >= a.raft.commitIndex(), 'it has caught up', limitMs);
  /** Cuts the power of a, and waits until b leads. */
  const failOver = async (limitMs: number) => {
    network.offline.add('a');
    await time.until(() => b.isLeader(), 'b leads', limitMs);
  };
  return { time, network, start, a, b, c, write, untilCaughtUp, failOver };
}

describe('an install over a 10 Mbit/s link', () => {
  async function startInstall() {
    const cluster = await startCluster();
    const { time, network, a } = cluster;
    await cluster.c.stop();
    await time.result(cluster.write(10));
    await time.pass(2000); // The leader retains entries for a follower that responded recently.
    a.raft.reloadConfig({ ...a.raft.reloadableConfig(), trailingLogs: 0 });
    await time.result(a.raft.snapshot());
    network.downlinks.set('c', 10);
    const c = await cluster.start('c', cluster.c.store);
    await time.until(() => network.to('c', MB).length > 0);
    return { ...cluster, c };
  }

  it('starts over within a minute if the follower returns on another machine', async () => {
    const { network, c, start, untilCaughtUp } = await startInstall();
    for (const connection of network.to('c')) connection.silence();
    await c.stop();
    await untilCaughtUp(await start('c', c.store), 60_000);
  });

  it('needs only one transfer despite short outages', async () => {
    const { time, network, c, untilCaughtUp } = await startInstall();
    for (let outage = 0; outage < 2; outage += 1) {
      await time.pass(5000);
      network.offline.add('c');
      await time.pass(2500);
      network.offline.clear();
    }
    await untilCaughtUp(c, 10_000);
    expect(network.to('c', MB)).toHaveLength(1);
  });

  it('does not hold up a failover until the stall limit', async () => {
    const { failOver } = await startInstall();
    await failOver(3500);
  });
});

describe('an 8 MB command', () => {
  it('reaches a follower over a 3 Mbit/s link', async () => {
    const { time, network, c, write, untilCaughtUp } = await startCluster();
    network.downlinks.set('c', 3);
    expect(await time.result(write(1, 8 * MB))).toEqual([]);
    await untilCaughtUp(c, 50_000);
  });

  it("commits over the leader's 10 Mbit/s uplink", async () => {
    const { time, network, write } = await startCluster();
    network.uplinks.set('a', 10);
    expect(await time.result(write(1, 8 * MB), 40_000)).toEqual([]);
    expect(await time.result(write(1), 1000)).toEqual([]);
  });
});

describe('a follower whose FSM is behind', () => {
  async function fallBehind(commands: number, idleMs = 2000) {
    const cluster = await startCluster();
    const { time, c, write } = cluster;
    c.fsm.onApply = () => c.clock.sleep(10);
    for (let sent = 0; sent < commands; sent += 1000) await time.result(write(1000));
    await time.pass(idleMs);
    return { ...cluster, backlog: () => c.raft.commitIndex() - c.fsm.index };
  }

  it('votes when the leader dies, and accepts the entries of its successor', async () => {
    const { time, b, failOver } = await fallBehind(12_000);
    await failOver(5000);
    expect(await time.error(b.raft.barrier(), 1000)).toBeNull();
  });

  it('leaves the election to a faster server, although it has the whole log', async () => {
    const { time, b, c, failOver } = await fallBehind(10_000, 100);
    const lastIndex = b.raft.lastIndex();
    await failOver(5000);
    expect(c.raft.lastIndex()).toBe(lastIndex);
    expect(await time.error(b.raft.barrier(), 1000)).toBeNull();
  });

  it('keeps its backpressure while it hears the leader', async () => {
    const { time, backlog } = await fallBehind(20_000);
    await time.pass(20_000);
    expect(backlog()).toBeLessThan(1.5 * BACKLOG_LIMIT);
  });

  it('bounds its backlog over repeated silences, and restores the limit afterward', async () => {
    const { time, network, a, c, backlog, write } = await fallBehind(60_000);
    for (let outage = 0; outage < 8; outage += 1) {
      network.offline.add('c');
      await time.pass(1500);
      network.offline.clear();
      await time.pass(1500);
    }
    expect(backlog()).toBeGreaterThan(2 * BACKLOG_LIMIT);
    expect(backlog()).toBeLessThan(4.5 * BACKLOG_LIMIT);

    c.fsm.onApply = () => undefined;
    await time.until(() => c.fsm.index === a.fsm.index);
    c.fsm.onApply = () => c.clock.sleep(10);
    await time.result(write(20_000));
    await time.pass(2000);
    expect(backlog()).toBeLessThan(1.5 * BACKLOG_LIMIT);
  });
});

describe('a leader', () => {
  it('stays in office on a full uplink while acknowledgments replace heartbeats', async () => {
    const { time, network, c, write } = await startCluster();
    await c.stop();
    network.uplinks.set('a', 2);
    network.sendBufferBytes = MB;
    const written = write(5000, 1000);
    for (let delay = 0; delay < 5; delay += 1) {
      await time.pass(2000);
      const heartbeats = network.to('b').filter(({ unsentBytes }) => unsentBytes < 1000);
      for (const connection of heartbeats) connection.isSilent = true;
      await time.pass(1400);
      for (const connection of heartbeats) connection.isSilent = false;
    }
    expect(await time.result(written)).toHaveLength(0);
  });

  it('stays in office after a pause of 800 ms', async () => {
    const { time, network, a } = await startCluster();
    const term = a.raft.currentTerm();
    for (let pause = 0; pause < 10; pause += 1) {
      network.offline.add('a');
      a.clock.pause();
      await time.pass(800);
      network.offline.clear();
      a.clock.resume();
      await time.pass(1037);
      expect([a.isLeader(), a.raft.currentTerm()]).toEqual([true, term]);
    }
  });

  it('lets a follower catch up on 15 seconds of writes at 5 MB/s', async () => {
    const { time, a, c, start, write, untilCaughtUp } = await startCluster();
    await c.stop();
    const writeSteadily = (): void => {
      void write(3, 16_000);
      if (a.isLeader()) a.clock.setTimer(10, writeSteadily);
    };
    writeSteadily();
    await time.pass(15_000);
    await untilCaughtUp(await start('c', c.store), 6000);
  });

  it('keeps no entries in memory for a follower that is down', async () => {
    const { time, a, c, start, write, untilCaughtUp } = await startCluster();
    await c.stop();
    await time.pass(1000);
    for (let count = 0; count < 5; count += 1) await time.result(write(1));
    const read = vi.spyOn(a.store, 'getLogRange');
    await untilCaughtUp(await start('c', c.store), 2000);
    expect(read).toHaveBeenCalled();
  });

  it("lets a follower's link set its pace while a client writes now and then", async () => {
    const { time, network, a, c, start, write, untilCaughtUp } = await startCluster();
    await c.stop();
    for (let batch = 0; batch < 5; batch += 1) await time.result(write(1000, 16_000));
    const writeSteadily = (): void => {
      void write(1);
      if (a.isLeader()) a.clock.setTimer(20, writeSteadily);
    };
    writeSteadily();
    network.downlinks.set('c', 200);
    await untilCaughtUp(await start('c', c.store), 8000);
  });
});

it('repairs a diverged log without dialing after each rejection', async () => {
  const { time, network, start, a, b, c, write } = await startCluster();
  for (const node of [b, c]) await node.stop();
  expect(await time.result(write(100, 10_000))).toHaveLength(100);
  await a.stop();

  const others = [await start('b', b.store), await start('c', c.store)];
  await time.until(() => others.some((node) => node.isLeader()));
  const successor = others.find((node) => node.isLeader());
  const writes = Array.from({ length: 200 }, () => successor?.raft.apply(new Uint8Array(10_000)));
  await time.result(Promise.all(writes));
  // The next leader starts its search at the end of the log.
  await successor?.stop();

  const dialedBefore = network.to('a').length;
  const returned = await start('a', a.store);
  await time.until(() => returned.fsm.index > 200);
  expect(network.to('a').length - dialedBefore).toBeLessThan(6);
});
