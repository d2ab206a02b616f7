import { expect, it, vi } from 'vitest';
import { type RunningServer, ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { IDENTITY, type StableStore, writeRecord } from '../../../raft/ports/stable.ts';

const addressOf = ({ raft }: RunningServer, id: string) =>
  raft.status().members.find((member) => member.id === id)?.address;

it('recognizes a copy of the leader, even if the leader cannot dial itself', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  const copy = await sim.copy(a, 'copy');
  await sim.call(a, () => a.apply('newer'));
  sim.world.network.redirect(a.address, a.address, 'sim:nowhere');
  const error = await sim.call(copy, () =>
    copy.cluster.join([b.address], { timeout: 9000 }).error(),
  );
  expect([error?.code, addressOf(b, 'a')]).toEqual(['ERR_ID_IN_USE', a.address]);
});

it("looks for a copy's original where an address provider says it is", async () => {
  const sim = new ScriptedCluster();
  const { a, c } = await sim.three();
  const copy = await sim.copy(c, 'copy');
  const original = await sim.restart(c, 'sim:provided');
  const { trans } = a.raft.access.dependencies;
  const encode = trans.encodePeer.bind(trans);
  vi.spyOn(trans, 'encodePeer').mockImplementation((id, address) =>
    encode(id, id === 'c' ? original.address : address),
  );
  const error = await sim.call(copy, () =>
    copy.cluster.join([a.address], { timeout: 9000 }).error(),
  );
  expect([error?.code, addressOf(a, 'c')]).toEqual(['ERR_ID_IN_USE', c.address]);
});

it('does not take a member for gone because a shutdown cut its check short', async () => {
  const sim = new ScriptedCluster();
  const { a, c } = await sim.three({ respond: () => new Promise(() => {}) });
  const copy = await sim.copy(c, 'copy');
  c.process.pause();
  await sim.begin(copy, () => copy.cluster.join([a.address]));
  await sim.run(500);
  // A command that is not finished delays the handover.
  await sim.begin(a, () => a.apply('slow'));
  await sim.begin(a, () => a.raft.shutdown());
  await sim.run(400);
  expect([a.members, addressOf(a, 'c')]).toEqual([['a', 'b', 'c'], c.address]);
});

it("does not move a member to an address that another cluster's namesake has taken since", async () => {
  const sim = new ScriptedCluster();
  const { a, c } = await sim.three();
  const namesake = await sim.found('other', { id: 'c' });
  // The leader waits two seconds for the silent address.
  sim.cut([a], [c]);
  const moved = await sim.restart(c, 'sim:new');
  await sim.begin(moved, () => moved.cluster.join([a.address]).error());
  await sim.run(500);
  await sim.restart(moved, c.address);
  await sim.restart(namesake, 'sim:new');
  await sim.run(5000);
  expect(addressOf(a, 'c')).toBe(c.address);
});

it('confirms a non-voter that was added while it was down only if its data passes', async () => {
  const sim = new ScriptedCluster();
  const a = await sim.found('a');
  // It has no cluster ID, because it never had a leader.
  const old = await sim.start('old');
  const servers = ['old', 'absent'].map((id) => ({ id, address: `sim:${id}` }));
  await sim.call(old, () => old.raft.bootstrapCluster({ servers }));
  old.host.crash('kill');
  await sim.call(a, () => a.raft.addNonvoter('old', old.address));
  const join = (server: RunningServer) =>
    sim.call(server, () => server.cluster.join([a.address], { nonvoter: true, timeout: 9000 }));
  await expect(join(await sim.restart(old))).rejects.toThrow('has not accepted the data of old');
  old.host.wipe('kill');
  await join(await sim.restart(old));
});

it('confirms an emptied voter only while the intact voters are a majority', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c, seeds } = await sim.three();
  await sim.call(a, () => a.apply('kept'));
  b.host.crash('kill');
  c.host.wipe('kill');
  const emptied = await sim.restart(c);
  const join = () => sim.call(emptied, () => emptied.cluster.join(seeds, { timeout: 9000 }));
  await expect(join()).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  await sim.restart(b);
  await join();
  await sim.call(emptied, () => emptied.cluster.readIndex());
  expect([emptied.members, emptied.fsm.applied]).toEqual([['a', 'b', 'c'], ['kept']]);
});

it('confirms an emptied voter soon after a short catch-up', async () => {
  const sim = new ScriptedCluster();
  const { c, seeds } = await sim.three();
  c.host.wipe('kill');
  const emptied = await sim.restart(c);
  await sim.call(emptied, () => emptied.cluster.join(seeds, { timeout: 240 }));
  expect(emptied.members).toEqual(['a', 'b', 'c']);
});

it.each([false, true])(
  'lets a rollout that waits for join replace every disk (nonvoter: %s)',
  async (nonvoter) => {
    const sim = new ScriptedCluster();
    const { a, b, c, seeds } = await sim.three({ config: { maxAppendEntries: 1 } });
    await sim.call(a, () => Promise.all(Array.from({ length: 200 }, () => a.apply('x'))));
    for (const old of [c, b, a]) {
      old.host.wipe('kill');
      const emptied = await sim.restart(old);
      await sim.call(emptied, () => emptied.cluster.join(seeds, { nonvoter }));
      expect(emptied.raft.lastIndex()).toBeGreaterThan(200);
      expect(sim.hosts.nodes.flatMap(({ raft }) => raft?.status().emptiedVoters)).toEqual([]);
    }
  },
);

/** Starts a join that never gets past storing its first `count` entries. */
async function interruptedJoin(count: number, hasID: boolean) {
  const sim = new ScriptedCluster();
  const config = { snapshotThreshold: 1000 };
  const a = await sim.found('a', { config });
  const b = await sim.start('b', { config });
  const { logs } = b.raft.access.dependencies;
  const stable = logs as typeof logs & StableStore;
  const storeLogs = logs.storeLogs.bind(logs);
  let isStored = false;
  vi.spyOn(logs, 'storeLogs').mockImplementation(async (entries) => {
    if (count > 0) await storeLogs(entries.slice(0, count));
    // Earlier builds stored the ID after the entries.
    if (!hasID) await writeRecord(stable, IDENTITY, { clusterID: '', serverID: 'b' });
    isStored = true;
    await new Promise(() => {});
  });
  await sim.begin(b, () => b.cluster.join([a.address]).error());
  await sim.until(() => isStored);
  return { sim, a, b };
}

it.each([
  [0, true],
  [1, true],
  [2, true],
  [1, false],
  [2, false],
])('moves a joiner that stopped after %i entries (with the ID: %s)', async (count, hasID) => {
  const { sim, a, b } = await interruptedJoin(count, hasID);
  const moved = await sim.restart(b, 'sim:new');
  const clusterID = hasID ? a.raft.clusterID() : '';
  expect([moved.raft.lastIndex(), moved.raft.clusterID()]).toEqual([count, clusterID]);
  await sim.call(moved, () => moved.cluster.join([a.address], { timeout: 20_000 }));
  expect([a.members, addressOf(a, 'b')]).toEqual([['a', 'b'], 'sim:new']);
});

it('names its stored cluster when an interrupted joiner asks the seeds of another', async () => {
  const { sim, a, b } = await interruptedJoin(0, true);
  const z = await sim.found('z');
  const again = await sim.restart(b, 'sim:new');
  const error = await sim.call(again, () =>
    again.cluster.join([z.address], { timeout: 2000 }).error(),
  );
  expect(error?.message).toContain(
    `another cluster than this server's data (${a.raft.clusterID()})`,
  );
});
