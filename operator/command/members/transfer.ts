import type { NodeStatus } from '../../../raft/node-status.ts';
import { TRANSFER } from '../../requests/members.ts';
import { Exit, Failure, refusal } from '../terminal/exit.ts';
import type { Dialogue } from './dialogue.ts';
import { type Session, shownOf } from './session.ts';
import { isVoter, memberOf, shownTolerance, toleranceOf, viewOf } from './view.ts';

/** Lets `id` lead, or any other voter if it is empty. Returns the new leader. */
export async function moveLeadership(
  session: Session,
  leader: NodeStatus,
  id: string,
): Promise<NodeStatus> {
  const error = await session.send(leader, TRANSFER, { ...shownOf(leader), id });
  const next = await session.untilLeader(leader, ({ term }) => term > leader.term);
  if (next === null) throw session.unknown('no new leader has answered yet', error);
  if (id === '' ? next.id !== leader.id : next.id === id) return next;
  throw new Failure(Exit.Problem, `not done: ${next.id} has won the election`);
}

/** `quorate transfer`. */
export async function transfer(session: Session, dialogue: Dialogue, id = ''): Promise<void> {
  const { leader, running } = viewOf(await session.survey(), session.address);
  if (id === leader.id) return dialogue.print(`ok: ${id} leads already`);
  const others = leader.members.filter((member) => member.id !== leader.id);
  const wanted = id === '' ? others : [memberOf(leader.members, id)];
  const fit = wanted.filter((member) => isVoter(member) && running.has(member.id));
  if (fit.length === 0) {
    const why = wanted.some(isVoter) ? 'does not answer' : 'has no vote';
    const reason = id === '' ? 'no other voter answers' : `${id} ${why}, so it cannot lead`;
    throw refusal(reason, `npx quorate status ${session.address}`);
  }
  const names = fit.map((member) => member.id).join(' or ');
  dialogue.print(`${leader.id} leads now. Afterwards ${names} leads; writes pause for a moment.`);
  dialogue.print(`The members stay, and ${shownTolerance(toleranceOf(leader.members, running))}.`);
  await dialogue.expectYes('Transfer the leadership?');
  dialogue.print(`done: ${(await moveLeadership(session, leader, id)).id} leads`);
}
