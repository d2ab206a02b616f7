import { changeMembers } from '../members/change.ts';
import { nameGone } from '../members/gone.ts';
import type { RequestedChange } from '../members/plan.ts';
import { type ChangeFlags, withChangeFlags, withSession } from '../members/prompter.ts';
import { snapshot } from '../members/snapshot.ts';
import { transfer } from '../members/transfer.ts';
import { addSubcommand, type Program } from './subcommand.ts';

const ADD_EXAMPLE = 'members add 10.0.0.1:7400 d 10.0.0.4:7400';
const GONE_EXAMPLE = 'members gone 10.0.0.1:7400 c';
const MEMBER_ACTIONS = [
  ['remove', 'remove a member, running or dead'],
  ['promote', 'make a nonvoter a voter'],
  ['demote', 'make a voter a nonvoter, which still replicates all writes'],
] as const;

/** Adds `quorate members` and its subcommands. */
export function addMembers({ command, terminal }: Program): void {
  const change = (address: string, flags: ChangeFlags, requested: RequestedChange): Promise<void> =>
    withSession(terminal, address, flags, (session, dialogue) =>
      changeMembers(session, dialogue, requested),
    );
  const description = 'add, remove, promote or demote a member, or name lost ones';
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
  const what = 'let voters that have moved elect a leader without these';
  withChangeFlags(addSubcommand(members, 'gone <address> <id...>', what, GONE_EXAMPLE))
    .option('--dry-run', 'print the plan without prompting or changing anything')
    .action((address, ids, flags) =>
      withSession(terminal, address, flags, (session, dialogue) =>
        nameGone(session, dialogue, ids, flags),
      ),
    );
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
