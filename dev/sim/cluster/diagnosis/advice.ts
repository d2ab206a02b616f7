/** An operator who does what one `status` says, and knows which machines are lost for good. */
import { adviceText } from '../../../../addons/admin/diagnosis/advice.ts';
import type {
  Action,
  Advice,
  Diagnosis,
  Finding,
} from '../../../../addons/admin/diagnosis/diagnosis-types.ts';
import type { ServerID } from '../../../../raft/configuration.ts';
import type { Host } from '../machines.ts';
import { START_AT } from '../status.ts';
import { type Deployment, isEmpty } from './deployment.ts';
import type { Ledger } from './ledger.ts';
import {
  addNode,
  correctAddress,
  electWithout,
  moveBack,
  recoverFrom,
  recoverInCode,
  removeAndReset,
  removeNode,
  replaceDisk,
  resetServer,
  restartAndReconnect,
} from './runbooks.ts';
import { gone, members, snapshotOn, transferTo } from './subcommands.ts';

/** After this many reports, a finding "persists", and advice that was followed has not helped. */
const PATIENCE = 3;
const LATER = /^(otherwise|if this persists)/;

/** What a remedy works with. */
interface Scene {
  readonly deployment: Deployment;
  readonly ledger: Ledger;
  readonly diagnosis: Diagnosis;
  /** The servers that a step names, or what a pattern has captured. */
  readonly words: readonly string[];
}

/** Returns false if it changed nothing, or if its condition does not hold. */
type Remedy = (scene: Scene) => boolean | Promise<boolean>;
type OnMachine = (deployment: Deployment, host: Host, scene: Scene) => boolean | Promise<boolean>;

const idsIn = (list = ''): ServerID[] => list.split(/,? (?:or |and )?/);

/** Acts on the machine of each server in the first word, or in all words of a step. */
function onEach(act: OnMachine, idsOf = (words: readonly string[]) => words): Remedy {
  return async (scene) => {
    let hasChanged = false;
    for (const id of idsOf(scene.words)) {
      const host = scene.deployment.machineOf(id);
      if (host !== undefined && (await act(scene.deployment, host, scene))) hasChanged = true;
    }
    return hasChanged;
  };
}

const onFirst = (act: OnMachine): Remedy => onEach(act, ([list]) => idsIn(list));

/**
 * The condition of every recovery: "the missing servers are permanently lost". The runbook also
 * rules out a `status` that does not mention some running server.
 */
function areMissingLost({ deployment, diagnosis }: Scene): boolean {
  const mentioned = [...diagnosis.servers, ...diagnosis.findings].map(({ id }) => id);
  if (deployment.running.some((host) => !isEmpty(host) && !mentioned.includes(host.id)))
    return false;
  const missing = diagnosis.servers.filter(({ isVoter, isWorking }) => isVoter && !isWorking);
  return missing.length > 0 && missing.every(({ id }) => deployment.hasLostData(id));
}

const start: OnMachine = (deployment, host) => deployment.start(host);
const checkLinks: OnMachine = (deployment, host) =>
  deployment.repairLinks([host]) || correctAddress(deployment, host);
const resetIt: OnMachine = (deployment, host, { ledger }) => resetServer(deployment, ledger, host);
const recoverIt = onFirst(
  (deployment, host, scene) => areMissingLost(scene) && recoverFrom(deployment, host),
);
const removeIfLost: Remedy = ({ deployment, words: [id = ''] }) =>
  deployment.hasLostData(id) && removeNode(deployment, id);

const ACTIONS: Record<Action, Remedy> = {
  'check-network': onEach(checkLinks),
  'check-links': onEach(checkLinks),
  inspect: onEach((deployment, host) => host.hasStopped && deployment.start(host)),
  start: onEach(start),
  'start-with-data': onEach(start),
  remove: removeIfLost,
  reset: onEach(resetIt),
  'reset-old-data': () => false,
  recover: recoverIt,
  'follow-runbook': recoverIt,
};

const addSpace: OnMachine = (_, { disk: { capacity } }) => {
  if (!capacity?.otherBytes) return false;
  capacity.otherBytes = 0;
  return true;
};

const startAt: OnMachine = (deployment, host, { words: [, listed = ''] }) =>
  moveBack(deployment, host, listed);

const advertise: OnMachine = (deployment, host, { words: [, listed = ''] }) => {
  if (deployment.machineAt(listed) !== host || deployment.addressOf(host) === listed) return false;
  deployment.settingsOf(host).advertise = listed;
  deployment.restart(host);
  return true;
};

