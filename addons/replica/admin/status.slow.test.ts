import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { TestCA } from '../../../dev/fixtures/certificates.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import { freeAddress } from '../../../dev/processes/cluster/ports.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { silentLogger } from '../../../index.ts';
import { STATUS } from '../../admin/requests/status.ts';
import { Connection } from '../../cli/connection.ts';
import { replicatedMap, startReplica } from '../index.ts';

const DAY_MS = 86_400_000;

async function options() {
  const data = await temporaryDirectory(onTestFinished);
  return {
    cluster: 'test',
    id: 'a',
    data,
    logger: silentLogger,
    peers: { a: await freeAddress() },
  };
}

it('reports peers and free disk space before the Raft node has started', async () => {
  const own = await options();
  const peers = { ...own.peers, b: await freeAddress(), c: await freeAddress() };
  await using replica = await startReplica({ ...own, peers, machine: replicatedMap() });
  const to = { id: replica.id, address: peers.a };
  const status = await Connection.use({}, (connection) => connection.call(to, STATUS, null));
  expect(status.role).toBe('Waiting');
  expect(status.members.map(({ id, address }) => [id, address])).toEqual(Object.entries(peers));
  expect(status.diskFreeBytes).toBeGreaterThan(0);
  expect(status.leaderlessMs).toBeGreaterThan(0);
});

it('reports certificate expiry and updates it after setTLS()', async () => {
  const ca = await TestCA.create('ca');
  const tls = await ca.member({ validDays: 30 });
  await using replica = await startReplica({ ...(await options()), tls, machine: replicatedMap() });
  await replica.init();
  const raft = await waitFor('a node', async () => replica.raft ?? false);
  const daysLeft = () =>
    Math.round(((raft.status().certificateExpiryMs ?? 0) - Date.now()) / DAY_MS);
  expect(daysLeft()).toBe(30);
  replica.setTLS(await ca.member({ validDays: 60 }));
  expect(daysLeft()).toBe(60);
});

it.each(['waiting', 'running'])('sends the warning time of a %s replica', async (state) => {
  const tls = await (await TestCA.create('ca')).member({ validDays: 1, ageDays: 0 });
  const own = await options();
  await using replica = await startReplica({ ...own, tls, machine: replicatedMap() });
  if (state === 'running') await replica.init();
  const to = { id: replica.id, address: own.peers.a };
  const folder = await temporaryDirectory(onTestFinished);
  for (const [part, pem] of Object.entries(tls)) await writeFile(join(folder, part), String(pem));
  const flags = {
    tlsCa: join(folder, 'ca'),
    tlsCert: join(folder, 'cert'),
    tlsKey: join(folder, 'key'),
  };
  const status = await Connection.use(flags, (connection) => connection.call(to, STATUS, null));
  expect((Number(status.certificateWarningMs) - Date.now()) / DAY_MS).toBeCloseTo(0.9, 1);
});

it('advances fsmIndex only after the state machine finishes applying the entry', async () => {
  const gate = new Gate();
  const machine = { apply: (_: number) => gate.pass(), snapshot: () => [], restore: () => {} };
  await using replica = await startReplica({ ...(await options()), machine });
  await replica.init();
  const applying = replica.apply(1);
  await waitFor('the command', async () => gate.waiting === 1);
  const { commitIndex, fsmIndex } = replica.status();
  gate.open();
  await applying;
  expect(fsmIndex).toBeLessThan(commitIndex);
  expect(replica.status().fsmIndex).toBeGreaterThan(fsmIndex);
});
