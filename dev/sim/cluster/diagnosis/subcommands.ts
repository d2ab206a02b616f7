/** The CLI's own code for the subcommands that change a cluster. Each returns its error, or `null`. */
import { allowReset } from '../../../../addons/admin/reset/allow-reset.ts';
import { readStoreData } from '../../../../addons/admin/reset/stored-data.ts';
import { withAdminClient } from '../../../../addons/admin/reset/with-admin-client.ts';
import { changeMembers } from '../../../../addons/cli/members/change.ts';
import { nameGone } from '../../../../addons/cli/members/gone.ts';
import type { RequestedChange } from '../../../../addons/cli/members/plan.ts';
import type { Prompter } from '../../../../addons/cli/members/prompter.ts';
import { Session } from '../../../../addons/cli/members/session.ts';
import { snapshot } from '../../../../addons/cli/members/snapshot.ts';
import { transfer } from '../../../../addons/cli/members/transfer.ts';
import { findRecoveryBlocker } from '../../../../addons/cli/recovery-checks.ts';
import { queryFormerMembers } from '../../../../addons/cli/survey/former-members.ts';
import { survivorIn } from '../../../../addons/cli/survivor.ts';
import { randomInteger } from '../../../../internal/random.ts';
import { isError } from '../../../../internal/type-guards.ts';
import type { ServerAddress, ServerID } from '../../../../raft/configuration.ts';
import { RECOVERY, writeRecord } from '../../../../raft/ports/stable.ts';
import type { Raft } from '../../../../raft/raft.ts';
import type { Host } from '../machines.ts';
import { type CLI, OPERATOR_ADDRESS, runCLI } from '../status.ts';
import type { Deployment } from './deployment.ts';

/** The default of `--timeout`. */
const TIMEOUT_MS = 30_000;
const YES: Prompter = { print() {}, requireConfirmation: async () => {} };

/** Begins the error of a `recover` whose question the operator cannot answer with yes. */
export const NOT_LOST = 'not lost, but unreachable:';

type Outcome = Promise<Error | null>;

async function report(deployment: Deployment, what: string, pending: Promise<unknown>): Outcome {
  const result = await deployment.settle(pending.then(() => null));
  deployment.note(`${what}: ${result?.message ?? 'done'}`);
  deployment.count(`${what.split(' ')[0]} ${result === null ? 'done' : 'refused'}`);
  return result;
}

function inSession(
  deployment: Deployment,
  what: string,
  address: ServerAddress,
  command: (session: Session) => Promise<void>,
): Outcome {
  const host = deployment.machineAt(address);
  const from = host === undefined ? OPERATOR_ADDRESS : deployment.terminalFor(host);
  const run = ({ connection }: CLI) => command(new Session(connection, address, TIMEOUT_MS));
  return report(deployment, `${what} through ${address}`, runCLI(deployment.world, from, run));
}

function changeInCode(raft: Raft, { action, id, address = '' }: RequestedChange) {
  if (action === 'remove') return raft.removeServer(id);
  return action === 'add' ? raft.addVoter(id, address) : raft.addNonvoter(id, address);
}

/** `quorate members`. As the manual says, a leader without the admin API needs a call in its code. */
export function members(deployment: Deployment, address: ServerAddress, change: RequestedChange) {
  const what = `${change.action} ${change.id}`;
  const host = deployment.machineAt(address);
  const server = host?.running;
  if (host === undefined || !server || deployment.hasAdmin(host)) {
    return inSession(deployment, what, address, (session) => changeMembers(session, YES, change));
  }
  const call = server.process.sleep(0).then(() => changeInCode(server.raft, change));
  return report(deployment, `${what} on ${host.id}`, call);
}

/** `quorate members gone`. */
export function gone(deployment: Deployment, address: ServerAddress, ids: readonly ServerID[]) {
  return inSession(deployment, `gone ${ids}`, address, (session) =>
    nameGone(session, YES, ids, {}),
  );
}

/** `quorate transfer`. */
export function transferTo(deployment: Deployment, address: ServerAddress, id: ServerID) {
  return inSession(deployment, `transfer to ${id}`, address, (one) => transfer(one, YES, id));
}

/** `quorate snapshot`. */
export function snapshotOn(deployment: Deployment, address: ServerAddress, id: ServerID) {
  return inSession(deployment, `snapshot ${id}`, address, (one) => snapshot(one, YES, id));
}

/** Runs a subcommand on the machine of a stopped server. */
async function onDisk(
  deployment: Deployment,
  name: string,
  host: Host,
  command: (cli: CLI) => Promise<unknown>,
): Outcome {
  deployment.world.network.powerOn(host.address);
  const pending = runCLI(deployment.world, host.address, command);
  const error = await report(deployment, `${name} ${host.id}`, pending);
  host.disk.crash('kill');
  return error;
}

/** `quorate recover`. The operator confirms the unreachable members for which `isLost` is true. */
export function recover(deployment: Deployment, host: Host, isLost: (id: ServerID) => boolean) {
  return onDisk(deployment, 'recover', host, async ({ process, connection }) => {
    const store = await host.openStore(process);
    const [newest = null] = await (await host.openSnapshots(process)).list();
    const survivor = await survivorIn({ logs: store, stable: store }, newest, []);
    if (survivor.members.length === 0) throw new Error('this server has no cluster data');
    const responses = await queryFormerMembers(connection, survivor);
    const blocker = findRecoveryBlocker(survivor, responses);
    if (blocker !== null) throw new Error(blocker);
    const responded = responses.flatMap(({ status }) => (isError(status) ? [] : status.id));
    const unconfirmed = responses
      .map(({ member }) => member)
      .filter(({ id }) => id !== host.id && !responded.includes(id) && !isLost(id))
      .map(({ id, address }) => `${id} at ${address}`);
    if (unconfirmed.length > 0) throw new Error(`${NOT_LOST} ${unconfirmed.join(', ')}`);
    const clusterID = String(randomInteger(host.random, 0, 2 ** 31)).padStart(16, 'e');
    await writeRecord(store, RECOVERY, { clusterID, hasBegun: false });
  });
}

/** The checks of `quorate reset`, which also remove the member. The caller discards the data. */
export function reset(deployment: Deployment, host: Host, acceptDataLoss = '') {
  return onDisk(deployment, 'reset', host, async ({ process, stream }) => {
    const store = await host.openStore(process);
    const data = await readStoreData(store, await host.openSnapshots(process));
    const addresses = deployment.running.map(({ address }) => address);
    const request = { id: host.id, addresses, acceptDataLoss, isClosed: async () => false };
    await withAdminClient(stream, process, (ask) => allowReset(data, { ...request, ask }, false));
  });
}
