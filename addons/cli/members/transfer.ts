import { cliCommand } from '../../../internal/shell-command.ts';
import type { AdminStatus } from '../../admin/admin-status.ts';
import { waitAdvice } from '../../admin/diagnosis/advice.ts';
import { TRANSFER } from '../../admin/requests/members.ts';
import { Exit, Failure, refusal } from '../terminal/exit.ts';
import type { Prompter } from './prompter.ts';
import { preconditionOf, type Session } from './session.ts';
import { formatTolerance, isVoter, memberOf, toleranceOf, type View, viewOf } from './view.ts';

/**
 * Picks the next leader, preferring a voter with the admin API. Returns '' to let the leader choose
 * when all candidates have the API, or none does.
 */
export function pickSuccessor({ leader, running, withoutAdmin }: View): string {
  const others = leader.members.filter((one) => isVoter(one) && one.id !== leader.id);
  if (!others.some(({ id }) => withoutAdmin.has(id))) return '';
  return others.find(({ id }) => running.has(id) && !withoutAdmin.has(id))?.id ?? '';
}

/**
 * Transfers leadership to `id`, or to any other voter if `id` is empty. Returns the new leader's
 * status, or a follower's if the new leader has no admin API.
 */
export async function transferLeadership(
  session: Session,
  leader: AdminStatus,
  id: string,
  withoutAdmin?: View['withoutAdmin'],
): Promise<AdminStatus> {
  const error = await session.send(leader, TRANSFER, { ...preconditionOf(leader), id });
  const next = await session.waitForLeader(leader, ({ term }) => term > leader.term, withoutAdmin);
  if (next === null) throw session.unknownOutcome('no new leader has responded yet', error);
  if (id === '' ? next.leader !== leader.id : next.leader === id) return next;
  throw new Failure(Exit.Problem, `not done: ${next.leader} has won the election`);
}

/** `quorate transfer`. */
export async function transfer(session: Session, prompter: Prompter, given = ''): Promise<void> {
  const view = viewOf(await session.survey(), session.address);
  const { leader, running, catchingUp, withoutAdmin } = view;
  const id = given || pickSuccessor(view);
  if (id === leader.id) return prompter.print(`ok: ${id} is already the leader`);
  const others = leader.members.filter((member) => member.id !== leader.id);
  const wanted = id === '' ? others : [memberOf(leader.members, id)];
  const eligible = wanted.filter((member) => isVoter(member) && running.has(member.id));
  if (eligible.length === 0) {
    const behind = wanted.find((member) => catchingUp.has(member.id))?.id;
    if (behind !== undefined) throw refusal(`${behind} is catching up`, waitAdvice(behind));
    const why = wanted.some(isVoter) ? 'is not responding' : 'is a nonvoter';
    const reason = id === '' ? 'no other voter is responding' : `${id} ${why}, so it cannot lead`;
    throw refusal(reason, cliCommand('status', session.address));
  }
  const names = eligible.map((member) => member.id).join(' or ');
  prompter.print(`Leadership will move from ${leader.id} to ${names}; writes pause briefly.`);
  prompter.print(
    `Membership is unchanged, and ${formatTolerance(toleranceOf(leader.members, running))}.`,
  );
  if (eligible.every((member) => withoutAdmin.has(member.id))) {
    prompter.print(
      `${names} does not respond to the CLI, so further changes from the CLI will fail.`,
    );
  }
  await prompter.requireConfirmation('Transfer leadership?');
  prompter.print(
    `done: ${(await transferLeadership(session, leader, id, withoutAdmin)).leader} is the leader`,
  );
}
