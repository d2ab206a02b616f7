import { expect, it } from 'vitest';
import {
  applyMany,
  beforeNextSinkCloses,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import { voters } from '../../../dev/fixtures/core.ts';
import type { TestCluster, TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrLeadershipLost } from '../../errors.ts';
import type { Future } from '../../future.ts';

const BACKUP = ['from', 'the', 'backup'];
const config = { restoreGracePeriod: 100 };

function restore({ raft }: TestNode, index = 100): Future<void> {
  const bytes = utf8(JSON.stringify(BACKUP));
  const members = { peers: null, configuration: voters('x'), configurationIndex: 1 };
  const meta = { version: 1, id: 'backup', index, term: 1, size: bytes.length, ...members };
  async function* read(): AsyncIterable<Uint8Array> {
    yield bytes;
  }
  return raft.restore(meta, read());
}

/** Restores the backup on the leader, and partitions it just after its last quorum check. */
async function interrupt(cluster: TestCluster, leader: TestNode): Promise<void> {
  beforeNextSinkCloses(leader, () => cluster.isolate(leader));
  expect(await cluster.time.error(restore(leader))).toEqual(ErrLeadershipLost);
  expect(leader.applied).toEqual(BACKUP);
}

/**
 * Builds a cluster in which `interruptions` successive leaders each hold an unreplicated restore.
 */
async function afterInterruptions(size: number, interruptions: number) {
  const { nodes: cluster, leader: first } = await startWithLeader(size, { config });
  const restored: TestNode[] = [];
  let leader = first;
  let others = cluster.nodes;
  while (restored.length < interruptions) {
    await applyMany(cluster, leader, 1);
    await interrupt(cluster, leader);
    restored.push(leader);
    others = others.filter((node) => !restored.includes(node));
    leader = await cluster.leader(others);
  }
  await applyMany(cluster, leader, 1);
  cluster.connect();
  return { cluster, leader, restored, followers: others.filter((node) => node !== leader) };
}

it.each([
  [3, 1],
  [5, 2],
])(
  'recovers a %i-server cluster from %i interrupted restores by restoring again',
  async (size, interruptions) => {
    const { cluster, leader, restored, followers } = await afterInterruptions(size, interruptions);
    const { time } = cluster;
    await time.pass(500);

    // Only the servers with the backup could complete a quorum now, and they acknowledge nothing.
    cluster.isolate(...followers);
    const commitIndex = leader.raft.commitIndex();
    void leader.raft.apply(utf8('on one disk')).error();
    await time.pass(1000);
    expect([leader.isLeader, leader.raft.commitIndex()]).toEqual([true, commitIndex]);
    for (const { applied, lines } of restored) {
      expect(applied).toEqual(BACKUP);
      expect(lines.join('\n')).toContain('If a restore was interrupted, restore again');
    }

    await time.result(restore(leader));
    cluster.connect();
    await applyMany(cluster, await cluster.leader(), 1);
    await cluster.waitForConvergence(BACKUP.length + 1);
    expect(leader.applied).toEqual([...BACKUP, '0']);
    await cluster.close();
  },
);

it.each([
  ['the same', 100],
  ['a lower', 50],
])(
  'lets a later leader repair a server that missed the second restore at %s index',
  async (_, index) => {
    const { cluster, leader, restored, followers } = await afterInterruptions(3, 1);
    cluster.isolate(...restored);
    await cluster.time.result(restore(leader, index));
    await applyMany(cluster, leader, 1);
    await leader.stop();
    cluster.connect([...restored, ...followers]);
    await cluster.waitForConvergence(BACKUP.length + 1, [...restored, ...followers]);
    await cluster.close();
  },
);

it('removes a diverged voter, but not a voter that the quorum would then lack', async () => {
  const { cluster, leader, restored, followers } = await afterInterruptions(3, 1);
  const { time } = cluster;
  await time.pass(500);
  for (const { id } of [leader, ...followers]) {
    expect(await time.error(leader.raft.removeServer(id))).toMatchObject({ code: 'ERR_NO_QUORUM' });
  }
  for (const { id } of restored) await time.result(leader.raft.removeServer(id));
  await applyMany(cluster, leader, 1);
  await cluster.close();
});
