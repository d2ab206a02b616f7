/** What each piece of advice means to an operator who knows which machines are permanently lost. */
import { adviceText } from '../../../../addons/admin/diagnosis/advice.ts';
import type {
  Action,
  Advice,
  Diagnosis,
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
  recoverAmongSurvivors,
  recoverFrom,
  recoverInCode,
  removeAndReset,
  removeNode,
  replaceDisk,
  resetServer,
  restartAndReconnect,
} from './runbooks.ts';
import { gone, members, snapshotOn, transferTo } from './subcommands.ts';

/** What a remedy works with. */
export interface Scene {
  readonly deployment: Deployment;
  readonly ledger: Ledger;
  readonly diagnosis: Diagnosis;
}

type Changed = boolean | Promise<boolean>;
/**
 * Returns false if it changed nothing, or if its condition does not hold.
 *
 * @param words the servers that a step names, or what a pattern has captured
 */
type Remedy = (scene: Scene, ...words: string[]) => Changed;

const idsIn = (list = ''): ServerID[] => list.split(/,? (?:or |and )?/);
const votersOf = ({ diagnosis }: Scene) => diagnosis.servers.filter(({ isVoter }) => isVoter);

/** Acts on the machine of each server that the first word lists. */
function on(act: (scene: Scene, host: Host, ...words: string[]) => Changed): Remedy {
  return async (scene, list, ...words) => {
    let hasChanged = false;
    for (const id of idsIn(list)) {
      const host = scene.deployment.machineOf(id);
      if (host !== undefined && (await act(scene, host, ...words))) hasChanged = true;
    }
    return hasChanged;
  };
}

/** Acts on every server that a step names. */
function onAll(remedy: Remedy): Remedy {
  return (scene, ...ids) => remedy(scene, ids.join(' '));
}

/**
 * The condition of every recovery: "the missing servers are permanently lost". The runbook also
 * rules out a `status` that does not mention some running server. The operator skips that step
 * for a nonvoter that a `join` should have revealed, so that such an omission loses writes.
 */
function areMissingLost(scene: Scene): boolean {
  const { deployment, diagnosis } = scene;
  const { running } = deployment;
  const mentioned = [...diagnosis.servers, ...diagnosis.findings].map(({ id }) => id);
  const isRevealed = (host: Host): boolean =>
    deployment.site.machines.nonvoters.has(host.id) &&
    running.some(
      (seeker) =>
        mentioned.includes(seeker.id) &&
        seeker.running?.hasJoined === false &&
        [seeker, host].every((one) => one.running?.isServing && one.knowsCluster) &&
        !deployment.world.network.isCut(seeker.address, host.address),
    );
  const omitted = running.filter((host) => !isEmpty(host) && !mentioned.includes(host.id));
  if (!omitted.every(isRevealed)) return false;
  const hasNoData = (id: ServerID): boolean =>
    deployment.hasLostData(id) || running.some((host) => host.id === id && isEmpty(host));
  const missing = votersOf(scene).filter(({ isWorking }) => !isWorking);
  return missing.length > 0 && missing.every(({ id }) => hasNoData(id));
}

const nothing: Remedy = () => false;
const start = on(({ deployment }, host) => deployment.start(host));
const restart = on(({ deployment }, host) => {
  deployment.restart(host);
  return true;
});
const restartSilentLeader = on(
  (scene, host) => host.isLeader && !scene.deployment.hasAdmin(host) && restart(scene, host.id),
);
const startStopped: Remedy = ({ deployment }) => restartAndReconnect(deployment);
const add = on(({ deployment }, host) => addNode(deployment, host));
const repairLinks = on(({ deployment }, host) => deployment.repairLinks([host]));
const updateAddress = on(({ deployment }, host) => correctAddress(deployment, host));
const checkLinks = on(
  ({ deployment }, host) => deployment.repairLinks([host]) || correctAddress(deployment, host),
);
const startAt = on(({ deployment }, host, listed) => moveBack(deployment, host, listed));
const stopBlocker = on(({ deployment }, host) => electWithout(deployment, host));
const forceReset = on(({ deployment }, host, clusterID) =>
  removeAndReset(deployment, host, clusterID),
);
const recover = on((scene, host) => areMissingLost(scene) && recoverFrom(scene.deployment, host));
const recoverBesideGo: Remedy = (scene) => areMissingLost(scene) && recoverInCode(scene.deployment);

