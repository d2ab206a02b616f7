/** Restore drills: copies of the service's disks are started at another site. @module */

import { REPLICA_LIMITS } from '../../../../addons/replica/replica-limits.ts';
import type { ServerID } from '../../../../raft/configuration.ts';
import { parseRecord, RECOVERY } from '../../../../raft/ports/stable.ts';
import { InvariantChecker } from '../../../../testing/sim/checker/invariant-checker.ts';
import { SimDirectory, SimFile } from '../../../../testing/sim/disk/file-tree.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { ReplicaOperator } from './operator.ts';
import { type Host, Service } from './service.ts';

const SITE = 'drill';
const DRILL_MS = 5000;

function copyFiles(from: SimDirectory, to: SimDirectory): void {
  for (const [name, entry] of from.visible) {
    const copy = entry instanceof SimFile ? new SimFile() : new SimDirectory();
    if (entry instanceof SimFile && copy instanceof SimFile) copy.write(entry.visible, 0);
    if (entry instanceof SimDirectory && copy instanceof SimDirectory) copyFiles(entry, copy);
    copy.sync()();
    to.change([name, copy]);
  }
}

/** Gives a stopped machine an atomic snapshot of another's disk, which may be in use. */
export function copyDisk({ disk: from }: SimNode, { disk: to }: SimNode): void {
  to.rollBack(from.visible);
  to.watermark = from.watermark;
  copyFiles(from.files.directory(''), to.files.directory(''));
  to.files.directory('').sync()();
}

/** A recovery that has begun may already have stored the original's address as the only member. */
function isRecovering({ disk }: Host): boolean {
  const request = disk.visible.bytes(RECOVERY.name);
  return request !== null && parseRecord(RECOVERY, request)?.hasBegun === true;
}

/**
 * Briefly runs copies of these hosts, with the same cluster name and IDs, and with `peers` that list
 * only the drill site. No copy may connect to another site.
 */
export function startDrill(
  { site }: ReplicaOperator,
  hosts: readonly Host[],
  peers: readonly ServerID[],
) {
  const { service, network } = site;
  const { scheduler, randomFor, write, checker: mainChecker } = service.cluster.world;
  const name = `${SITE}${network.watchers.size}`;
  const checker = new InvariantChecker([], {}, () => scheduler.nowMs);
  network.watchers.set(name, checker);
  network.confine(name, (from, to) =>
    mainChecker.violated('service-isolation', `the copy at ${from} has dialed ${to}`),
  );
  const world = {
    ...service.cluster.world,
    site: name,
    checker,
    write: write && ((id: string, text: string) => write(`${name}:${id}`, text)),
    randomFor: (what: string) => randomFor(`${name} ${what}`),
  };
  const drill = new Service(service.name, world, REPLICA_LIMITS);
  for (const host of hosts.filter((one) => !isRecovering(one))) {
    const copy = drill.cluster.add(host.id);
    copyDisk(host, copy);
    drill.releases.set(host.id, service.releases.get(host.id) ?? 1);
    drill.start(copy, { peers });
    scheduler.schedule(DRILL_MS, () => drill.cluster.lose(copy));
    site.count('copies started');
  }
}
