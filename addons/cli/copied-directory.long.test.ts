import { cp } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { quorateWithInput } from '../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { silentLogger } from '../../index.ts';
import { replicatedMap, startReplica } from '../replica/index.ts';

const IDS = ['a', 'b'];
const quorate = (...args: string[]) => quorateWithInput([], ...args);

async function newSite() {
  const root = await temporaryDirectory(onTestFinished);
  const peers = { a: await freeAddress(), b: await freeAddress() };
  const data = (id: string) => join(root, id);
  const start = async (id: string) => {
    const map = replicatedMap<string, number>();
    const options = { cluster: 'shop', id, peers, data: data(id), logger: silentLogger };
    const replica = await startReplica({ ...options, machine: map });
    onTestFinished(() => replica.close());
    return { replica, map };
  };
  const startAll = async ({ isNew = false } = {}) => {
    const [a, b] = await Promise.all([start('a'), start('b')]);
    if (isNew) await a.replica.init(GENEROUS_MS);
    await expect
      .poll(() => a.replica.ready && b.replica.ready, { timeout: GENEROUS_MS })
      .toBe(true);
    return { a, b };
  };
  return { root, peers, data, start, startAll };
}

it('recovers and restores copies without contacting the original addresses', async () => {
  const [original, recovered, restored] = [await newSite(), await newSite(), await newSite()];
  const { a, b } = await original.startAll({ isNew: true });
  await a.replica.apply({ set: ['saved', 1] }, GENEROUS_MS);
  await a.replica.raft?.snapshot().error();
  const oldID = a.replica.raft?.clusterID() ?? '';
  await Promise.all([a.replica.close(), b.replica.close()]);
  for (const { root } of [recovered, restored]) await cp(original.root, root, { recursive: true });
  let connections = 0;
  for (const address of Object.values(original.peers)) {
    const server = createServer((socket) => {
      connections += 1;
      socket.destroy();
    });
    const { hostname, port } = new URL(`tcp://${address}`);
    server.listen(Number(port), hostname);
    onTestFinished(() => void server.close());
  }
  const reset = (data: string, ...flags: string[]) => quorate('reset', data, '--copy', ...flags);

  await expect(recovered.start('a')).rejects.toMatchObject({ code: 'ERR_MEMBERSHIP_MISMATCH' });
  const { out } = await quorate('recover', recovered.data('a'), '--copy');
  expect(out).toMatch(/^warning: .* split brain.* recover DIR --cancel/m);
  expect(out).toContain(`old cluster ID: ${oldID}`);
  expect(out).toContain('#start-replicas-from-copied-volumes');
  expect((await reset(recovered.data('b'))).err).toContain(`add --accept-data-loss ${oldID}`);
  expect((await reset(recovered.data('b'), '--accept-data-loss', oldID)).code).toBe(0);

  const archive = join(restored.root, 'backup.tar.gz');
  expect((await quorate('backup', restored.data('a'), archive)).code).toBe(0);
  for (const id of IDS) await reset(restored.data(id), '--accept-data-loss', oldID);
  expect(await quorate('restore', archive, restored.data('a'))).toMatchObject({ code: 0 });

  for (const { b: copy } of await Promise.all([recovered.startAll(), restored.startAll()])) {
    expect(copy.map.get('saved')).toBe(1);
    expect(copy.replica.raft?.clusterID()).not.toBe(oldID);
  }
  expect(connections).toBe(0);
});
