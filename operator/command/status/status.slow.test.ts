import process from 'node:process';
import { expect, it } from 'vitest';
import {
  FOUNDERS,
  plainCluster,
  quorate,
  replicaCluster,
} from '../../../dev/fixtures/operator/admin-cluster.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { run } from '../run.ts';
import { processTerminal } from '../terminal/terminal.ts';

it('follows a cluster from healthy to gone, with the exit codes', async () => {
  const cluster = await replicaCluster();
  const [leader, follower, other] = await cluster.roles();
  const address = cluster.addresses[follower];
  const printing = (pattern: RegExp) =>
    waitFor(`${pattern}`, async () => {
      const outcome = await quorate('status', address);
      return pattern.test(outcome.out) && outcome;
    });
  expect((await printing(/^HEALTHY {2}Writes work\. 1 server may fail\./)).code).toBe(0);
  await cluster.stop(other);
  expect((await printing(new RegExp(`^AT RISK[^]*${other} is down`))).code).toBe(1);
  expect(await quorate('status', cluster.directories[other])).toMatchObject({
    code: 0,
    out: expect.stringContaining('No failure is recorded'),
  });
  await cluster.stop(leader);
  expect((await printing(new RegExp(`^DOWN[^]*stop ${follower}, run`))).code).toBe(3);
  await cluster.stop(follower);
  const gone = await quorate('status', address, '--json');
  expect([gone.code, JSON.parse(gone.out).health]).toEqual([2, 'UNKNOWN']);
});

it('says why the server of a directory has stopped, and which entry to skip', async () => {
  const cluster = await plainCluster();
  const leader = await cluster.leader();
  for (const id of FOUNDERS) {
    cluster.server(id).fsm.onApply = () => {
      throw new Error('no such key');
    };
  }
  await expect(cluster.server(leader).raft.apply(Uint8Array.of(1), 0)).rejects.toThrow();
  const { out } = await waitFor('the reason', async () => {
    const outcome = await quorate('status', cluster.directories[leader]);
    return outcome.code === 1 && outcome;
  });
  expect(out).toMatch(/^This server stopped[\s\S]*key[\s\S]*`skipEntries: \['\d+@\d+:\w{8}'\]`/);
});

it('watches until Ctrl-C, with one line of JSON each time', async () => {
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

it('refuses what is neither an address nor a directory', async () => {
  const err = 'expected host:port or a data directory, got nowhere';
  expect(await quorate('status', 'nowhere')).toEqual({ code: 2, out: '', err });
});