const removeIfLost: Remedy = ({ deployment }, id) =>
  deployment.hasLostData(id) && removeNode(deployment, id);

const retireIfRemoved = on(({ deployment }, host) => {
  const isRemoved = deployment.removed.has(host.id);
  if (isRemoved) deployment.lose(host);
  return isRemoved;
});

const replaceIfLost: Remedy = (scene, id) => {
  const voters = votersOf(scene).map((row) => row.id);
  return replaceDisk(scene.deployment, scene.ledger, id, voters);
};

const transfer: Remedy = async ({ deployment }, address, id) =>
  (await transferTo(deployment, address, id)) === null;

const startOrTransfer: Remedy = async (scene, id, address) =>
  (await start(scene, id)) || transfer(scene, address, id);

const snapshot: Remedy = async ({ deployment }, address, id) =>
  (await snapshotOn(deployment, address, id)) === null;

const nameGone: Remedy = async ({ deployment }, address, list) =>
  idsIn(list).every((id) => deployment.hasLostData(id)) &&
  (await gone(deployment, address, idsIn(list))) === null;

function addAs(action: 'add' | 'addNonvoter'): Remedy {
  return async ({ deployment }, leader, id, address) =>
    (await members(deployment, leader, { action, id, address })) === null;
}

/** If a restarted server finds no leader, "A server does not join" says to check the network. */
const bringBack: Remedy = async (scene, leader, id, listed) => {
  const address = scene.deployment.machineOf(id)?.address ?? listed;
  return (
    (await addAs('addNonvoter')(scene, leader, id, address)) ||
    (await repairLinks(scene, id)) ||
    restart(scene, id)
  );
};

const addSpace = on((_, { disk: { capacity } }) => {
  if (!capacity?.otherBytes) return false;
  capacity.otherBytes = 0;
  return true;
});

const advertise = on(({ deployment }, host, listed) => {
  if (deployment.machineAt(listed) !== host || deployment.addressOf(host) === listed) return false;
  deployment.settingsOf(host).advertise = listed;
  deployment.restart(host);
  return true;
});

const addAdminAPI = on(({ deployment }, host) => {
  deployment.settingsOf(host).serves = 'admin';
  deployment.restart(host);
  return true;
});

/** For one that cannot be added, "A server does not join" says to check the network. */
const addEmptyServers: Remedy = async ({ deployment }) => {
  for (const host of deployment.running.filter(isEmpty)) {
    if (deployment.repairLinks([host]) || (await addNode(deployment, host))) return true;
  }
  return false;
};

const addAnotherVoter: Remedy = async (scene) => {
  const { deployment } = scene;
  const { nonvoters } = deployment.site.machines;
  const coming = deployment.running.find(
    ({ id }) => !nonvoters.has(id) && !votersOf(scene).some((row) => row.id === id),
  );
  return (await addNode(deployment, coming ?? deployment.provision())) || coming === undefined;
};

const startOldData: Remedy = ({ deployment }) =>
  deployment.running.every((host) => isEmpty(host) || !deployment.hasAdmin(host)) &&
  restartAndReconnect(deployment);

/** Where `status` names no survivor, the operator tries any, and `recover` must correct that. */
const recoverAny: Remedy = (scene, unlisted = '') => {
  const { deployment, diagnosis } = scene;
  const candidates = diagnosis.servers.filter((row) => row.isWorking && row.isRaftOnly === false);
  const [survivor] = deployment.shuffled(candidates);
  return survivor !== undefined && deployment.hasLostData(unlisted) && recover(scene, survivor.id);
};

/** For survivors that omit each other, so that no single `status` justifies a recovery. */
const recoverNewest: Remedy = (scene) =>
  !areMissingLost(scene) && recoverAmongSurvivors(scene.deployment);

const ACTIONS: Record<Action, Remedy> = {
  'check-network': onAll(checkLinks),
  'check-links': onAll(checkLinks),
  inspect: onAll(on(({ deployment }, host) => host.hasStopped && deployment.start(host))),
  start: onAll(start),
  'start-with-data': onAll(start),
  remove: removeIfLost,
  reset: onAll(on(({ deployment, ledger }, host) => resetServer(deployment, ledger, host))),
  // Only replicas get this advice.
  'reset-old-data': nothing,
  recover,
  'follow-runbook': recover,
};

