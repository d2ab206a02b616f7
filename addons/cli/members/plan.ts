import { Configuration, ConfigurationChangeCommand, type Server } from '../../../index.ts';
import { escapeName, QUORATE } from '../../../internal/text.ts';
import { asError, NEW_ID_HINT, nextConfiguration } from '../../../raft/internal.ts';
import { addVoterAdvice, waitAdvice } from '../../admin/diagnosis/advice.ts';
import type { MemberChange } from '../../admin/requests/members.ts';
import { runbooksFor } from '../../admin/runbooks.ts';
import { refusal } from '../terminal/exit.ts';
import { formatTable } from '../terminal/format.ts';
import { formatTolerance, isVoter, memberOf, toleranceOf, type View } from './view.ts';

const COMMANDS = {
  add: ConfigurationChangeCommand.AddVoter,
  addNonvoter: ConfigurationChangeCommand.AddNonvoter,
  promote: ConfigurationChangeCommand.AddVoter,
  demote: ConfigurationChangeCommand.DemoteVoter,
  remove: ConfigurationChangeCommand.RemoveServer,
};

/** The change that the operator requested. `address` is set only for a new server. */
export type RequestedChange = Pick<MemberChange, 'action' | 'id'> & { readonly address?: string };

/** A change that has passed the CLI's checks. */
export interface Plan extends Required<RequestedChange> {
  readonly view: View;
  readonly after: readonly Server[];
}

/** Rejects suffrage changes for replicas, which would revert to their `voter` option. */
function rejectReplicaSuffrageChange({ action, id }: RequestedChange): void {
  if (action === 'add' || action === 'remove') return;
  const start = `${id} with voter: ${action === 'promote'}`;
  throw refusal(
    'a replica follows its "voter" option and would undo this change',
    action === 'addNonvoter' ? `start ${start}, and add it without --nonvoter` : `restart ${start}`,
  );
}

function membersAfter(
  { leader }: View,
  { action, id, address }: Required<RequestedChange>,
): Server[] {
  const change = { command: COMMANDS[action], serverID: id, serverAddress: address, prevIndex: 0 };
  try {
    return [...nextConfiguration(new Configuration(leader.members), 0, change).servers];
  } catch (error) {
    const holder = leader.members.find((one) => one.address === address && one.id !== id);
    throw refusal(
      asError(error).message,
      holder &&
        `if ${id} replaces ${holder.id}, remove ${holder.id} first: see ${runbooksFor(leader.isReplica).lostDisk}`,
    );
  }
}

/** Trims the ID of a server to add, unless a member has exactly that ID. */
function resolveID(members: readonly Server[], { id, address }: RequestedChange): string {
  const shown = escapeName(id);
  return address === undefined || members.some((one) => one.id === shown) ? shown : id.trim();
}

/** Plans a change. Throws if it is invalid or would cause quorum loss. */
export function planChange(view: View, given: RequestedChange): Plan {
  const { leader, running, catchingUp } = view;
  const requested = { ...given, id: resolveID(leader.members, given) };
  const { action, id, address = memberOf(leader.members, id).address } = requested;
  if (leader.isReplica) rejectReplicaSuffrageChange(requested);
  if (action === 'promote' && !running.has(id) && !catchingUp.has(id)) {
    throw refusal(`${id} is not responding, so it would count as a failed voter`, `start ${id}`);
  }
  const after = membersAfter(view, { action, id, address });
  // The leader adds a voter only if it responds.
  const willRun = new Set(action === 'add' ? [...running, id] : running);
  if (toleranceOf(after, willRun) < 0) {
    const voters = after.filter(isVoter);
    const down = voters.map((voter) => voter.id).filter((voter) => !willRun.has(voter));
    const count = `${voters.length - down.length} of ${voters.length} voters would be running with their data`;
    const empty = down.find((voter) => catchingUp.has(voter));
    const advice =
      empty === undefined ? `start or remove ${down.join(', ')} first` : waitAdvice(empty);
    throw refusal(`writes would stop: only ${count}, which is not a quorum`, advice);
  }
  const plan = { action, id, address, view, after };
  const hasAdminAPI = (one: Server): boolean =>
    running.has(one.id) && !view.withoutAdmin.has(one.id);
  if (needsTransfer(plan) && !after.filter(isVoter).some(hasAdminAPI)) {
    const reason = `another voter must become leader first, but only ${id} responds to the CLI`;
    const advice = `run "${QUORATE} transfer", then make the change from the new leader's application code`;
    throw refusal(reason, advice);
  }
  return plan;
}

