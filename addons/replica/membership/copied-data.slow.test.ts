import { describe, expect, it } from 'vitest';
import { copyDisk } from '../../../dev/sim/replica/platform/drill.ts';
import { Register } from '../../../dev/sim/replica/register.ts';
import {
  type SimulatedReplica,
  SimulatedReplicas,
} from '../../../dev/sim/replica/simulated-replicas.ts';
import type { Config } from '../../../raft/config.ts';
import { RECOVERY, writeRecord } from '../../../raft/ports/stable.ts';

type Member = SimulatedReplica<Register>;

const MISMATCH = { code: 'ERR_MEMBERSHIP_MISMATCH' };
const SLOW_CATCH_UP = { maxAppendEntries: 1, snapshotThreshold: 10_000 };
const peersAt = (site: string, ids: string) =>
  new Map([...ids].map((id) => [id, `sim:${site}-${id}`]));

async function startCluster(ids: string, config: Partial<Config> = {}) {
  const all = new SimulatedReplicas({
    seed: 1,
    ids: [...ids],
    machine: () => new Register(),
    config,
  });
  all.start();
  await all.allReady();
  const write = (one: Member) => all.call(one, (node) => node.apply('', 'written', 10_000));
  await write(all.get('a'));
  await all.run(500);
  const restart = async (one: Member, peers = one.peers) => {
    all.crash(one);
    one.peers = peers;
    all.start([one]);
    await all.until(`${one.id} to start or fail`, () => one.isReady || one.failure !== null);
  };
  /** Moves a replica, whose `peers` then has everyone's current address. */
  const move = (one: Member) => {
    const current = all.replicas.map(({ id, address }) => [id, address] as const);
    return restart(one, new Map([...current, [one.id, `sim:new-${one.id}`]]));
  };
  /** Starts a copy of a replica's disk, and records every address that the copy dials. */
  const startCopy = (original: Member, ids = [...original.peers.keys()].join('')) => {
    const copy = all.add(original.id, original.join);
    copyDisk(original.host, copy.host);
    copy.isVoter = original.isVoter;
    copy.peers = peersAt('copy', ids);
    const dialed = new Set<string>();
    const resolve = all.network.destinationOf.bind(all.network);
    all.network.destinationOf = (from, to) => {
      if (from === copy.address) dialed.add(to);
      return resolve(from, to);
    };
    all.start([copy]);
    return { copy, dialed };
  };
  return { all, write, restart, move, startCopy };
}

/** Starts d, and kills it when it has only the first configurations of a long log. */
async function interruptCatchUp() {
  const fixture = await startCluster('abc', SLOW_CATCH_UP);
  const { all, write, move } = fixture;
  for (let count = 0; count < 30; count += 1) await write(all.get('a'));
  for (const one of all.replicas) await move(one);
  const d = all.add('d', null, 'sim:new-d');
  d.peers = peersAt('new', 'abcd');
  all.start([d]);
  await all.until('the first entries', () => d.disk.durable.lastIndex > 0);
  all.crash(d);
  expect(d.disk.visible.lastIndex).toBeLessThan(30);
  return { ...fixture, d };
}

/** Adds d, whose options name no member. */
async function inviteD(isVoter: boolean) {
  const fixture = await startCluster('abc', SLOW_CATCH_UP);
  const { all } = fixture;
  const d = Object.assign(all.add('d', []), { isVoter });
  const invite = () => all.call(all.get('a'), async () => all.get('a').replica?.join(d.address));
  all.start([d]);
  await all.run(500);
  await invite();
  await all.allReady();
  return { ...fixture, d, invite };
}