/** The advice that has no actions. The first pattern that matches applies. */
const WORDING: readonly (readonly [RegExp, Remedy])[] = [
  [/restart (\S+) with (\S+) as its advertised address/, advertise],
  [/^restart (\S+) with serveAdmin/, addAdminAPI],
  [START_AT, startAt],
  [/^start (\S+), which \S+ knows.* transfer (\S+)/, startOrTransfer],
  [/ transfer (\S+) (\S+)`/, transfer],
  [/ snapshot (\S+) (\S+)`/, snapshot],
  [/ members gone (\S+) ([^`]+)`/, nameGone],
  [/^if possible, start (.+) with the old data/, start],
  [/^if (\S+) is stopped, start it/, start],
  [/^otherwise, start the stopped voters/, startStopped],
  [/^if there was data, start the servers/, startOldData],
  [/^(\S+) runs at \S+ add it to the seeds/, checkLinks],
  [/^if both addresses lead to (\S+), check the network/, repairLinks],
  [
    /^retry in ten seconds; .* read the logs|running voters can reach each other/,
    ({ deployment }) => deployment.repairLinks(deployment.hosts),
  ],
  [/^if this persists, (\S+) may have the longest log/, stopBlocker],
  [/^if this persists, and (\S+) returns no status/, restartSilentLeader],
  [/^if (\S+) has moved there/, updateAddress],
  [/^if (\S+) has moved, join\(\) updates/, add],
  [/^if \S+ has moved, run .* members add (\S+) (\S+) (\S+)`/, addAs('add')],
  [/^otherwise, restart \S+ with seeds.* --nonvoter (\S+) (\S+) (\S+)`/, bringBack],
  [/^if it was removed, stop (\S+)/, retireIfRemoved],
  [/^if it is new, .* members add \S+ (\S+)/, add],
  [/^only if the cluster is new.* members add/, addEmptyServers],
  [/^start another voter|^add a voter on/, addAnotherVoter],
  [/^if (\S+) is permanently lost, (?:remove it on|.* members remove)/, removeIfLost],
  [/^if (\S+) (?:ever had data|lost its data or was reset).*#a-disk-is-lost/, replaceIfLost],
  [/^otherwise, reset (\S+),.*--accept-data-loss (\S+)/s, forceReset],
  [/^ONLY if (?:(\S+) is|they are) permanently lost.*#recovering-from-quorum/, recoverAny],
  [/^before any recovery, run status/, recoverNewest],
  [/#recover-with-go-servers/, recoverBesideGo],
  [/^(?:or )?enlarge the disk of (\S+),/, addSpace],
  [
    /^try a write.*#the-disk-is-full/,
    (scene) => onAll(addSpace)(scene, ...votersOf(scene).map(({ id }) => id)),
  ],
  // The operator waits between rounds, and runs `status` against every server in each.
  [/^(wait|check again|first follow|follow the advice|inspect|see docs|leave)/, nothing],
  [/^run \S+ .* status \S+`( on|, and follow)|query (one of them|another server)/, nothing],
  [/^(check that this is the Raft port|in a Node program|if that says)/, nothing],
  // These only explain, or warn.
  [/^check .* first, and do not recover|is not at its listed address/, nothing],
  [/^(A Raft node that lost|the intact voters must|a large state takes)/, nothing],
  [/^if this persists, read their logs/, nothing],
  // No run meets such a condition.
  [/^if (a reset left|the disk of)|^or (lower the retain|free the)/, nothing],
  [/^(otherwise, )?both clusters|lists none of the other voters|#all-data-is-gone/, nothing],
];

/** Follows a piece of advice, and returns whether that changed something. */
export async function carryOut(scene: Scene, advice: Advice): Promise<boolean> {
  if (typeof advice !== 'string' && advice.actions.length > 0) {
    let hasChanged = false;
    for (const action of advice.actions) {
      if (await ACTIONS[action](scene, ...advice.servers)) hasChanged = true;
    }
    return hasChanged;
  }
  const text = adviceText(advice);
  for (const [pattern, remedy] of WORDING) {
    const [match, ...words] = pattern.exec(text) ?? [];
    if (match !== undefined) return remedy(scene, ...words);
  }
  throw new Error(`the simulated operator needs a pattern for this advice: ${text}`);
}
