import process from 'node:process';
import { expect, it } from 'vitest';
import {
  INITIAL_VOTERS,
  quorate,
  raftCluster,
  replicaCluster,
} from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS } from '../../../dev/fixtures/real-world.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { silentLogger } from '../../../index.ts';
import { replicatedMap, startReplica } from '../../replica/index.ts';
import { run } from '../run.ts';
import { processTerminal } from '../terminal/terminal.ts';

const waitForOutput = (address: string, pattern: RegExp) =>
  waitFor(`${pattern}`, async () => {
    const outcome = await quorate('status', address);
    return pattern.test(outcome.out) && outcome;
  });

it('reports each health level and its exit code as servers stop one by one', async () => {
  const cluster = await replicaCluster();
  const [leader, follower, other] = await cluster.roles();
  const address = cluster.addresses[follower];
  expect(
    (await waitForOutput(address, /^HEALTHY {2}Accepting writes\. Can tolerate 1 server failure\./))
      .code,
  ).toBe(0);
  await cluster.stop(other);
  expect((await waitForOutput(address, new RegExp(`^AT RISK[^]*${other} is down`))).code).toBe(1);
  expect(await quorate('status', cluster.directories[other])).toMatchObject({
    code: 0,
    out: expect.stringContaining('No failure is recorded'),
  });
  await cluster.stop(leader);
  expect(
    (
      await waitForOutput(
        address,
        new RegExp(`^DOWN[^]*recover from ${follower},[^]*#recovering-from-quorum-loss`),
      )
    ).code,
  ).toBe(3);
  await cluster.stop(follower);
  const gone = await quorate('status', address, '--json');
  expect([gone.code, JSON.parse(gone.out).health]).toEqual([2, 'UNKNOWN']);
});

it('reports from a data directory why the server stopped and which entry to skip', async () => {
  const cluster = await raftCluster();
  const leader = await cluster.leader();
  for (const id of INITIAL_VOTERS) {
    cluster.server(id).fsm.onApply = () => {
      throw new Error('no such key');
    };
  }
  await expect(cluster.server(leader).raft.apply(Uint8Array.of(1), 0)).rejects.toThrow();
  const { out } = await waitFor('the reason', async () => {
    const outcome = await quorate('status', cluster.directories[leader]);
    return outcome.code === 1 && outcome;
  });
  expect(out).toMatch(/^This server stopped[\s\S]*key[\s\S]*applied\s+entry\s+\d+@\d+:\w{8},/);
});

it("diagnoses the queried cluster even if another cluster has taken a member's address", async () => {
  const cluster = await replicaCluster();
  const [leader, follower, other] = await cluster.roles();
  await cluster.stop(other);
  await using foreignReplica = await startReplica({
    cluster: 'search',
    id: 'x',
    peers: { x: cluster.addresses[other] },
    data: cluster.directories.d,
    machine: replicatedMap(),
    logger: silentLogger,
  });
  await foreignReplica.init(GENEROUS_MS);
  await foreignReplica.sync(GENEROUS_MS);
  const first = await waitForOutput(cluster.addresses[follower], /^AT RISK[\s\S]*cluster\s+search/);
  expect(first.out).not.toContain('reset');
  await cluster.stop(leader);
  await waitForOutput(cluster.addresses[follower], /^DOWN/);
});

it('reports a configured peer that is not a voter, and shows the active version', async () => {
  const cluster = await replicaCluster();
  const [leader, , other] = await cluster.roles();
  await cluster.stop(other);
  await cluster.server(leader).raft?.removeServer(other, 0, 0);
  const pattern = new RegExp(
    `^AT RISK[^]*state machines: \\(main\\) v1[^]*has 2 voters[^]*start ${other}`,
  );
  expect((await waitForOutput(cluster.addresses[leader], pattern)).code).toBe(1);
});

it('reports repeated snapshot failures until a snapshot succeeds', async () => {
  const cluster = await raftCluster();
  const leader = await cluster.leader();
  const { raft, fsm } = cluster.server(leader);
  await raft.apply(Uint8Array.of(1), 0);
  fsm.onPersist = () => Promise.reject(new Error('no such table'));
  for (const _ of [1, 2]) await expect(raft.snapshot()).rejects.toThrow();
  await waitForOutput(cluster.addresses[leader], /^AT RISK[\s\S]*last 2 snapshots[\s\S]*table/);
  fsm.onPersist = () => {};
  await raft.snapshot();
  await waitForOutput(cluster.addresses[leader], /^HEALTHY/);
});

it('prints one JSON line per poll with --watch until Ctrl-C', async () => {
  const before = process.listeners('SIGINT');
  const lines: string[] = [];
  const print = (line: string): void => {
    if (lines.push(line) < 2) return;
    process.listeners('SIGINT').find((one) => !before.includes(one))?.('SIGINT');
  };
  const args = ['status', '127.0.0.1:1', '--watch', '--json'];
  expect(await run(args, { ...processTerminal, print })).toBe(2);
  expect(lines.map((line) => JSON.parse(line).health)).toEqual(['UNKNOWN', 'UNKNOWN']);
});

it('reminds the operator to pass the same connection flags to suggested commands', async () => {
  expect((await quorate('status', '127.0.0.1:1', '--header', '1')).out).toMatch(/--header too/);
  expect((await quorate('status', '127.0.0.1:1')).out).not.toMatch(/--header too/);
});

it('rejects an argument that is neither an address nor a directory', async () => {
  const err = expect.stringMatching(
    /^expected .*nowhere, which does not exist\ndo: .*#a-disk-is-lost/,
  );
  expect(await quorate('status', 'nowhere')).toEqual({ code: 2, out: '', err });
});

it('does not advise removing a running voter when an empty replica has its ID', async () => {
  const cluster = await replicaCluster((id) => (id === 'd' ? { id: 'c' } : {}));
  await cluster.start('d');
  const { out } = await waitForOutput(cluster.addresses.d, /Do\s+not\s+remove\s+c|EMPTY/);
  expect(out).not.toMatch('EMPTY');
});