describe('a copy of a disk', () => {
  it.each([true, false])(
    'dials nobody if its join option is empty (voter: %s)',
    async (isVoter) => {
      const { all, d, startCopy } = await inviteD(isVoter);
      all.crash(d);
      const { copy, dialed } = startCopy(d);
      await all.run(5000);
      expect([[...dialed], copy.isReady]).toEqual([[], false]);
      expect(copy.failure).toEqual(isVoter ? expect.objectContaining(MISMATCH) : null);
    },
  );

  it.each(['log', 'snapshot'])('is refused if its configuration is in the %s', async (place) => {
    const { all, restart, startCopy } = await startCluster('abc', { trailingLogs: 0 });
    const c = all.get('c');
    if (place === 'snapshot') await all.call(c, async ({ raft }) => raft?.snapshot().error());
    expect(c.disk.visible.snapshotIndex > 0).toBe(place === 'snapshot');
    all.crash(c);
    const { copy, dialed } = startCopy(c);
    await all.run(5000);
    expect(copy.failure).toMatchObject(MISMATCH);
    expect(copy.failure?.message).toMatch(/at sim:a, .*recover DIR --copy.* restore a backup/);
    expect([...dialed]).toEqual([]);
    expect(copy.disk.visible.lastIndex).toBe(c.disk.visible.lastIndex);
    await restart(c);
    expect(c.isReady).toBe(true);
  });

  it('is refused if its peers list only itself', async () => {
    const { all, startCopy } = await startCluster('abc');
    all.crash(all.get('c'));
    const { copy, dialed } = startCopy(all.get('c'), 'c');
    await all.run(5000);
    expect(copy.failure).toMatchObject(MISMATCH);
    expect([...dialed]).toEqual([]);
  });

  it('forms its own cluster if a recovery was pending', async () => {
    const { all, startCopy } = await startCluster('abc');
    const c = all.get('c');
    all.crash(c);
    c.host.start(async (node, process) => {
      const request = { clusterID: 'recovered', hasBegun: false };
      await writeRecord(await node.openStore(process), RECOVERY, request);
      return new Promise(() => {});
    });
    await all.run(1000);
    all.crash(c);
    const { copy, dialed } = startCopy(c);
    await all.until('the copy to be ready', () => copy.isReady);
    expect(copy.node?.clusterID).toBe('recovered');
    expect(copy.machine?.commands).toEqual(['written']);
    expect([...dialed].filter((address) => !address.includes('copy'))).toEqual([]);
  });

  it.each([
    ['abcd', ['sim:copy-a', 'sim:copy-b', 'sim:copy-c']],
    ['d', []],
  ])('dials only its peers, %s, if the original was still catching up', async (ids, expected) => {
    const { all, d, startCopy } = await interruptCatchUp();
    const { dialed } = startCopy(d, ids);
    await all.run(5000);
    expect([...dialed].sort()).toEqual(expected);
  });
});

describe('a member', () => {
  it.each(['a', 'ab', 'abc'])('moves one at a time until all of %s have moved', async (ids) => {
    const { all, write, move, restart } = await startCluster(ids);
    for (const one of all.replicas) {
      await move(one);
      await write(one);
    }
    // Their lists still have the old addresses of the replicas that moved later.
    for (const one of all.replicas) await restart(one);
    await all.allReady();
  });

  it('returns and then moves after it was down while the others moved', async () => {
    const { all, move, restart } = await startCluster('abc');
    const c = all.get('c');
    all.crash(c);
    await move(all.get('a'));
    await move(all.get('b'));
    // Without a shared address, its disk and options are exactly those of a copy.
    await move(c);
    expect(c.failure).toMatchObject(MISMATCH);
    await restart(c, new Map([...c.peers, ['c', 'sim:c']]));
    expect(c.isReady).toBe(true);
    await move(c);
    await all.allReady();
  });

  it('resumes its first catch-up, although its configuration predates every address', async () => {
    const { all, d } = await interruptCatchUp();
    all.start([d]);
    await all.allReady();
  });

  it('restarts in place with peers that list only itself', async () => {
    const { all, restart } = await startCluster('abc');
    const c = all.get('c');
    await restart(c, new Map([['c', c.address]]));
    expect(c.isReady).toBe(true);
  });

  it('restarts in place as a voter with an empty join option', async () => {
    const { d, restart } = await inviteD(true);
    await restart(d);
    expect(d.isReady).toBe(true);
  });

  it('resumes its first catch-up with an empty join option after the leader has given up', async () => {
    const { all, write } = await startCluster('abc', SLOW_CATCH_UP);
    for (let count = 0; count < 30; count += 1) await write(all.get('a'));
    const d = all.add('d', []);
    all.start([d]);
    await all.run(500);
    const { replica } = all.get('a');
    await all.call(all.get('a'), async () => void replica?.join(d.address).catch(() => {}));
    await all.until('the first entries', () => d.disk.durable.lastIndex > 8);
    all.crash(d);
    await all.run(90_000);
    all.start([d]);
    await all.allReady();
  });

  it('moves after the only server in its join option has stopped', async () => {
    const { all, restart } = await startCluster('abc');
    const d = all.add('d', ['sim:a']);
    await restart(d);
    all.crash(all.get('a'));
    await restart(d, new Map([['d', 'sim:new-d']]));
    expect(d.isReady).toBe(true);
  });

  it('moves as a non-voter with an empty join option once it is invited', async () => {
    const { all, d, invite, write } = await inviteD(false);
    all.crash(d);
    d.peers = new Map([['d', 'sim:new-d']]);
    all.start([d]);
    await all.run(500);
    await invite();
    await all.allReady();
    await write(d);
  });

  it('moves with the join option', async () => {
    const { all, restart } = await startCluster('abc');
    const d = all.add('d', ['sim:a']);
    await restart(d);
    await restart(d, peersAt('new', 'd'));
    expect(d.isReady).toBe(true);
  });
});