/** An empty server that no member lists is waiting to be added. */
const addEmptyServers: Remedy = async ({ deployment }) => {
  const waiting = deployment.running.filter(isEmpty);
  for (const host of waiting)
    if (deployment.repairLinks([host]) || (await addNode(deployment, host))) return true;
  return false;
};

const addAnotherVoter: Remedy = async (scene) => {
  const { deployment, diagnosis } = scene;
  const isListed = ({ id }: Host) => diagnosis.servers.some((row) => row.id === id && row.isVoter);
  const isComing = (host: Host) =>
    !isListed(host) && !deployment.site.machines.nonvoters.has(host.id);
  const coming = deployment.running.find(isComing);
  return (await addNode(deployment, coming ?? deployment.provision())) || coming === undefined;
};

/** Where `status` names no survivor, any running one will do, and `recover` must correct that. */
const recoverUnnamed: Remedy = (scene) => {
  const {
    deployment,
    diagnosis,
    words: [id = ''],
  } = scene;
  const isListed = (host: Host) =>
    diagnosis.servers.some((row) => row.id === host.id && row.isWorking);
  const [survivor] = deployment.shuffled(
    deployment.running.filter((host) => isListed(host) && deployment.hasAdmin(host)),
  );
  if (survivor === undefined || !deployment.hasLostData(id)) return false;
  return areMissingLost(scene) && recoverFrom(deployment, survivor);
};

const nothing: Remedy = () => false;

