import type { ServerID } from '../../../index.ts';
import { printable, QUORATE } from '../../../internal/text.ts';
import type { ClusterView, ServerView } from './cluster-view.ts';
import type { Action, Advice, Step } from './diagnosis-types.ts';

/** The only files in a data directory that an operator may remove to free space. */
export const ASIDE_ADVICE =
  'if a reset left `aside` in the data directory, move it to another disk, or delete it if the ' +
  'other servers have all your data';

/** Creates a step. `text` must describe `actions` and identify `servers`. */
export function step(text: string, actions: readonly Action[], servers: readonly ServerID[]): Step {
  return { text, actions, servers };
}

/** Creates advice that is displayed as numbered steps under its precondition and warnings. */
export function procedure(
  precondition: string,
  substeps: readonly string[],
  actions: readonly Action[] = [],
  servers: readonly ServerID[] = [],
): Step {
  return { text: `${precondition}:`, substeps, actions, servers };
}

/** The text to display. Only substeps start a new line, so a server cannot forge one. */
export function adviceText(advice: Advice): string {
  if (typeof advice === 'string') return printable(advice);
  const { text, substeps = [] } = advice;
  return [text, ...substeps.map((one, i) => `${i + 1}. ${one}`)].map(printable).join('\n');
}

/** Formats advice with the CLI's `do:` label. */
export function labelAdvice(advice: Advice): string {
  return `do: ${adviceText(advice).replaceAll('\n', '\n    ')}`;
}

/** Returns both endpoints of the link from the leader to a server. */
export function withLeader({ leader }: ClusterView, id: ServerID): ServerID[] {
  return leader === null ? [id] : [leader.id, id];
}

/** Shell-quotes an argument: names come from other machines, and advice is pasted into shells. */
export function shellQuote(word: string): string {
  return /^[\w.:@/[\]-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

/** Formats a CLI invocation, in backticks. */
export function cliInvocation(...words: readonly string[]): string {
  return `\`${QUORATE} ${words.map(shellQuote).join(' ')}\``;
}

/** Formats the CLI invocation that adds a server through the leader at address `leader`. */
export function addMemberInvocation(leader: string, { id, address }: ServerView): string {
  return cliInvocation('members', 'add', leader, id, address);
}

/** Advice for removing a lost member; empty if there is no leader. */
export function removalAdvice({ leader }: ClusterView, { id }: ServerView): Advice[] {
  if (leader === null) return [];
  if (leader.status === null) return [`if ${id} is permanently lost, remove it on ${leader.id}`];
  return [
    step(
      `if ${id} is permanently lost: ${cliInvocation('members', 'remove', leader.address, id)}`,
      ['remove'],
      [id],
    ),
  ];
}

/**
 * Advice for restarting a server with an empty directory. A Raft node must be removed first,
 * because it forgets its votes. Empty if there is no leader, because the server may hold the last
 * copy of the data.
 */
export function replacementAdvice(
  { leader, reference }: ClusterView,
  server: ServerView,
): Advice[] {
  const { id } = server;
  if (leader === null) return [];
  const goal = `replace ${id}`;
  const reset = [`stop ${id}`, `run ${cliInvocation('reset', 'DIR')} there`];
  if (reference?.isReplica)
    return [procedure(goal, [...reset, `start ${id}: it joins automatically`], ['reset'], [id])];
  const [remove, add] =
    leader.status === null
      ? [`remove ${id} on ${leader.id}`, `add ${id} again`]
      : [
          `run ${cliInvocation('members', 'remove', leader.address, id)}`,
          `run ${addMemberInvocation(leader.address, server)}`,
        ];
  return [procedure(goal, [remove, ...reset, `start ${id} without bootstrapCluster`, add])];
}
