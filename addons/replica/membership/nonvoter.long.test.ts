import { describe, expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { hasVote } from '../../../raft/configuration.ts';

const IDS = ['a', 'b', 'c'];

/** Starts three voters and one non-voter. */
async function startCluster() {
  const replicas = new SimulatedReplicas({ seed: 1, ids: IDS, machine: () => new Register() });
  const page = replicas.add('page', [replicas.addressOf('a'), replicas.addressOf('b')]);
  page.isVoter = false;
  replicas.start();
  await replicas.allReady();
  return { replicas, page };
}

type Cluster = Awaited<ReturnType<typeof startCluster>>;

const votes = ({ page }: Pick<Cluster, 'page'>) => {
  const configuration = page.node?.raft?.getConfiguration().configuration();
  return configuration !== undefined && hasVote(configuration, page.id);
};

describe('a non-voting replica', () => {
  it('serves reads and writes, and recovers its state after a restart or disk loss', async () => {
    const { replicas, page } = await startCluster();
    for (const fault of ['none', 'restart', 'wipe']) {
      if (fault === 'restart') replicas.crash(page);
      if (fault === 'wipe') replicas.wipe(page);
      replicas.start();
      await replicas.allReady();
      expect(votes({ page })).toBe(false);
      await replicas.call(page, (node) => node.apply('', fault, 10_000));
      await replicas.call(page, (node) => node.sync(10_000));
      expect(page.machine?.commands.at(-1)).toBe(fault);
    }
    expect(page.machine?.commands).toHaveLength(3);
  });

  it('does not count toward quorum', async () => {
    const { replicas, page } = await startCluster();
    for (const id of ['a', 'b']) replicas.crash(replicas.get(id));
    await replicas.run(3000);
    const writing = replicas.call(page, (node) => node.apply('', 'two of four', 1000));
    await expect(writing).rejects.toMatchObject({ code: 'ERR_OUTCOME_UNKNOWN' });
    replicas.start([replicas.get('a')]);
    await replicas.call(page, (node) => node.apply('', 'two of three', 10_000));
  });

  it('is promoted or demoted when restarted with a different voter option', async () => {
    const { replicas, page } = await startCluster();
    for (const isVoter of [true, false]) {
      replicas.crash(page);
      page.isVoter = isVoter;
      replicas.start();
      await replicas.allReady();
      expect(votes({ page })).toBe(isVoter);
      await replicas.call(page, (node) => node.apply('', isVoter, 10_000));
    }
  });

  it('is removed after a long partition and rejoins automatically', async () => {
    const { replicas, page } = await startCluster();
    const members = () => replicas.get('a').node?.raft?.getConfiguration().configuration().servers;
    await replicas.call(page, (node) => node.apply('', 'before', 10_000));
    replicas.isolate(page);
    await replicas.until('its removal', () => members()?.length === 3, 90_000);
    replicas.network.heal();
    await replicas.until('its return', () => members()?.length === 4);
    expect(page.failure).toBeNull();
    await replicas.call(page, (node) => node.sync(10_000));
    await replicas.call(page, (node) => node.apply('', 'after', 10_000));
    expect(page.machine?.commands).toEqual(['before', 'after']);
  });

  it('rejoins only its own cluster, even with an empty join list', async () => {
    const replicas = new SimulatedReplicas({ seed: 1, ids: IDS, machine: () => new Register() });
    const page = replicas.add('page', []);
    const alone = replicas.add('alone', null);
    page.isVoter = false;
    replicas.start();
    await replicas.init(alone);
    await replicas.until('a cluster', () => replicas.get('a').isReady && alone.isReady);
    const invite = (by: string) =>
      replicas.call(replicas.get(by), (node) => node.membership.join(page.address, 10_000));
    await invite('a');
    await replicas.allReady();
    const members = () => replicas.get('a').node?.raft?.getConfiguration().configuration().servers;
    for (const isRestarted of [false, true]) {
      await expect(invite('alone')).rejects.toThrow('sim:page: page has data from another cluster');
      replicas.isolate(page);
      await replicas.until('its removal', () => members()?.length === 3, 90_000);
      if (isRestarted) replicas.crash(page);
      replicas.network.heal();
      replicas.start();
      await replicas.until('its return', () => members()?.length === 4);
      await replicas.allReady();
    }
  });
});