/** The meaning of advice that has no actions. The first pattern that matches applies. */
const WORDING: readonly (readonly [RegExp, Remedy])[] = [
  [/restart (\S+) with (\S+) as its advertised address/, onFirst(advertise)],
  [START_AT, onFirst(startAt)],
  [
    /^start (\S+), which \S+ knows.* transfer (\S+) (\S+)`/,
    async (scene) => {
      const {
        deployment,
        words: [, address = '', id = ''],
      } = scene;
      if (await onFirst(start)(scene)) return true;
      return (await transferTo(deployment, address, id)) === null;
    },
  ],
  [
    / transfer (\S+) (\S+)`/,
    async ({ deployment, words: [address = '', id = ''] }) =>
      (await transferTo(deployment, address, id)) === null,
  ],
  [
    / members gone (\S+) ([^`]+)`/,
    async ({ deployment, words: [address = '', list] }) =>
      idsIn(list).every((id) => deployment.hasLostData(id)) &&
      (await gone(deployment, address, idsIn(list))) === null,
  ],
  [/^if possible, start (.+) with the old data/, onFirst(start)],
  [/^(\S+) runs at \S+ add it to the seeds/, onFirst(checkLinks)],
  [/^if this persists, (\S+) may have the longest log/, onFirst(electWithout)],
  [
    /^if \S+ has moved, run .* members add (\S+) (\S+) (\S+)`/,
    async ({ deployment, words: [leader = '', id = '', address = ''] }) =>
      (await members(deployment, leader, { action: 'add', id, address })) === null,
  ],
  [/^if (\S+) has moved, join\(\) updates/, onFirst(addNode)],
  [/^if (\S+) has moved there/, onFirst(correctAddress)],
  [
    /^if both addresses lead to (\S+), check the network/,
    onFirst((deployment, host) => deployment.repairLinks([host])),
  ],
  [
    /^otherwise, restart \S+ with seeds.* --nonvoter (\S+) (\S+) (\S+)`/,
    async ({ deployment, words: [leader = '', id = '', address = ''] }) =>
      (await members(deployment, leader, { action: 'addNonvoter', id, address })) === null,
  ],
  [/^if it is new, .* members add \S+ (\S+)/, onFirst(addNode)],
  [/^only if the cluster is new.* members add/, addEmptyServers],
  [/^start another voter|^add a voter on/, addAnotherVoter],
  [/^if (\S+) is permanently lost, (?:remove it on|.* members remove)/, removeIfLost],
  [
    /^if (\S+) (?:ever had data|lost its data or was reset).*#a-disk-is-lost/,
    ({ deployment, ledger, diagnosis, words: [id = ''] }) =>
      replaceDisk(
        deployment,
        ledger,
        id,
        diagnosis.servers.flatMap((row) => (row.isVoter ? row.id : [])),
      ),
  ],
  [
    /^otherwise, reset (\S+),.*--accept-data-loss (\S+)/s,
    onFirst((deployment, host, { words: [, clusterID = ''] }) =>
      removeAndReset(deployment, host, clusterID),
    ),
  ],
  [/^if (\S+) is stopped, start it with its data/, onFirst(start)],
  [
    / snapshot (\S+) (\S+)`/,
    async ({ deployment, words: [address = '', id = ''] }) =>
      (await snapshotOn(deployment, address, id)) === null,
  ],
  [/^ONLY if (\S+) (?:is|are) permanently lost.*#recovering-from-quorum-loss/, recoverUnnamed],
  [/^otherwise, reset (\S+):/, onFirst(resetIt)],
  [
    /^otherwise, start the stopped voters.* (\S+) has the newest log/,
    (scene) => restartAndReconnect(scene.deployment) || recoverIt(scene),
  ],
  [/^otherwise, start the stopped voters/, ({ deployment }) => restartAndReconnect(deployment)],
  [/#recover-with-go-servers/, (scene) => areMissingLost(scene) && recoverInCode(scene.deployment)],
  [
    /^if there was data, start the servers/,
    ({ deployment }) =>
      deployment.running.every((host) => isEmpty(host) || !deployment.hasAdmin(host)) &&
      restartAndReconnect(deployment),
  ],
  [/^enlarge the disk of (\S+),/, onFirst(addSpace)],
  [
    /^retry in ten seconds; if this persists, read the logs/,
    ({ deployment }) => deployment.repairLinks(deployment.hosts),
  ],
  // The operator waits between rounds, and runs `status` against every server in each.
  [/^(wait|check again|first follow|follow the advice|inspect|see docs|query another)/, nothing],
  [
    /^run \S+ .* status \S+`( on|, and follow)|^check .* first, and do not recover|query one of them first/,
    nothing,
  ],
  [
    /^(check that this is the Raft port|in a Node program|if that says|the intact voters must)/,
    nothing,
  ],
  [
    /is not at its listed address|^A Raft node that lost its data|^if this persists, read their logs/,
    nothing,
  ],
  // No run has such a condition, or the advice before it has the same effect.
  [/^if (a reset left|it was removed|the disk of)/, nothing],
  [/^or lower the retain|^(otherwise, )?both clusters|lists none of the other voters/, nothing],
];

/** Follows one piece of advice in each round. */
export class Operator {
  readonly #deployment: Deployment;
  readonly #ledger: Ledger;
  /** In how many rounds each finding was reported. */
  readonly #reports = new Map<string, number>();
  /** How often each piece of advice was followed. */
  readonly #attempts = new Map<string, number>();

  constructor(deployment: Deployment, ledger: Ledger) {
    this.#deployment = deployment;
    this.#ledger = ledger;
  }

  /** Picks any finding of any diagnosis, and follows its first advice that changes something. */
  async follow(diagnoses: readonly Diagnosis[]): Promise<void> {
    const deployment = this.#deployment;
    const keyOf = ({ code, id }: Finding): string => `${code} ${id}`;
    const reported = new Set(diagnoses.flatMap(({ findings }) => findings.map(keyOf)));
    for (const key of this.#reports.keys()) if (!reported.has(key)) this.#reports.delete(key);
    for (const key of reported) this.#reports.set(key, (this.#reports.get(key) ?? 0) + 1);
    for (const diagnosis of deployment.shuffled(diagnoses)) {
      for (const finding of deployment.shuffled(diagnosis.findings)) {
        const persists = (this.#reports.get(keyOf(finding)) ?? 0) >= PATIENCE;
        const isSpent = (advice: Advice) =>
          +((this.#attempts.get(adviceText(advice)) ?? 0) >= PATIENCE);
        for (const advice of finding.advice.toSorted(
          (one, other) => isSpent(one) - isSpent(other),
        )) {
          const text = adviceText(advice);
          if ((LATER.test(text) && !persists) || !(await this.#carryOut(diagnosis, advice)))
            continue;
          this.#attempts.set(text, (this.#attempts.get(text) ?? 0) + 1);
          deployment.note(`the operator has followed: ${text}`);
          deployment.count(`${finding.code} followed`);
          return;
        }
      }
    }
  }

  async #carryOut(diagnosis: Diagnosis, advice: Advice): Promise<boolean> {
    const scene = { deployment: this.#deployment, ledger: this.#ledger, diagnosis };
    if (typeof advice !== 'string' && advice.actions.length > 0) {
      let hasChanged = false;
      for (const action of advice.actions) {
        if (await ACTIONS[action]({ ...scene, words: advice.servers })) hasChanged = true;
      }
      return hasChanged;
    }
    const text = adviceText(advice);
    for (const [pattern, remedy] of WORDING) {
      const [match, ...words] = pattern.exec(text) ?? [];
      if (match !== undefined) return remedy({ ...scene, words });
    }
    throw new Error(`the simulated operator needs a pattern for this advice: ${text}`);
  }
}
