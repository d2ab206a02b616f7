import type { Server } from '../../../index.ts';
import { printable } from '../../../internal/text.ts';
import { isError } from '../../../internal/type-guards.ts';
import type { AdminStatus } from '../../admin/admin-status.ts';
import { labelAdvice } from '../../admin/diagnosis/advice.ts';
import { CHANGE_MEMBERS } from '../../admin/requests/members.ts';
import { Exit, Failure, refusal } from '../terminal/exit.ts';
import {
  adviceAfter,
  formatPlan,
  isApplied,
  needsTransfer,
  type Plan,
  planChange,
  type RequestedChange,
  suffrageLabel,
} from './plan.ts';
import type { Prompter } from './prompter.ts';
import { preconditionOf, type Session } from './session.ts';
import { pickSuccessor, transferLeadership } from './transfer.ts';
import { viewOf } from './view.ts';

const QUESTIONS = {
  add: (id: string) => `Add ${id}?`,
  addNonvoter: (id: string) => `Add ${id} as a nonvoter?`,
  remove: (id: string) => `Remove ${id}?`,
  promote: (id: string) => `Promote ${id} to voter?`,
  demote: (id: string) => `Demote ${id} to nonvoter?`,
};

function describeMembership(members: readonly Server[], id: string): string {
  const suffrage = suffrageLabel(members, id);
  return `${id} is ${suffrage === 'non-member' ? 'not a member' : `a ${suffrage}`}`;
}

/** The leader adds a nonvoter even if it is down, so the CLI checks that it is reachable. */
async function assertReachable(session: Session, { id, address }: Plan): Promise<void> {
  const [asked] = (await session.survey(address)).servers;
  if (asked !== undefined && !('error' in asked.response)) return;
  throw refusal(`${id} is not responding at ${address}`, `start ${id} first`);
}

/**
 * Determines the outcome of a change whose response was lost. The change is conditional on a term
 * and a configuration, so it cannot happen once either is superseded. The exception is an invited
 * replica, which can join at any time.
 */
async function findOutcome(
  session: Session,
  plan: Plan,
  asked: AdminStatus,
  error: Error,
): Promise<readonly Server[]> {
  const isInvitation = asked.isReplica && plan.action === 'add';
  const isSuperseded = ({ term, configurationIndex }: AdminStatus): boolean =>
    !isInvitation && (term > asked.term || configurationIndex > asked.configurationIndex);
  const isDecisive = (status: AdminStatus) => isApplied(plan, status) || isSuperseded(status);
  const leader = await session.waitForLeader(asked, isDecisive);
  if (leader === null) throw session.unknownOutcome('the change may still take effect', error);
  if (isApplied(plan, leader)) return leader.members;
  const text = `not done: ${describeMembership(leader.members, plan.id)} (${printable(error.message)})`;
  throw new Failure(Exit.Problem, `${text}\ndo: run the command again`);
}

async function perform(session: Session, plan: Plan): Promise<readonly Server[]> {
  const { action, id, address, view } = plan;
  const leader = needsTransfer(plan)
    ? await transferLeadership(session, view.leader, pickSuccessor(view))
    : view.leader;
  const change = { ...preconditionOf(view.leader), term: leader.term, action, id, address };
  const response = await session.send(leader, CHANGE_MEMBERS, change);
  return isError(response) ? await findOutcome(session, plan, leader, response) : response;
}

/** Runs `quorate members`: previews, confirms and executes a change, then reports the outcome. */
export async function changeMembers(
  session: Session,
  prompter: Prompter,
  requested: RequestedChange,
): Promise<void> {
  const view = viewOf(await session.survey(), session.address);
  const plan = planChange(view, requested);
  const { action, id } = plan;
  const { members } = view.leader;
  if (isApplied(plan, view.leader))
    return prompter.print(`ok: ${describeMembership(members, id)} already`);
  if (action === 'addNonvoter') await assertReachable(session, plan);
  for (const line of formatPlan(plan)) prompter.print(line);
  await prompter.requireConfirmation(QUESTIONS[action](id));
  prompter.print(`done: ${describeMembership(await perform(session, plan), id)}`);
  for (const advice of adviceAfter(plan)) prompter.print(labelAdvice(advice));
}
