/** Disaster recovery procedures, which create a new cluster from the remains of the old. @module */

import { isServingRequests } from '../faults.ts';
import type { ReplicaOperator } from './operator.ts';
import {
  BOOTSTRAP_EXPECT,
  IDS,
  initialManifest,
  type Procedure,
  restartAll,
  successorID,
} from './procedures.ts';
import { type Host, storedClusterID } from './service.ts';
import { backUp, recover, restore } from './subcommands.ts';

/** How long the operator waits before concluding that startup is stuck. */
const STARTUP_TIMEOUT_MS = 6000;

/** Starts empty machines. All of them must wait. */
async function startBeforeRestore(
  operator: ReplicaOperator,
  hosts: readonly Host[],
): Promise<void> {
  const { until, count } = operator.site;
  for (const host of hosts) operator.powerOn(host);
  if (await until(() => hosts.some((host) => storedClusterID(host) !== ''), STARTUP_TIMEOUT_MS)) {
    throw new Error('an empty cluster was created without init');
  }
  count('empty starts before a restore');
  for (const host of hosts) operator.powerOff(host);
}

/** Loses all machines, then restores a backup onto one of the new initial voters. */
async function restoreAll(operator: ReplicaOperator): Promise<void> {
  const backup = await operator.retry(() => backUp(operator, operator.pickHost(operator.hosts)));
  await operator.pause(1500);
  const ids = IDS.slice(0, operator.hosts.length);
  operator.abandonAllClusters();
  for (const host of operator.hosts) operator.powerOff(host);
  const hosts = ids.map((id, at) =>
    operator.provision(id, initialManifest(operator, at, ids.length)),
  );
  if (operator.chance(0.5)) await startBeforeRestore(operator, hosts);
  await operator.retry(() =>
    restore(operator, operator.pickHost(hosts.slice(0, BOOTSTRAP_EXPECT)), backup),
  );
  for (const host of operator.shuffled(hosts)) {
    operator.powerOn(host);
    await operator.pause(500);
  }
  // A packet from an old process may have reached the new process at the same address.
  if (!(await operator.site.until(() => hosts.every(isServingRequests), STARTUP_TIMEOUT_MS)))
    await restartAll(operator);
}

/** All machines but one are lost. It becomes a new cluster, and new machines join it. */
async function recoverOne(operator: ReplicaOperator): Promise<void> {
  await operator.pause(1500);
  await operator.untilReady();
  const { hosts } = operator;
  const survivor = operator.pickHost(hosts.filter((host) => !host.isCorrupt));
  for (const host of hosts) operator.powerOff(host);
  await operator.retry(() => recover(operator, survivor, [survivor]));
  const hasWrites = operator.site.monitor.expectedCommands(survivor).length > 0;
  operator.powerOn(survivor, initialManifest(operator, 0, hosts.length));
  // A survivor without any write may also lack the entry that completed the bootstrap. It then
  // leads, but is not ready until the other initial voters have joined.
  if (hasWrites) await operator.untilReady();
  else await operator.waitFor(`${survivor.id} to lead`, () => survivor.isLeader);
  for (const [at, lost] of hosts.filter((host) => host !== survivor).entries()) {
    operator.add(successorID(operator, lost), initialManifest(operator, at + 1, hosts.length));
    await operator.pause(500);
  }
}

export const DISASTERS: readonly Procedure[] = [
  { name: 'back up and restore', appliesTo: () => true, run: restoreAll },
  { name: 'recover', appliesTo: (size) => size >= 2, run: recoverOne },
];
