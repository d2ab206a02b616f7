import { describe, expect, it } from 'vitest';
import { simulatedCLI } from '../../../dev/fixtures/admin/simulated-cli.ts';
import { ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { BARRIER } from '../../admin/requests/backup.ts';
import { STATUS } from '../../admin/requests/status.ts';
import { survey } from '../survey.ts';

/** Starts a, b and c, which are listed at `listed`, and find each other through a provider. */
async function provided(listed: string, isAsync = false) {
  const sim = new ScriptedCluster();
  const serverAddr = (id: string) => (isAsync ? Promise.resolve(`sim:${id}`) : `sim:${id}`);
  const start = (id: string) => sim.start(id, { provider: { serverAddr } });
  const [a, b, c] = [await start('a'), await start('b'), await start('c')];
  const servers = listed.split(' ').map((address, at) => ({ id: 'abc'.charAt(at), address }));
  await sim.call(a, () => a.raft.bootstrapCluster({ servers }));
  await sim.until(() => a.host.isLeader);
  await sim.run(2000);
  return { sim, a, b, c, cli: simulatedCLI(sim) };
}

const STALE = 'sim:x sim:y sim:z';

describe.each([
  ['stale', STALE, false],
  ['stale, and the provider is async', STALE, true],
  ["each other's", 'sim:b sim:c sim:a', false],
])('with a provider, if the listed addresses are %s', (_, listed, isAsync) => {
  it('finds the cluster healthy through each server', async () => {
    const { a, c, cli } = await provided(listed, isAsync);
    for (const { address } of [a, c]) expect(await cli.status(address)).toBe('HEALTHY');
  });

  it('sends a request to the member that it is meant for', async () => {
    const { a, c, cli } = await provided(listed, isAsync);
    const { members, clusterID } = a.raft.status();
    const reached = await cli.run(async (open) => {
      await survey(open, c.address);
      await Promise.all(members.slice(0, 1).map((leader) => open.call(leader, BARRIER, clusterID)));
      return Promise.all(members.map((member) => open.call(member, STATUS, null)));
    });
    expect(reached.map(({ id }) => id)).toEqual(['a', 'b', 'c']);
  });

  it('lets a follower and the leader leave', async () => {
    const { sim, a, b, c } = await provided(listed, isAsync);
    for (const one of [c, a]) await sim.call(one, () => one.cluster.leave(20_000));
    expect(b.members).toEqual(['b']);
  });
});

it('advises commands with an address that the CLI can dial', async () => {
  const { sim, a, c, cli } = await provided(STALE);
  c.host.crash('kill');
  await sim.run(5000);
  expect(await cli.status(a.address)).toContain('members remove sim:a c');
  await sim.call(a, () => a.raft.removeServer('c'));
  expect(await cli.status(a.address)).toContain('members add sim:a NEW-ID');
});

it('relays to itself for the only server that the CLI has reached', async () => {
  const { a, cli } = await provided(STALE);
  const { servers } = await cli.run((open) => survey(open, a.address));
  expect(servers.find(({ address }) => address === 'sim:x')).toMatchObject({ id: 'a', via: 'a' });
});

it('does not take a copy for its stopped member, or let it remove that member', async () => {
  const { sim, a, c, cli } = await provided(STALE);
  c.host.crash('kill');
  const copy = await sim.copy(c, 'copy', { provider: { serverAddr: (id) => `sim:${id}` } });
  await sim.run(5000);
  expect(await cli.status(copy.address)).toMatch(/^AT RISK/);
  await expect(sim.call(copy, () => copy.cluster.leave(5000))).rejects.toThrow();
  expect(a.members).toEqual(['a', 'b', 'c']);
});

it('calls a member down only if its port is closed where the provider has it', async () => {
  const { sim, a, b, c, cli } = await provided(STALE);
  sim.cut([c], [a, b]);
  await sim.run(5000);
  expect(await cli.status(c.address)).toMatch(/^UNKNOWN/);
  expect(await cli.status(a.address)).toMatch(/^AT RISK\nserver-unreachable c/);
  b.host.crash('kill');
  expect(await cli.status(a.address)).toContain('\nserver-down b');
});
