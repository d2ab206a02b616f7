import { expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { IDENTITY, writeRecord } from '../../../raft/internal.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';

const config = { heartbeatTimeout: 1000, electionTimeout: 1000, leaderLeaseTimeout: 500 };

// A replica without a cluster ID does not start its node, so only a lost log gets this far.
it.each(['the log', 'a snapshot'])(
  'neither is ready nor adds failure tolerance until it is readmitted from %s',
  async (source) => {
    const all = new SimulatedReplicas({
      seed: 1,
      ids: ['a', 'b', 'c'],
      machine: () => new Register(),
      config: { ...config, trailingLogs: 1 },
    });
    all.start();
    await all.allReady();
    const leader = all.get(all.get('a').replica?.status().leader ?? '');
    const [b, c] = all.replicas.filter((one) => one !== leader);
    if (b === undefined || c === undefined) throw new Error('expected two followers');
    if (source === 'a snapshot') await all.call(leader, async ({ raft }) => await raft?.snapshot());
    const tolerance = () => leader.replica?.status().failureTolerance;

    all.wipe(b);
    const identity = { clusterID: leader.node?.clusterID ?? '', serverID: b.id };
    await all.call(leader, async () => {
      const store = await b.host.openStore(new SimProcess(all.scheduler, 'operator'));
      await writeRecord(store, IDENTITY, identity);
    });
    await all.until('the leader to miss b', () => tolerance() === 0);
    // The readmission needs an entry that c has stored.
    c.disk.freeze(4000);
    all.start([b]);
    await all.until('b to start', () => b.running?.raft?.status().isNew === true);
    const early = new Set<string>();
    await all.until('the readmission', () => {
      if (!b.running?.raft?.status().isNew) return true;
      if (b.isReady) early.add('ready');
      if (tolerance() !== 0) early.add('failureTolerance');
      return false;
    });
    expect([...early]).toEqual([]);
    await all.until('b to count', () => b.isReady && tolerance() === 1);
  },
);
