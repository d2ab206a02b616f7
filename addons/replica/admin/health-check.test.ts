import { expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { AdminClient, dialerOver } from '../../admin/requests/admin-client.ts';
import { decodeBody, encodeBody } from '../../admin/requests/bodies.ts';
import { HEALTH_CHECK } from '../../admin/requests/health-check.ts';
import { RELAYED_KIND } from '../../admin/requests/relay.ts';

/** Starts three replicas and runs an initial health check on `a`. */
async function setUp() {
  const ids = ['a', 'b', 'c'];
  const all = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register() });
  const unreachableFromA = (): Promise<string[]> =>
    all.asAdminClient(async (stream, clock) => {
      const request = { kind: HEALTH_CHECK.kind, body: encodeBody(['b', 'c']), timeoutMs: 4000 };
      const body = await new AdminClient(dialerOver(stream), clock, '').call('sim:a', request);
      return decodeBody(HEALTH_CHECK.name, body, HEALTH_CHECK.readResult).unreachable.map(
        ({ id }) => id,
      );
    });
  all.start();
  await all.allReady();
  expect(await unreachableFromA()).toEqual([]);
  return { all, unreachedByA: unreachableFromA };
}

it('reports a peer as unreachable if the link drops only large messages', async () => {
  const { all, unreachedByA: unreachableFromA } = await setUp();
  all.network.holdLarge('sim:a', 'sim:c');
  expect(await unreachableFromA()).toEqual(['c']);
});

it.each([
  ['is too large', 'a', 5000, 'at most 4096 bytes'],
  ['is meant for another server', 'c', 1, 'expected server c, got a'],
])('refuses a relayed health check that %s', async (_, id, targets, error) => {
  const { all } = await setUp();
  const inner = { kind: HEALTH_CHECK.kind, body: encodeBody(Array(targets).fill('b')) };
  const body = encodeBody({ ...inner, id, caller: 'x', permission: 'status' });
  const asking = all.asAdminClient((stream, clock) =>
    new AdminClient(dialerOver(stream), clock, '').call('sim:a', {
      kind: RELAYED_KIND,
      body,
      timeoutMs: 4000,
    }),
  );
  await expect(asking).rejects.toThrow(error);
});

it('reaches a peer whose host rebooted since the previous health check', async () => {
  const { all, unreachedByA: unreachableFromA } = await setUp();
  all.crash(all.get('c'), 'power-loss');
  all.start();
  await all.allReady();
  expect(await unreachableFromA()).toEqual([]);
});

it('reports a peer as unreachable if only existing connections work', async () => {
  const { all, unreachedByA: unreachableFromA } = await setUp();
  all.network.redirect('sim:a', 'sim:c', 'nowhere:0');
  expect(await unreachableFromA()).toEqual(['c']);
});
