/** The lasting faults of a diagnosis run, and the changes that servers miss meanwhile. */
import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { CrashKind } from '../../../../testing/sim/disk/disk.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { type Host, knownServersOf } from '../machines.ts';
import type { Deployment } from './deployment.ts';
import type { Ledger } from './ledger.ts';
import { addNode, removeNode } from './runbooks.ts';

const ELECTION_MS = 8000;

/** Where a fault strikes. */
interface Target {
  readonly deployment: Deployment;
  readonly ledger: Ledger;
  readonly random: Random;
  readonly host: Host;
  /** The voter that keeps its data, so that no run needs a backup. */
  readonly spared: Host;
}

/** Returns false if the fault is not possible there. */
type Fault = (target: Target) => boolean | Promise<boolean>;

const crashKind = (random: Random) => oneOf<CrashKind>(random, ['kill', 'kill', 'power-loss']);
const isGo = ({ deployment, host }: Target) => deployment.settingsOf(host).serves === 'go';
const othersOf = ({ deployment, host }: Target) => deployment.hosts.filter((one) => one !== host);

function stop({ deployment, host, random }: Target): boolean {
  deployment.stop(host, crashKind(random));
  return true;
}

function lose({ deployment, host, spared, random }: Target): boolean {
  if (host !== spared) deployment.lose(host, crashKind(random));
  return host !== spared;
}

/** The manual lets an emptied server keep its ID only if every other server recognizes the loss. */
function mayKeepID(target: Target): boolean {
  const knowsIt = (other: Host) => knownServersOf(other)?.voters.includes(target.host.id);
  return !target.deployment.plan.hasGoServer && othersOf(target).every(knowsIt);
}

function empty(target: Target): boolean {
  const { deployment, host, spared, random } = target;
  if (host === spared) return false;
  if (!mayKeepID(target) || random.next() < 0.3) {
    deployment.lose(host);
    deployment.provision(host.address, !deployment.plan.hasGoServer && random.next() < 0.5);
  } else {
    host.wipe('kill');
    deployment.emptied.add(host);
    host.start();
  }
  return true;
}

function move(target: Target): boolean {
  if (!isGo(target)) target.deployment.move(target.host);
  return !isGo(target);
}

function trade(target: Target): boolean {
  const { deployment, host, random } = target;
  const other = oneOf(random, othersOf(target));
  if (other === undefined || isGo(target) || isGo({ ...target, host: other })) return false;
  const [one, two] = [host.address, other.address];
  deployment.move(host);
  deployment.move(other, one);
  deployment.move(host, two);
  return true;
}

function isolate(target: Target): boolean {
  const { deployment, host, random } = target;
  const others = [...othersOf(target), ...(random.next() < 0.5 ? [null] : [])];
  deployment.cut(...others.map((other) => [host, other] as const));
  return true;
}

function cutLink(target: Target): boolean {
  target.deployment.cut([target.host, oneOf(target.random, [null, ...othersOf(target)]) ?? null]);
  return true;
}

/** Go never refuses a command for lack of space, and only the admin API reports a full disk. */
function fill({ deployment, host }: Target): boolean {
  const { capacity } = host.disk;
  if (capacity === null || deployment.plan.hasGoServer || !deployment.hasAdmin(host)) return false;
  capacity.takeAtOnce();
  return true;
}

function startSlowly({ deployment, host, random }: Target): boolean {
  const ms = randomInteger(random, 15_000, 50_000);
  deployment.settingsOf(host).once =
    random.next() < 0.7 ? { startDelayMs: ms } : { serveDelayMs: ms };
  deployment.restart(host);
  return true;
}

function upgrade({ deployment }: Target): boolean {
  const { go } = deployment.site.machines;
  if (go === null || !deployment.hosts.includes(go)) return false;
  deployment.settingsOf(go).serves = deployment.plan.serves === 'admin' ? 'admin' : 'cluster';
  deployment.restart(go);
  return true;
}

/** Adds a new voter, and then removes and destroys an old one. */
async function replace({ deployment, ledger, host, spared }: Target): Promise<boolean> {
  if (host === spared || !(await ledger.canWrite(ELECTION_MS))) return false;
  await addNode(deployment, deployment.provision());
  await deployment.wait(3000);
  if (await removeNode(deployment, host.id)) deployment.lose(host);
  return true;
}

/** Strikes about two servers in three. */
function many(fault: Fault): Fault {
  return async (target) => {
    let hasStruck = false;
    for (const host of target.deployment.hosts.filter(() => target.random.next() < 0.7)) {
      if (await fault({ ...target, host })) hasStruck = true;
    }
    return hasStruck;
  };
}

/** A nonvoter joins while a voter is down. Only those two survive. */
async function missedNonvoter(target: Target): Promise<boolean> {
  const { deployment, ledger, spared } = target;
  deployment.stop(spared);
  const others = othersOf({ ...target, host: spared });
  if (await ledger.canWrite(ELECTION_MS)) {
    const added = deployment.provision();
    deployment.site.machines.nonvoters.add(added.id);
    await addNode(deployment, added);
    await deployment.wait(3000);
    await ledger.canWrite(ELECTION_MS);
    await deployment.wait(1000);
    for (const host of others) lose({ ...target, host });
  }
  deployment.start(spared);
  return true;
}

/** A server is down while the others change, and then returns with outdated members. */
async function absence(target: Target): Promise<boolean> {
  const { deployment, ledger, random } = target;
  if (deployment.plan.hasNonvoter && random.next() < 0.7) return missedNonvoter(target);
  const host = deployment.hosts.find(({ isUp }) => !isUp) ?? target.host;
  deployment.stop(host);
  const strike = async (fault: Fault, among: readonly Host[]): Promise<void> => {
    const other = oneOf(
      random,
      among.filter((one) => one !== host && deployment.hosts.includes(one)),
    );
    if (other !== undefined) await fault({ ...target, host: other, spared: target.spared });
    await ledger.canWrite(ELECTION_MS);
  };
  const known = deployment.hosts;
  for (let changes = randomInteger(random, 1, 2); changes > 0; changes -= 1) {
    await strike(oneOf(random, [replace, replace, move]), known);
  }
  if (random.next() < 0.6) await strike(oneOf(random, [lose, lose, stop]), known);
  deployment.start(host);
  return true;
}

/** The likely first fault of a cluster whose voter is late. */
export const ABSENCE = ['absence', absence] as const;

/** The faults by name. A name that is listed twice is drawn twice as often. */
export const FAULTS: readonly [readonly [string, Fault], ...(readonly [string, Fault])[]] = [
  ['stop', stop],
  ['stop', stop],
  ['loss', lose],
  ['mass-loss', many(lose)],
  ['emptied', empty],
  ['mass-emptied', many(empty)],
  ['move', move],
  ['mass-move', many(move)],
  ['trade', trade],
  ['isolation', isolate],
  ['cut-link', cutLink],
  ['full-disk', fill],
  ['full-disks', many(fill)],
  ['slow-start', startSlowly],
  ['slow-starts', many(startSlowly)],
  ['upgrade', upgrade],
  ['replacement', replace],
  ABSENCE,
];
