import { expect, it } from 'vitest';
import { standaloneTransport } from '../../../dev/fixtures/behavior.ts';
import { headerOf } from '../../../dev/fixtures/core.ts';
import { logOf, TestCluster } from '../../../dev/fixtures/runtime.ts';
import { newRaft } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { seededRandom } from '../../../internal/random.ts';
import { SimDisk } from '../../../testing/sim/disk/disk.ts';
import { AtomicDiskStore } from '../../../testing/sim/disk/disk-log-store.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import { AppendEntriesRequest } from '../../ports/messages.ts';

const SYNC_MS = 10;
const silent = { writeIssued() {}, snapshotAppeared() {}, writeSynced() {}, writeFailed() {} };

// A kill between a write and its sync leaves an entry that is readable but would not survive a
// power loss. A restarted node must sync it before acknowledging it (invariant 5: sync the stores
// at startup).
it.each([
  ['a combined log and stable store', true],
  ['a separate log store', false],
])(
  'fsyncs entries left by a killed process before acknowledging them, with %s',
  async (_, isOneStore) => {
    const nodes = new TestCluster();
    const { time } = nodes;
    const newDisk = (name: string) =>
      new SimDisk(
        time.scheduler,
        seededRandom(1),
        name,
        { minSyncMs: SYNC_MS, maxSyncMs: SYNC_MS },
        silent,
      );
    const logDisk = newDisk('log');
    const stableDisk = isOneStore ? logDisk : newDisk('stable');

    const killed = new SimProcess(time.scheduler, 'killed');
    const before = new AtomicDiskStore(logDisk, killed, 0);
    const terms = new AtomicDiskStore(stableDisk, killed, 0);
    await time.result(terms.setUint64(utf8('CurrentTerm'), 5));
    await time.result(before.storeLogs([logOf(1, 5), logOf(2, 5)]));
    void before.storeLogs([logOf(3, 5)]);
    await time.pass(SYNC_MS / 2);
    logDisk.crash('kill');
    killed.kill();
    expect([logDisk.visible.lastIndex, logDisk.durable.lastIndex]).toEqual([3, 2]);

    const { config, fsm, snaps, transport, clock } = nodes.add();
    const logs = new AtomicDiskStore(logDisk, clock, 0);
    const stable = isOneStore ? logs : new AtomicDiskStore(stableDisk, clock, 0);
    const raft = await time.result(newRaft(config, fsm, logs, stable, snaps, transport));
    const request = { term: 5, prevLogEntry: 2, prevLogTerm: 5, entries: [logOf(3, 5)] };
    const known = new AppendEntriesRequest({ rpcHeader: headerOf('b'), ...request });
    const response = await time.result(standaloneTransport(nodes).appendEntries('a', 'a:1', known));
    expect(response).toMatchObject({ success: true, lastLog: 3 });
    expect(logDisk.durable.lastIndex).toBe(3);
    await time.result(raft.shutdown());
  },
);
