import { assert, describe, expect, it } from 'vitest';
import { simulatedCLI } from '../../../dev/fixtures/admin/simulated-cli.ts';
import { recordingLogger } from '../../../dev/fixtures/core.ts';
import { aliasOf } from '../../../dev/sim/cluster/aliases.ts';
import { startImported } from '../../../dev/sim/cluster/imported-server.ts';
import { ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { diagnoseCluster } from '../../admin/diagnosis/diagnose.ts';
import { collectHealth } from '../../cli/survey.ts';

describe.each([
  ['with an ID', '0123456789abcdef', 'nothing'],
  ['without an ID', '', 'nothing'],
  ['under a Go leader', '', 'go'],
] as const)('a plain follower whose leader has an alias, %s', (_, clusterID, serves) => {
  it('restarts without a snapshot, a rejection or a reported loss', async () => {
    const sim = new ScriptedCluster();
    const { log: logger, lines } = recordingLogger();
    const start = async (id: string) => {
      const data = { members: 'a c* d*', clusterID, serves: id === 'a' ? serves : 'nothing' };
      const server = await startImported(sim, id, data);
      const config = { trailingLogs: id === 'a' ? 0 : 100, snapshotThreshold: 8192 };
      const options = { advertise: `ip-of-${id}`, config, logger };
      return sim.restart(server, server.address, options);
    };
    const [a, old] = [await start('a'), await start('c')];
    await sim.until(() => a.host.isLeader);
    const write = () => sim.call(a, () => a.raft.apply(utf8('command')));
    for (let count = 0; count < 20; count += 1) await write();
    await sim.until(() => old.fsm.applied.length === 20);
    await sim.call(a, () => a.raft.snapshot());
    lines.length = 0;
    const c = await sim.restart(old);
    await write();
    await sim.until(() => c.fsm.applied.length === 21);
    expect(lines.filter((line) => /lost acknowledged|rejected|rejecting/.test(line))).toEqual([]);
  });
});

it('compares the log of a leader whose listed address is silent', async () => {
  const sim = new ScriptedCluster();
  const { log: logger, lines } = recordingLogger();
  const data = { members: 'a c* d*', serves: 'nothing' } as const;
  const [old, c] = [await startImported(sim, 'a', data), await startImported(sim, 'c', data)];
  await sim.until(() => old.host.isLeader);
  await sim.call(old, () => old.raft.apply(utf8('before')));
  await sim.until(() => c.fsm.applied.length === 1);
  sim.cut([c], [old]);
  const a = await sim.restart(old, 'sim:new', { logger });
  await sim.until(() => a.host.isLeader);
  await sim.call(a, () => a.raft.apply(utf8('after')));
  await sim.until(() => c.fsm.applied.length === 2);
  expect(lines.join()).toContain('appendEntries rejected, sending older logs');
});

it('lets a founder join that bootstrapped with an alias of its own address', async () => {
  const sim = new ScriptedCluster();
  const [a, b] = [await sim.start('a'), await sim.start('b')];
  const bootstrap = ({ raft }: typeof a, address: string) =>
    raft.bootstrapCluster({
      servers: [
        { id: 'a', address: a.address },
        { id: 'b', address },
      ],
    });
  await sim.call(b, () => bootstrap(b, 'name-of-b'));
  await sim.call(a, () => bootstrap(a, b.address));
  await sim.until(() => b.raft.clusterID() !== '');
  await sim.call(b, () => b.cluster.join([a.address], { timeout: 20_000 }));
  expect(b.raft.status().members).toEqual(a.raft.status().members);
});

describe('founders that list each other by name, and themselves by address', () => {
  async function found() {
    const sim = new ScriptedCluster();
    const all = [await sim.start('a'), await sim.start('b'), await sim.start('c')];
    for (const founder of all) {
      const servers = all.map(({ id, address }) => ({
        id,
        address: id === founder.id ? address : aliasOf(address),
      }));
      await sim.call(founder, () => founder.raft.bootstrapCluster({ servers }));
    }
    await sim.until(() => all.every(({ raft }) => raft.clusterID() !== ''));
    const [leader] = all.filter(({ host }) => host.isLeader);
    assert(leader !== undefined);
    const seeds = all.map(({ address }) => address);
    await sim.call(leader, () => leader.cluster.join(seeds, { timeout: 20_000 }));
    return { sim, all, leader, seeds };
  }

  it('elect another leader if only the first has joined', async () => {
    const { sim, all, leader } = await found();
    await sim.run(3000);
    leader.host.crash('kill');
    await sim.run(10_000);
    expect(all.filter((one) => one !== leader && one.host.isLeader)).toHaveLength(1);
  });

  it('replace the name of one that joined before another spread its list', async () => {
    const { sim, all, leader, seeds } = await found();
    await sim.call(leader, () => leader.raft.leadershipTransfer());
    await sim.until(() => all.some((one) => one !== leader && one.host.isLeader));
    for (const one of all.filter((other) => other !== leader)) {
      await sim.call(one, () => one.cluster.join(seeds, { timeout: 20_000 }));
    }
    await sim.run(5000);
    for (const { raft } of all) {
      expect(raft.status().members.map(({ address }) => address)).toEqual(seeds);
    }
  });
});

describe('servers that are listed by name, and advertise addresses', () => {
  const NAMES = [...'abc'].map((id) => ({ id, address: aliasOf(`sim:${id}`) }));
  const SEEDS = NAMES.map(({ address }) => address);

  /** Lets a bootstrap alone, and all that call `serveCluster` join. */
  async function bootstrap(serves: 'cluster' | 'go') {
    const sim = new ScriptedCluster();
    const { log: logger, lines } = recordingLogger();
    const a = await sim.start('a', { serves, logger });
    const all = [a, await sim.start('b', { logger }), await sim.start('c', { logger })];
    await sim.call(a, () => a.raft.bootstrapCluster({ servers: NAMES }));
    const join = async (one: typeof a) =>
      one.isServing && (await sim.begin(one, () => one.cluster.join(SEEDS).error()));
    if (serves === 'go') await sim.until(() => all.every(({ raft }) => raft.lastIndex() > 1));
    for (const one of all) await join(one);
    await sim.run(1000);
    const advertiseNames = async (ids: string) => {
      for (const one of all.filter(({ id }) => ids.includes(id))) {
        await join(await sim.restart(one, one.address, { advertise: aliasOf(one.address) }));
      }
      await sim.run(15_000);
    };
    const warnings = () => lines.filter((line) => line.includes('as its advertised address'));
    return { status: () => simulatedCLI(sim).status('sim:b'), sim, warnings, advertiseNames };
  }

  it('are told the remedy at once under a Go leader, and tolerate no failure until then', async () => {
    const { status, warnings, advertiseNames, sim } = await bootstrap('go');
    expect(warnings()).toHaveLength(2);
    await sim.run(2000);
    expect(await status()).toMatch(/^AT RISK\naddress-differs b: .*\naddress-differs c: [^\n]*$/);
    const input = await simulatedCLI(sim).run((open) => collectHealth(open, 'sim:b'));
    expect(diagnoseCluster(input).failureTolerance).toBe(0);
    await advertiseNames('bc');
    expect([await status(), warnings().length]).toEqual(['HEALTHY', 2]);
  });

  it('are told the remedy at once if their cluster cannot form', async () => {
    const { sim, warnings, advertiseNames, status } = await bootstrap('cluster');
    expect(warnings()).toHaveLength(1);
    expect(await simulatedCLI(sim).status('sim:a')).toContain(
      `restart a with ${aliasOf('sim:a')} as its advertised address`,
    );
    await advertiseNames('a');
    expect(await status()).toBe('HEALTHY');
  });

  it('are only told to wait if all have bootstrapped, which is enough', async () => {
    const sim = new ScriptedCluster();
    const { log: logger, lines } = recordingLogger();
    const config = { heartbeatTimeout: 4000, electionTimeout: 4000 };
    for (const { id } of NAMES) {
      const one = await sim.start(id, { logger, config });
      await sim.call(one, () => one.raft.bootstrapCluster({ servers: NAMES }));
      await sim.begin(one, () => one.cluster.join(SEEDS).error());
    }
    await sim.run(1000);
    const early = await simulatedCLI(sim).status('sim:a');
    expect(early).toContain('wait: every voter has been found');
    await sim.run(20_000);
    expect(await simulatedCLI(sim).status('sim:a')).toBe('HEALTHY');
    expect([early, ...lines].join()).not.toContain('as its advertised address');
  });

  it('does not tell a server that has moved to advertise its old address', async () => {
    const sim = new ScriptedCluster();
    const { log: logger, lines } = recordingLogger();
    const { a, b, c } = await sim.three();
    for (const { host } of [a, b]) host.crash('kill');
    const moved = await sim.restart(c, 'sim:new', { logger });
    await sim.begin(moved, () => moved.cluster.join([a.address]).error());
    await sim.run(5000);
    const said = [await simulatedCLI(sim).status('sim:new'), ...lines].join();
    expect(said).toContain('voters-moved');
    expect(said).not.toContain('as its advertised address');
  });
});
