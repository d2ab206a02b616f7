import { expect, it } from 'vitest';
import { quorate, raftCluster, replicaCluster } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { nameOfEntry } from '../../../raft/apply-failure.ts';

it('shows the same entries from a running Raft node and from its data directory', async () => {
  const cluster = await raftCluster();
  const id = await cluster.leader();
  const { raft, store } = cluster.server(id);
  const address = cluster.addresses[id];
  const directory = cluster.directories[id];
  await Promise.all(Array.from({ length: 250 }, (_, n) => raft.apply(utf8(`number ${n}`))));
  await raft.apply(msgpackCodec.encode({ add: [1, 'two\u009b'] }));
  await raft.apply(utf8(`\u001b[2J${'x'.repeat(600_000)}`));
  await raft.access.untilSynced(raft.lastIndex());
  const name = nameOfEntry(await store.getLog(raft.lastIndex()));

  const all = await quorate('log', address, '--from', '1');
  const lines = all.out.split('\n');
  expect(lines).toHaveLength(raft.lastIndex() + 1);
  expect(lines[1]).toContain(`members  a at ${cluster.addresses.a}, b at`);
  expect(lines.at(-2)).toContain('command  {add: [1, "two"]}');
  expect(lines.at(-1)).toMatch(/command {2}600 kB: "\\x1b\[2Jx{100,120}\.\.\.$/);
  expect((await quorate('log', address, '--last', '2')).out.split('\n')).toHaveLength(3);
  expect((await quorate('locks', address)).err).toContain('is a newRaft() node');

  const byPort = await quorate('log', address, '--json');
  await cluster.stop(id);
  expect(await quorate('log', directory, '--json')).toEqual(byPort);
  const found = await quorate('log', directory, '--entry', `entry=${name}`);
  expect([found.code, found.out.split('\n').length]).toEqual([0, 2]);
  const other = await quorate('log', directory, '--entry', name.replace(/:.*/, ':00000000'));
  expect([other.code, other.err]).toEqual([1, expect.stringContaining(`it has ${name}`)]);
});

it("shows a replica's commands and locks", async () => {
  const cluster = await replicaCluster();
  const { a: address } = cluster.addresses;
  expect((await quorate('locks', address)).out).toBe('No locks are held or requested.');
  await cluster.server('a').replica.apply({ set: ['key', 1] });
  const lock = await cluster.server('a').replica.lock('invoices\u0007');
  const waiting = cluster.server('b').replica.lock('invoices\u0007');
  await waitFor('the second request', async () => {
    return JSON.parse((await quorate('locks', address, '--json')).out).count === 2;
  });
  const { out } = await quorate('locks', address);
  expect(out.split('\n').map((line) => line.split(/ +/))).toEqual([
    ['lock', 'server', 'state', 'mode', 'token'],
    ['invoices', 'a', 'held', 'exclusive', `${lock.token}`],
    ['invoices', 'b', 'waiting', 'exclusive', '-'],
  ]);
  const { raft } = cluster.server('a');
  await raft?.access.untilSynced(raft.lastIndex());
  for (const source of [address, cluster.directories.a]) {
    expect((await quorate('log', source)).out).toContain('command  from a: {set: ["key", 1]}');
  }
  await lock.release();
  await (await waiting).release();
});
