import { expect, it, onTestFinished, vi } from 'vitest';
import {
  AdminCluster,
  INITIAL_VOTERS,
  type Name,
  quorate,
  raftCluster,
  replicaCluster,
} from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS } from '../../../dev/fixtures/real-world.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import { isLong } from '../../../dev/fixtures/tier.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { Configuration, defaultConfig, newRaft, silentLogger } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { newTCPTransport } from '../../../transport/index.ts';
import { typed, typedFSM } from '../../../typed.ts';
import { serveAdmin } from '../../admin/index.ts';
import { replicatedMap } from '../../replica/index.ts';

/** Creates a state machine that stores the local result of `compute` for each command. */
function machineOf(compute: (command: string) => unknown) {
  const values = new Map<string, unknown>();
  return {
    values,
    apply: (command: string) => void values.set(command, compute(command)),
    snapshot: () => values,
    async restore(items: AsyncIterable<[string, unknown]>) {
      values.clear();
      for await (const [key, value] of items) values.set(key, value);
    },
  };
}

/** @param isWrapped hides the typed FSM from the node, behind the methods of a plain `FSM` */
async function typedCluster(
  compute = (command: string, _id: string): unknown =>
    command === 'now' ? Date.now() : command.length,
  isWrapped = false,
) {
  const cluster = await AdminCluster.of(async (localID, { addresses }) => {
    const machine = machineOf((command) => compute(command, localID));
    const fsm = typedFSM({ ...machine, sharedObjects: 'keep' });
    const wrapper = {
      apply: fsm.apply.bind(fsm),
      snapshot: fsm.snapshot.bind(fsm),
      restore: fsm.restore.bind(fsm),
    };
    const store = newInmemStore();
    const snapshots = newInmemSnapshotStore();
    const transport = await newTCPTransport(addresses[localID], null, 3, GENEROUS_MS);
    const config = { ...defaultConfig(), localID, logger: silentLogger };
    const raft = await newRaft(
      config,
      isWrapped ? wrapper : fsm,
      store,
      store,
      snapshots,
      transport,
    );
    serveAdmin(raft);
    const stop = async () => await raft.shutdown({ transferLeadership: false });
    return { raft, values: machine.values, node: typed(raft, fsm), stop };
  });
  const servers = INITIAL_VOTERS.map((id) => ({ id, address: cluster.addresses[id] }));
  await cluster.server('a').raft.bootstrapCluster(new Configuration(servers));
  return cluster;
}

it('reports no false divergence between replicas during writes, restarts and snapshots', async () => {
  const cluster = await replicaCluster((id) => {
    const one = replicatedMap();
    const two = machineOf((command) => command);
    return { machines: id === 'a' ? { one, two } : { two, one } } as object;
  });
  const [leader, follower] = await cluster.roles();
  const { replica, raft } = cluster.server(leader);
  const machines: Record<string, { apply(command: unknown): Promise<unknown> }> = replica.machines;
  const compare = () => quorate('compare', cluster.addresses[leader]);
  const lock = await replica.lock('held');
  onTestFinished(() => lock.release());
  let isWriting = true;
  const writing = (async () => {
    for (let n = 0; isWriting; n += 1) {
      await Promise.all([
        replica.apply({ set: [`key ${n % 50}`, { n }], ttl: 100 }),
        machines['one']?.apply({ set: [n % 7, n] }),
        machines['two']?.apply(`${n % 9}`),
      ]);
    }
  })();
  let complete = 0;
  for (let run = 0; complete < (isLong ? 100 : 4); run += 1) {
    const disturb = async () => {
      await (run % 2 === 0 ? raft : cluster.server(follower).raft)?.snapshot().error();
      if (run % 4 !== 1) return;
      await cluster.stop(follower);
      await cluster.start(follower);
    };
    const [{ out, err }] = await Promise.all([compare(), disturb()]);
    // The follower may be stopped in the middle of its snapshot.
    expect(out).not.toMatch(/DIFFERENT|warning|snapshot failed(?!: raft is already shutdown)/i);
    expect(run - complete, out + err).toBeLessThan(10 + complete);
    if (out.startsWith('SAME  a, b, c have')) complete += 1;
  }
  isWriting = false;
  await writing;
});

it('reports the diverged map key, with advice that repairs the replica', async () => {
  let skipEntries: string[] = [];
  const timeouts = { heartbeatTimeout: 500, electionTimeout: 500, leaderLeaseTimeout: 500 };
  const cluster = await replicaCluster(() => ({ config: { ...timeouts, skipEntries } }));
  const [leader, diverged] = await cluster.roles();
  const address = cluster.addresses[leader];
  const { replica, raft } = cluster.server(leader);
  for (const key of ['same', 'lost']) await replica.apply({ set: [key, 'é\u001b'] });
  // The followers can commit an entry before it reaches the leader's store, which `log` reads.
  await raft?.access.untilSynced(raft.lastIndex());
  const { entries } = JSON.parse((await quorate('log', address, '--json')).out);
  skipEntries = [entries.find(({ content }: { content: string }) => /lost/.test(content)).name];
  await cluster.stop(diverged);
  await cluster.start(diverged);
  const { code, out } = await quorate('compare', address);
  const majority = INITIAL_VOTERS.filter((id) => id !== diverged).join(', ');
  expect(out).toContain(`DIFFERENT  ${diverged} differs from the majority (${majority}).`);
  expect(out).toMatch(new RegExp(`^${majority} +key "lost" = "é\\\\u001b"`, 'm'));
  expect(out).not.toContain('"same"');
  expect(out).toContain(`to replace the data of ${diverged}, follow`);
  expect(code).toBe(1);
  skipEntries = [];
  await cluster.stop(diverged);
  expect(await quorate('compare', address)).toMatchObject({
    code: 2,
    out: expect.stringMatching(/^INCOMPLETE/),
  });
  expect(await quorate('reset', cluster.directories[diverged])).toMatchObject({ code: 0 });
  const repaired = await cluster.start(diverged);
  await waitFor('the replica', async () => repaired.replica.ready);
  expect(await quorate('compare', address)).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^SAME/),
  });
});

