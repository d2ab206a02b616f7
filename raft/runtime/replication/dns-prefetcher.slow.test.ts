import { expect, it, vi } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import type { PeerName } from '../../ports/transport.ts';

/** Adds a non-voter to a cluster of two voters, and records its prefetches. */
async function joinCluster(outcome: (peer: PeerName) => Promise<void> = async () => {}) {
  const cluster = await startWithLeader(2);
  const { nodes, time, raft } = cluster;
  const voters = nodes.nodes.map(({ id }) => id);
  const node = nodes.add();
  const prefetchDNS = vi.fn((peer: PeerName, _signal: AbortSignal) => outcome(peer));
  Object.assign(node.transport, { prefetchDNS });
  nodes.connect();
  await node.start();
  await time.result(raft.addNonvoter(node.id, node.address));
  await time.pass(100);
  const takeIDs = () => prefetchDNS.mock.calls.splice(0).map(([{ id }]) => id);
  return { ...cluster, node, voters, prefetchDNS, takeIDs };
}

it('prefetches the other voters for each new configuration, and not for a command', async () => {
  const { nodes, time, raft, leader, others, node, voters, takeIDs } = await joinCluster();
  expect(takeIDs().slice(-2)).toEqual(voters);
  await time.result(raft.apply(Uint8Array.of(1)));
  await time.pass(100);
  expect(takeIDs()).toEqual([]);
  await time.result(raft.addVoter(node.id, node.address));
  await time.pass(100);
  expect(takeIDs()).toEqual(voters);
  await time.result(raft.demoteVoter(others[0]?.id ?? ''));
  await time.pass(100);
  expect(takeIDs()).toEqual([leader.id]);
  await nodes.close();
});

it('repeats every 30 seconds, even after a failure, until the node stops', async () => {
  const { nodes, time, node, voters, prefetchDNS, takeIDs } = await joinCluster(() =>
    Promise.reject(new Error('invalid address')),
  );
  const signal = prefetchDNS.mock.lastCall?.[1];
  takeIDs();
  await time.pass(30_000);
  expect(takeIDs()).toEqual(voters);
  await nodes.close();
  expect(signal?.aborted).toBe(true);
  expect(node.lines.join()).not.toContain('invalid address');
});

it('does not repeat a prefetch that hangs, but repeats the others', async () => {
  let hanging: string | undefined;
  const { nodes, time, voters, takeIDs } = await joinCluster(async ({ id }) => {
    hanging ??= id;
    if (id === hanging) await new Promise(() => {});
  });
  takeIDs();
  await time.pass(31_000);
  expect(takeIDs()).toEqual(voters.slice(1));
  await nodes.close();
});
