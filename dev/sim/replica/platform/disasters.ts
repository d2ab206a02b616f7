/** The walks that make a new cluster from what is left of the old one. @module */
import { utf8ToString } from '../../../../internal/bytes.ts';
import type { Operator } from './operator.ts';
import { commandsOf, type Host } from './service.ts';
import { CALL_MS, IDS, startAll, startSuccessor, type Walk } from './walks.ts';

/** A backup is taken on any replica; later all machines are lost, and new ones start from it. */
async function restore(operator: Operator): Promise<void> {
  const { judge, service } = operator.site;
  const { hosts } = operator;
  const saved = judge.acknowledged;
  const backup = await operator.insist(hosts, (replica) => service.backUp(replica, CALL_MS));
  await operator.pause(1500);
  for (const host of hosts) operator.lose(host);
  operator.hasFirstCluster = false;
  judge.expectNewCluster(saved);
  // The option stays in the manifest during all later walks.
  service.restore = backup;
  await startAll(operator, hosts.length);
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

/** All machines but one are lost. One of them may come back for a while, with its old data. */
async function recover(operator: Operator): Promise<void> {
  const { judge, service, discovers } = operator.site;
  await operator.pause(1500);
  const [survivor, ...lost] = operator.shuffled();
  if (survivor === undefined) return;
  const returning = operator.chance(0.3) ? operator.anyOf(lost) : null;
  const listed = discovers ? undefined : { peers: IDS.slice(0, operator.hosts.length) };
  operator.hasFirstCluster = false;
  judge.expectNewCluster(heldBy(survivor, judge.acknowledged));
  for (const host of lost) if (host !== returning) operator.lose(host);
  service.requestRecovery(survivor);
  operator.start(survivor, listed);
  if (returning !== null) operator.start(returning);
  await operator.untilReady([survivor]);
  if (returning !== null) {
    await operator.pause(4000);
    operator.lose(returning);
  }
  for (const host of lost) await startSuccessor(operator, host, listed);
}

export const DISASTERS: readonly Walk[] = [
  { name: 'back up and restore', fits: () => true, take: restore },
  { name: 'recover', fits: (size) => size >= 3, take: recover },
];
