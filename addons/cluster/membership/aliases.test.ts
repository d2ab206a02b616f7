import { describe, expect, it } from 'vitest';
import { recordingLogger } from '../../../dev/fixtures/core.ts';
import { aliasOf } from '../../../dev/sim/cluster/aliases.ts';
import { startImported } from '../../../dev/sim/cluster/imported-server.ts';
import { ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { utf8 } from '../../../internal/bytes.ts';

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
  /** Starts two founders, of which `a` leads. The one that is `spelling` lists the other by name. */
  async function found(spelling: string, serves: 'cluster' | 'nothing') {
    const sim = new ScriptedCluster();
    const [a, b] = [await sim.start('a', { serves }), await sim.start('b')];
    const bootstrap = (founder: typeof a) => {
      const servers = [a, b].map(({ id, address }) => ({
        id,
        address: founder.id === spelling && id !== spelling ? aliasOf(address) : address,
      }));
      return sim.call(founder, () => founder.raft.bootstrapCluster({ servers }));
    };
    await bootstrap(b);
    await bootstrap(a);
    await sim.until(() => a.raft.clusterID() !== '' && b.raft.clusterID() !== '');
    if (!a.host.isLeader) await sim.call(b, () => b.raft.leadershipTransfer());
    await sim.until(() => a.host.isLeader && b.raft.leader() === a.address);
    const join = ({ cluster }: typeof a) =>
      cluster.join([a.address, b.address], { timeout: 20_000 });
    const listed = () => [a, b].map(({ raft }) => raft.status().members.map((one) => one.address));
    const advertised = [a, b].map(() => [a.address, b.address]);
    return { sim, a, b, join, listed, advertised };
  }

  it("replace a follower's names when they join", async () => {
    const { sim, a, b, join, listed, advertised } = await found('b', 'cluster');
    for (const server of [a, b]) await sim.call(server, () => join(server));
    expect(listed()).toEqual(advertised);
  });

  it('replace the name of one that joined before its leader called serveCluster', async () => {
    const { sim, a, b, join, listed, advertised } = await found('a', 'nothing');
    await sim.call(b, () => join(b));
    await sim.call(a, async () => a.serveCluster());
    await sim.call(a, () => join(a));
    await sim.run(5000);
    expect(listed()).toEqual(advertised);
  });
});
