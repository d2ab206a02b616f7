import { changeMembers } from '../members/change.ts';
import type { RequestedChange } from '../members/plan.ts';
import { type ChangeFlags, withChangeFlags, withSession } from '../members/prompter.ts';
import { snapshot } from '../members/snapshot.ts';
import { transfer } from '../members/transfer.ts';
import { addSubcommand, type Program } from './subcommand.ts';

const ADD_EXAMPLE = 'members add 10.0.0.1:7400 d 10.0.0.4:7400';
const MEMBER_ACTIONS = [
  ['remove', 'remove a member, running or dead'],
  ['promote', 'make a nonvoter a voter'],
  ['demote', 'make a voter a nonvoter, which still replicates all writes'],
] as const;

/** Adds `quorate members` and its four subcommands. */
export function addMembers({ command, terminal }: Program): void {
  const change = (address: string, flags: ChangeFlags, requested: RequestedChange): Promise<void> =>
    withSession(terminal, address, flags, (session, dialogue) =>
      changeMembers(session, dialogue, requested),
    );
  const description = 'add, remove, promote or demote a member';
  const members = addSubcommand(command, 'members', description, ADD_EXAMPLE);
  const usage = 'add <address> <new-id> <new-address>';
  withChangeFlags(addSubcommand(members, usage, 'add a running server', ADD_EXAMPLE))
    .option('--nonvoter', 'replicate all writes, but do not count toward quorum')
    .action((address, id, newAddress, flags) => {
      const action = flags.nonvoter ? 'addNonvoter' : 'add';
      return change(address, flags, { action, id, address: newAddress });
    });
  for (const [action, what] of MEMBER_ACTIONS) {
    const example = `members ${action} 10.0.0.1:7400 c`;
    withChangeFlags(addSubcommand(members, `${action} <address> <id>`, what, example)).action(
      (address, id, flags) => change(address, flags, { action, id }),
    );
  }
}

/** Adds `quorate transfer`. */
export function addTransfer({ command, terminal }: Program): void {
  const description = 'transfer leadership to another voter';
  const subcommand = addSubcommand(
    command,
    'transfer <address> [id]',
    description,
    'transfer 10.0.0.1:7400 b',
  );
  withChangeFlags(subcommand).action((address, id, flags) =>
    withSession(terminal, address, flags, (session, dialogue) => transfer(session, dialogue, id)),
  );
}

/** Adds `quorate snapshot`. */
export function addSnapshot({ command, terminal }: Program): void {
  const description = 'take a snapshot on a server and compact its log';
  const subcommand = addSubcommand(
    command,
    'snapshot <address> [id]',
    description,
    'snapshot 10.0.0.1:7400 b',
  );
  withChangeFlags(subcommand).action((address, id, flags) =>
    withSession(terminal, address, flags, (session, dialogue) => snapshot(session, dialogue, id)),
  );
}