/** True if a leader's status already reflects the planned change. */
export function isApplied(
  { action, id, after, view }: Plan,
  { members, unfound }: Pick<View['leader'], 'members' | 'unfound'>,
): boolean {
  if (action === 'addNonvoter' && unfound.includes(id)) return false;
  const [wanted, found] = [after, members].map((list) => list.find((one) => one.id === id));
  const hasSuffrage = view.leader.isReplica || wanted?.suffrage === found?.suffrage;
  return wanted?.address === found?.address && hasSuffrage;
}

/** True if the plan removes or demotes the leader. */
export function needsTransfer({ action, id, view }: Plan): boolean {
  return id === view.leader.id && (action === 'remove' || action === 'demote');
}

/** Returns whether a server is a voter, nonvoter or non-member. */
export function suffrageLabel(members: readonly Server[], id: string): string {
  const member = members.find((server) => server.id === id);
  if (member === undefined) return 'non-member';
  return isVoter(member) ? 'voter' : 'nonvoter';
}

/** Formats the membership and failure tolerance before and after the change. */
export function formatPlan(plan: Plan): string[] {
  const { action, id, address, after } = plan;
  const { leader, running, catchingUp } = plan.view;
  const stateOf = (name: string): string => {
    if (name === leader.id) return 'leader';
    if (running.has(name)) return 'running';
    if (catchingUp.has(name)) return 'CATCHING UP';
    return leader.members.some((member) => member.id === name) ? 'UNAVAILABLE' : 'new';
  };
  const ids = new Set([...leader.members, ...after].map((member) => member.id));
  const rows = [...ids].map((name) => [
    name,
    name === id ? address : memberOf(after, name).address,
    stateOf(name),
    suffrageLabel(leader.members, name),
    suffrageLabel(after, name) + (name === id ? '  <-' : ''),
  ]);
  const willRun = new Set([...running, id]);
  const now = formatTolerance(toleranceOf(leader.members, running));
  const afterward = formatTolerance(toleranceOf(after, willRun));
  const isNewReplica = leader.isReplica && action === 'add';
  const mayBeReplaced = leader.isReplica && action === 'remove' && !running.has(id);
  const warning = `If ${id} rejoins with an empty directory, destroy its original one: starting that can lose writes.`;
  return [
    ...formatTable([['server', 'address', 'state', 'now', 'afterward'], ...rows]),
    now === afterward ? `Both now and afterward, ${now}.` : `Now ${now}. Afterward ${afterward}.`,
    ...(needsTransfer(plan) ? [`${id} will transfer leadership first.`] : []),
    ...(mayBeReplaced ? [warning] : []),
    ...(isNewReplica ? [`${id} will be a nonvoter if it was started with voter: false.`] : []),
  ];
}

/** Returns what is left to do after a change. */
export function adviceAfter({ action, id, view, after }: Plan): string[] {
  if (action !== 'remove') return [];
  const { leader, running } = view;
  if (leader.isReplica) {
    return [`unless you want ${id} back, keep it stopped: a restarted replica tries to rejoin`];
  }
  if (leader.unfound.includes(id)) {
    return [`unless ${id} belongs to a cluster that this one was copied from, keep it stopped`];
  }
  const voters = after.filter(isVoter);
  const next = voters.find((one) => running.has(one.id));
  const needsVoter = voters.length === 2 && next !== undefined;
  return [
    `stop ${id} if it is still running, and keep it stopped`,
    ...(needsVoter
      ? [`two voters cannot tolerate a failure: ${addVoterAdvice(next.address)}`]
      : []),
    ...(running.has(id) ? [] : [NEW_ID_HINT]),
  ];
}
