import { describe, expect, it } from 'vitest';
import { simulatedCLI } from '../../../dev/fixtures/admin/simulated-cli.ts';
import { startImported } from '../../../dev/sim/cluster/imported-server.ts';
import { ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { STATUS } from '../../admin/requests/status.ts';
import { findRecoveryBlocker } from '../recovery-checks.ts';
import { queryFormerMembers } from './former-members.ts';

const CLUSTER = '0123456789abcdef';
const PLAIN = { serves: 'admin' } as const;

/** Lets c miss the addition of `added`, of which only d survives. Then c returns. */
async function loseQuorum(own: string, added: readonly string[]) {
  const sim = new ScriptedCluster();
  const start = (id: string, clusterID: string) =>
    startImported(sim, id, { members: 'a b c', clusterID, ...PLAIN });
  const old = await start('c', own);
  old.host.crash('kill');
  const others = [await start('a', CLUSTER), await start('b', CLUSTER)];
  await sim.until(() => others.some(({ host }) => host.isLeader));
  const [leader = old] = others.filter(({ host }) => host.isLeader);
  const d = await sim.start('d', PLAIN);
  for (const name of added) {
    const server = name === 'd' ? d : await sim.start(name, PLAIN);
    await sim.call(leader, () => leader.raft.addVoter(server.id, server.address));
    if (server !== d) others.push(server);
  }
  if (added.length === 1)
    await sim.call(leader, () => leader.raft.removeServer(leader.id === 'a' ? 'b' : 'a'));
  await sim.run(500);
  for (const { host } of others) host.crash('kill');
  const c = await sim.restart(old);
  await sim.run(10_000);
  const cli = simulatedCLI(sim);
  /** Stops a server, and returns a function that checks whether it may be recovered. */
  const stop = async (server: typeof c) => {
    const survivor = await sim.request(server, STATUS, null);
    server.host.crash('kill');
    return async () =>
      findRecoveryBlocker(survivor, await cli.run((open) => queryFormerMembers(open, survivor)));
  };
  return { sim, c, d, cli, stop };
}

describe('a survivor that has missed the addition of a nonvoter', () => {
  /** Only c and the nonvoter d survive. */
  async function loseVoters(isRemoved = false) {
    const sim = new ScriptedCluster();
    const { a, b, c: old } = await sim.three();
    if (!isRemoved) old.host.crash('kill');
    await sim.until(() => [a, b, old].some(({ host }) => host.isUp && host.isLeader));
    const d = await sim.start('d');
    await sim.call(d, () => d.cluster.join([a.address, b.address], { nonvoter: true }));
    if (isRemoved) await sim.call(d, () => d.cluster.leave());
    await sim.call(a, () => a.cluster.apply(new Uint8Array(1)));
    await sim.run(500);
    for (const { host } of [a, b]) host.crash('kill');
    const servers = { c: await sim.restart(old), d: await sim.restart(d) };
    const seek = async (from: 'c' | 'd') => {
      const seeds = [servers.c.address, servers.d.address];
      await sim.begin(servers[from], () => servers[from].cluster.join(seeds).error());
      await sim.run(10_000);
    };
    return { sim, ...servers, seek, cli: simulatedCLI(sim) };
  }

  it.each(['c', 'd'] as const)('learns of it from the join of %s', async (from) => {
    const { sim, c, d, seek, cli } = await loseVoters();
    await seek(from);
    expect(await cli.status(c.address)).toMatch(/^UNKNOWN\nserver-unlisted d: /);
    expect(await cli.status(d.address)).toMatch(/recover from d,|\bd has the newest log/);
    const survivor = await sim.request(c, STATUS, null);
    c.host.crash('kill');
    const responses = await cli.run((open) => queryFormerMembers(open, survivor));
    expect(findRecoveryBlocker(survivor, responses)).toContain('d has a newer log');
  });

  it('tells the operator to ask it if nothing reveals it', async () => {
    const { sim, c, cli } = await loseVoters();
    await sim.run(10_000);
    expect(await cli.status(c.address)).toMatch(/every surviving server.*non-voters too/);
  });

  it('ignores one that has left', async () => {
    const { c, seek, cli } = await loseVoters(true);
    await seek('c');
    expect(await cli.status(c.address)).not.toContain('server-unlisted');
  });
});

describe('a survivor whose nonvoter has moved', () => {
  /** Only c and the nonvoter d survive, and d returns at another address. */
  async function loseVoters(from: 'c' | 'd', isBehind: boolean) {
    const sim = new ScriptedCluster();
    const { a, b, c: old } = await sim.three();
    const d = await sim.start('d');
    await sim.call(d, () => d.cluster.join([a.address], { nonvoter: true }));
    await sim.run(500);
    if (isBehind) old.host.crash('kill');
    await sim.call(a, () => a.cluster.apply(new Uint8Array(1)));
    await sim.run(500);
    for (const { host } of [a, b]) host.crash('kill');
    const servers = { c: await sim.restart(old), d: await sim.restart(d, 'sim:moved') };
    const seeds = [servers.c.address, servers.d.address];
    const options = { nonvoter: from === 'd' };
    await sim.begin(servers[from], () => servers[from].cluster.join(seeds, options).error());
    await sim.run(10_000);
    return { sim, c: servers.c, cli: simulatedCLI(sim) };
  }

  it.each(['c', 'd'] as const)('learns of its newer log from the join of %s', async (from) => {
    const { sim, c, cli } = await loseVoters(from, true);
    const atC = await cli.status(c.address);
    expect(atC).toMatch(/server-unlisted d: .*status sim:moved`/);
    expect(atC).not.toMatch(/recover from|has the newest log/);
    expect(await cli.status('sim:moved')).toContain('recover from d,');
    const survivor = await sim.request(c, STATUS, null);
    c.host.crash('kill');
    const responses = await cli.run((open) => queryFormerMembers(open, survivor));
    expect(findRecoveryBlocker(survivor, responses)).toContain('d has a newer log');
  });

  it('is still named if its own log is as new', async () => {
    const { c, cli } = await loseVoters('d', false);
    expect(await cli.status(c.address)).toContain('recover from c,');
  });
});

describe.each([
  ['refuses', '', ['d']],
  ['votes for', CLUSTER, ['d', 'e']],
])('a survivor that %s a newer one that it does not list', (_, own, added) => {
  it('sends the operator to that one, which is then named', async () => {
    const { c, d, cli } = await loseQuorum(own, added);
    const atC = await cli.status(c.address);
    expect(atC).toMatch(/^UNKNOWN\nserver-unlisted d: .*status sim:d`/);
    expect(atC).not.toMatch(/recover from|has the newest log|peer-rejected/);
    expect(await cli.status(d.address)).toMatch(/recover from d,|\bd has the newest log/);
  });

  it('is not said to have a broken link to that one', async () => {
    const { d, cli } = await loseQuorum(own, added);
    expect(await cli.status(d.address)).not.toContain('not in the configuration of the sender');
  });

  it('cannot be recovered until that one is lost too', async () => {
    const { c, d, stop } = await loseQuorum(own, added);
    const blocker = await stop(c);
    expect(await blocker()).toContain('d has a newer log');
    d.host.crash('kill');
    expect(await blocker()).toBeNull();
  });

  it('does not block the recovery of that one', async () => {
    const { d, stop } = await loseQuorum(own, added);
    expect(await (await stop(d))()).toBeNull();
  });

  it('remembers that one after a restart, and still leads to the runbook', async () => {
    const { sim, c, d, cli } = await loseQuorum(own, added);
    d.host.crash('kill');
    await sim.restart(c);
    expect(await cli.status(c.address)).toMatch(/ONLY if d is permanently lost.*quorum-loss/);
  });
});
