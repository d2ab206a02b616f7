import { assert, expect, it } from 'vitest';
import type { WaitCode } from '../../../../addons/replica/membership/wait-reason.ts';
import { followAdvice } from './advice.ts';
import type { Fleet } from './fleet.ts';
import { runPlatform, type Script } from './run.ts';
import { type Host, storedClusterID } from './service.ts';
import { backUp, recover, restore } from './subcommands.ts';
import { addSurplusVoter, rollOutWrongPath } from './wrong-path.ts';

const TWO_PEERS = { size: 2, usesGossip: false };
/** Long enough for an election, and for gossip to notice a failure. */
const STUCK_MS = 20_000;

/** Runs a script, and passes it the first replica. */
async function simulate(
  setup: Omit<Script, 'run'>,
  script: (fleet: Fleet, first: Host) => Promise<void>,
): Promise<void> {
  const run = (fleet: Fleet): Promise<void> => {
    const [first] = fleet.all;
    assert(first !== undefined);
    return script(fleet, first);
  };
  const { violation } = await runPlatform({ seed: 1 }, { ...setup, run });
  expect(violation).toBeNull();
}

/** Waits until the cluster of `host` has accepted a write, and checks that it is the active one. */
async function expectWrite({ operator }: Fleet, host: Host): Promise<void> {
  const { monitor } = operator.site;
  await operator.untilReady();
  const { writes } = monitor;
  await operator.waitFor('a write', () => monitor.writes > writes);
  expect(monitor.ledger.activeClusterID).toBe(storedClusterID(host));
}

const reports = (host: Host, code: WaitCode): boolean =>
  host.running?.node.waitCodes.includes(code) === true;

/** Checks that waiting does not resolve `code`. */
async function expectStuck({ operator }: Fleet, host: Host, code: WaitCode): Promise<void> {
  await operator.site.until(() => false, STUCK_MS);
  expect(host.running?.node.waitCodes).toContain(code);
}

/** Retires every replica, and starts a new machine from a backup of `lost`. */
async function replaceFromBackup(fleet: Fleet, lost: Host): Promise<Host> {
  const { operator } = fleet;
  const backup = await operator.retry(() => backUp(operator, lost));
  for (const old of fleet.all) fleet.retire(old, false);
  const host = fleet.provision('x', { peers: ['x'] });
  expect(await restore(operator, host, backup)).toBeNull();
  expect(operator.site.monitor.ledger.activeClusterID).toBe(storedClusterID(lost));
  fleet.start(host);
  await expectWrite(fleet, host);
  return host;
}

it('does not report split brain when a restore replaces a cluster that lost every disk', () =>
  simulate(TWO_PEERS, async (fleet, first) => {
    const restored = await replaceFromBackup(fleet, first);
    expect(storedClusterID(restored)).not.toBe(storedClusterID(first));
  }));

it('does not report split brain when a recovery replaces a cluster that lost every disk', () =>
  simulate(TWO_PEERS, async (fleet, first) => {
    const { operator } = fleet;
    const restored = await replaceFromBackup(fleet, first);
    fleet.retire(restored, false);
    // The operator finds a disk from the original cluster.
    expect(await recover(operator, first, [first])).toBeNull();
    expect(operator.site.monitor.ledger.activeClusterID).toBe(storedClusterID(restored));
    operator.site.service.setManifest(first, { peers: [first.id] });
    fleet.revive(first);
    await expectWrite(fleet, first);
  }));

it('recovers from a cluster ID mismatch with a lost server that gossip remembers', () =>
  simulate({ size: 3, usesGossip: true }, async (fleet, first) => {
    const { operator } = fleet;
    const backup = await operator.retry(() => backUp(operator, first));
    for (const host of fleet.all) if (host !== first) fleet.retire(host, false);
    const restored = fleet.provision('x', { expect: 3 });
    expect(await restore(operator, restored, backup)).toBeNull();
    fleet.start(restored);
    for (const id of ['y', 'z']) operator.add(id, { expect: 3 });
    await operator.waitFor('the mismatch', () => reports(restored, 'several-clusters'));
    fleet.retire(first, false);
    await expectStuck(fleet, restored, 'several-clusters');
    await followAdvice(fleet);
    await expectWrite(fleet, restored);
  }));

it.each(['slow', 'overlapping'] as const)(
  'loses no write with a surplus voter and %s reboots on a wrong path',
  (reboots) =>
    simulate({ size: 3, usesGossip: true }, async (fleet, first) => {
      await addSurplusVoter(fleet, first);
      await rollOutWrongPath(fleet, { hosts: fleet.all, reboots, waitMs: 15_000 });
      expect(fleet.all).toContain(first);
      await expectWrite(fleet, first);
    }),
);
