import { expect, it } from 'vitest';
import { simulatedCLI } from '../../../dev/fixtures/admin/simulated-cli.ts';
import { ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { sleep } from '../../../internal/time/wait.ts';
import { diagnoseCluster } from '../../admin/diagnosis/diagnose.ts';
import { collectHealth } from '../survey.ts';

/** Restarts c, whose port is then open for `startDelayMs` before its node starts. */
async function restarting(startDelayMs: number) {
  const sim = new ScriptedCluster();
  const { c } = await sim.three();
  await sim.restart(c, c.address, { startDelayMs });
  c.host.crash('kill');
  await sim.run(500);
  c.host.start();
  await sim.run(200);
  return simulatedCLI(sim);
}

it('says that a server may be starting, without advice about TLS or a removal', async () => {
  const cli = await restarting(20_000);
  expect(await cli.status('sim:a')).toMatch(
    /^AT RISK\nserver-starting c: .*may be starting[^\n]*$/,
  );
  expect(await cli.status('sim:c')).not.toMatch(/tls|Raft port|Go|remove/);
  const { servers } = diagnoseCluster(await cli.run((open) => collectHealth(open, 'sim:a')));
  expect(servers.map(({ role }) => role)).toEqual(['leader', 'follower', 'STARTING']);
});

it('does not take a server that starts during the query for Go, then or later', async () => {
  const cli = await restarting(1000);
  const kinds = await cli.run(async (open) => {
    const kindOfC = async () => (await collectHealth(open, 'sim:c')).servers[0]?.response.kind;
    return [await kindOfC(), await sleep(open.clock, 1000).then(kindOfC)];
  });
  expect(kinds).toEqual(['status', 'status']);
});

it.each(['go', 'nothing'] as const)(
  'does not call a server that serves %s starting',
  async (serves) => {
    const sim = new ScriptedCluster();
    await sim.found('a', { serves });
    expect(await simulatedCLI(sim).status('sim:a')).toMatch(/^UNKNOWN\nno-status [^\n]*$/);
  },
);
