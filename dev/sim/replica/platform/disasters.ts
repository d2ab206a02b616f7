/** The walks that make a new cluster from what is left of the old one. @module */
import { utf8ToString } from '../../../../internal/bytes.ts';
import type { Backup as Archive } from '../../../../operator/archive/archive.ts';
import type { ServerID } from '../../../../raft/configuration.ts';
import { damageSnapshot } from '../../../../testing/sim/disk/damage.ts';
import { serves } from '../faults.ts';
import type { Operator } from './operator.ts';
import { commandsOf, type Host } from './service.ts';
import { CALL_MS, firstManifest, IDS, restartAll, successorID, type Walk } from './walks.ts';

/** The operator notices a mistake, or a wait that does not end, within this time. */
const NOTICE_MS = 6000;

/** A backup, and the commands that it must have. */
interface Backup {
  readonly request: () => Archive;
  readonly commands: readonly string[];
}

/** A machine that the operator is going to start. */
interface Newcomer {
  readonly id: ServerID;
  readonly start: () => void;
}

async function backUp(operator: Operator): Promise<Backup> {
  const { judge, service } = operator.site;
  const commands = judge.acknowledged;
  const take = operator.insist(operator.hosts, (replica) => service.backUp(replica, CALL_MS));
  return { request: await take, commands };
}

/** Often none of the lost machines; else as many as cannot elect a leader among themselves. */
function drawReturning(operator: Operator, lost: readonly Host[], size: number): Host[] {
  return operator.chance(0.5) ? operator.shuffled(lost).slice(0, Math.floor((size - 1) / 2)) : [];
}

/**
 * New machines start while old ones come back with their disks, in any order. Then the operator
 * stops the old ones, and starts the new ones whose ids they had.
 */
async function startBeside(
  operator: Operator,
  newcomers: readonly Newcomer[],
  old: readonly Host[],
): Promise<void> {
  const late = newcomers.filter(({ id }) => old.some((host) => host.id === id));
  const early = newcomers.filter((one) => !late.includes(one));
  const returning = old.map((host) => ({ start: () => operator.regain(host) }));
  for (const { start } of operator.shuffled([...early, ...returning])) {
    start();
    await operator.pause(500);
  }
  if (old.length > 0) await operator.pause(NOTICE_MS);
  for (const host of old) operator.lose(host);
  for (const { start } of late) start();
}

/** True if a replica waits because gossip remembers lost members, or too many founders. */
function remembersLost({ running }: Host): boolean {
  const reason = running?.replica.status().waitsFor ?? '';
  return /^(no member of the cluster|expected \d+ replicas with discover.expect)/.test(reason);
}

/** All machines are lost, and new ones start from a backup. */
async function startFrom(operator: Operator, backup: Backup): Promise<void> {
  const { judge, service, discovers, until } = operator.site;
  const lost = operator.hosts;
  for (const host of lost) operator.lose(host);
  operator.hasFirstCluster = false;
  judge.expectNewCluster(backup.commands);
  const ids = IDS.slice(0, lost.length);
  const [restorer] = operator.shuffled(ids);
  const start = (id: ServerID): void => {
    const host = operator.add(id, firstManifest(operator, ids.indexOf(id), ids.length));
    if (id === restorer) service.requestRestore(host, backup.request);
  };
  // A survivor of a recovery would be a majority by itself.
  const old = judge.formerCluster.size > 0 ? [] : drawReturning(operator, lost, lost.length);
  judge.formerCluster.clear();
  await startBeside(
    operator,
    ids.map((id) => ({ id, start: () => start(id) })),
    old,
  );
  // The new processes remember the old ones, and may pass that on to one that restarts alone.
  if (discovers && old.length > 0) await restartAll(operator);
  await until(() => operator.hosts.every(serves), NOTICE_MS);
  // A packet that an old process sent before its end may have reached a new one at that address.
  if (operator.hosts.some(remembersLost)) await restartAll(operator);
}

/** Backups are taken on any replica. */
async function restore(operator: Operator): Promise<void> {
  const backup = await backUp(operator);
  await operator.pause(1500);
  await startFrom(operator, backup);
}

/** Those of the commands that a replica has applied, or has in its log. */
function heldBy(host: Host, commands: readonly string[]): string[] {
  const log = host.disk.durable;
  const texts = [...commandsOf(host)];
  for (let index = log.firstIndex; index <= log.lastIndex; index += 1) {
    texts.push(utf8ToString(log.entry(index)?.data ?? new Uint8Array()));
  }
  return commands.filter((command) => texts.some((text) => text.includes(command)));
}

/** All machines but this one are lost, and it becomes a new cluster. Returns the lost ones. */
async function recoverOn(operator: Operator, survivor: Host): Promise<Host[]> {
  const { judge, service } = operator.site;
  const manifest = firstManifest(operator, 0, operator.hosts.length);
  const lost = operator.hosts.filter((host) => host !== survivor);
  operator.hasFirstCluster = false;
  judge.expectNewCluster(heldBy(survivor, judge.acknowledged));
  for (const host of lost) operator.lose(host);
  service.requestRecovery(survivor);
  operator.start(survivor, manifest);
  await operator.untilReady();
  return lost;
}

/** New machines join the survivor, while some of the lost ones may come back. */
async function recover(operator: Operator): Promise<void> {
  const size = operator.hosts.length;
  await operator.pause(1500);
  const lost = await recoverOn(operator, operator.anyOf(operator.hosts));
  const newcomers = lost.map((host, at) => {
    const id = successorID(operator, host);
    const manifest = firstManifest(operator, at + 1, size);
    return { id, start: () => void operator.add(id, manifest) };
  });
  await startBeside(operator, newcomers, drawReturning(operator, lost, size));
}

/**
 * All lost machines come back and go on as the old cluster, while the survivor is damaged. It must
 * not take their leader for its own. The operator ends this with a restore.
 */
async function recoverBesideOld(operator: Operator): Promise<void> {
  const { judge } = operator.site;
  const backup = await backUp(operator);
  const survivor = operator.anyOf(operator.hosts);
  const lost = await recoverOn(operator, survivor);
  await operator.expect('a write', () => !judge.isWaiting);
  for (const host of lost) {
    judge.formerCluster.add(host);
    operator.regain(host);
  }
  await operator.pause(NOTICE_MS);
  survivor.crash('kill');
  // Damage to the log may hide the ID of the cluster, and then a replica trusts any leader.
  damageSnapshot(survivor.disk);
  operator.start(survivor);
  await operator.pause(NOTICE_MS);
  await startFrom(operator, backup);
}

export const DISASTERS: readonly Walk[] = [
  { name: 'back up and restore', fits: () => true, take: restore },
  { name: 'recover', fits: (size) => size >= 3, take: recover },
  { name: 'recover beside the old cluster', fits: (size) => size >= 3, take: recoverBesideOld },
];