it('distinguishes reordering, a diverged leader, a three-way split and clock-dependent state', async () => {
  const cluster = await typedCluster();
  const [leader, follower, other] = await cluster.roles();
  const valuesOf = (id: Name) => cluster.server(id).values;
  const compare = () => quorate('compare', cluster.addresses[follower]);
  for (const key of ['x', 'y']) await cluster.server(leader).node.apply(key);
  valuesOf(leader).delete('x');
  valuesOf(leader).set('x', 1);
  const reordered = await compare();
  expect(reordered.out).toMatch(/^SAME.*\nwarning: the main state machine .* different order/);
  expect(reordered.code).toBe(0);

  valuesOf(leader).set('x', 2);
  const { code, out } = await compare();
  expect(out).toContain(`${leader} (the leader) differs from the majority (${follower}, ${other})`);
  expect(out).toMatch(new RegExp(`${follower}, ${other} +\\["x", 1]\n${leader} +\\["x", 2]`));
  expect(out).toContain(`backup ${cluster.addresses[follower]} majority.snap`);
  expect(code).toBe(1);

  valuesOf(other).set('x', 3);
  const three = await compare();
  expect(three.out).toContain('All servers differ (a, b, c): there is no majority.');
  expect(three.code).toBe(1);

  // The servers apply an entry within a millisecond or two, so their clocks may agree.
  await waitFor('the clock to be found', async () => {
    await cluster.server(leader).node.apply('now');
    return /\["now", \d+]/.test((await compare()).out);
  });
});

it('exits with 2 when raw snapshot bytes differ, and with 3 without a leader', async () => {
  const cluster = await raftCluster();
  const [leader, follower, other] = await cluster.roles();
  const compare = () => quorate('compare', cluster.addresses[follower]);
  await cluster.server(leader).raft.apply(utf8('one'));
  expect(await compare()).toMatchObject({ code: 0, out: expect.stringMatching(/^SAME/) });
  cluster.server(other).fsm.applied.push('two');
  const { code, out } = await compare();
  expect([code, out]).toEqual([2, expect.stringMatching(`^WARNING .* vs ${other}\\.`)]);
  await cluster.stop(leader, other);
  expect((await compare()).code).toBe(3);
});

it('pauses each server once, although another one is writing a snapshot', async () => {
  const cluster = await raftCluster();
  const [leader, follower] = await cluster.roles();
  const busy = cluster.server(follower);
  await cluster.server(leader).raft.apply(utf8('one'));
  await waitFor('the command', async () => busy.fsm.applied.length === 1);
  const gate = new Gate();
  onTestFinished(() => gate.open());
  busy.fsm.onPersist = gate.pass;
  const written = busy.raft.snapshot();
  await waitFor('the snapshot', async () => gate.waiting === 1);
  const snapshot = vi.spyOn(cluster.server(leader).fsm, 'snapshot');

  const polled = vi.spyOn(busy.raft.access, 'isSnapshotOpen');
  const compared = quorate('compare', cluster.addresses[leader]);
  await waitFor('a second poll', async () => polled.mock.calls.length >= 2);
  await cluster.server(leader).raft.leadershipTransfer();
  await cluster.leader();
  gate.open();
  await written;
  expect((await compared).out).toMatch(/^SAME/);
  expect(snapshot).toHaveBeenCalledOnce();
});

it.each([
  [false, 'DIFFERENT'],
  [true, 'WARNING'],
])('ignores which objects a cycle shares; behind a wrapper: %s', async (isWrapped, word) => {
  const cluster = await typedCluster((command, id) => {
    const rates = Array.from({ length: 200 }, (_, zone) => zone);
    const own = id === 'a' ? rates : rates.with(0, command === 'differ' ? 1 : 0);
    const children: object[] = [];
    const root = { children };
    children.push({ parent: root, rates }, { parent: root, rates: own });
    return root;
  }, isWrapped);
  const [leader] = await cluster.roles();
  const compareAfter = async (command: string) => {
    await cluster.server(leader).node.apply(command);
    return (await quorate('compare', cluster.addresses[leader])).out;
  };
  expect(await compareAfter('same')).toMatch(/^SAME/);
  expect(await compareAfter('differ')).toContain(word);
});

it.each([false, true])(
  'finds no difference in shared dates and frozen constants (wrapped: %s)',
  async (isWrapped) => {
    const [date, frozen] = [new Date(5), Object.freeze(['read'])];
    const shared = (id: string) =>
      id === 'a' ? [date, frozen, frozen] : [new Date(5), ['read'], ['read']];
    const cluster = await typedCluster(
      (key, id) => (key === 'x' ? shared(id) : shared(id)[0]),
      isWrapped,
    );
    const [leader] = await cluster.roles();
    for (const key of ['x', 'y']) await cluster.server(leader).node.apply(key);
    const compared = await quorate('compare', cluster.addresses[leader]);
    expect(compared).toMatchObject({ code: 0, out: expect.stringMatching(/^SAME/) });
  },
);
