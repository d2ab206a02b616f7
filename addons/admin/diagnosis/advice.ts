import type { ServerID } from '../../../index.ts';
import { QUORATE } from '../../../internal/text.ts';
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

/** The text to display for a line of advice. */
export function adviceText(advice: Advice): string {
  return typeof advice === 'string' ? advice : advice.text;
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
  const restart = `stop ${id}, run ${cliInvocation('reset', 'DIR')} there, and start it`;
  if (reference?.isReplica) return [step(`${restart}: it joins automatically`, ['reset'], [id])];
  const start = `${restart} without bootstrapCluster`;
  if (leader.status === null) return [`remove ${id} on ${leader.id}`, start, 'add it again'];
  return [
    cliInvocation('members', 'remove', leader.address, id),
    start,
    addMemberInvocation(leader.address, server),
  ];
}
