import type { CommentDisplayPart, ProjectReflection, Reflection } from 'typedoc';
import { symbolsOf } from './examples.ts';

/** Points every `{@link}` whose target is a key of `targets` at the corresponding value. */
function redirectLinks(
  project: ProjectReflection,
  targets: ReadonlyMap<unknown, Reflection>,
): void {
  const parts = Object.values(project.reflections).flatMap(({ comment }) =>
    comment ? [...comment.summary, ...comment.blockTags.flatMap(({ content }) => content)] : [],
  );
  for (const part of parts) {
    if (part.kind !== 'inline-tag' || !targets.has(part.target)) continue;
    const target = targets.get(part.target);
    Object.assign(part, { target, text: part.text.replace(/^RaftNode\./, 'Raft.') });
  }
}

/**
 * Documents the members of `RaftNode` only on the page of `Raft`, and links to them from its own.
 *
 * The doc comments stay on the interface, because editors and TypeDoc let a class inherit them
 * from an interface, but not the reverse.
 */
export function mergeRaftNode(project: ProjectReflection): void {
  const symbols = symbolsOf(project);
  const node = symbols.get('RaftNode');
  if (node?.comment === undefined) throw new Error('expected RaftNode to have a doc comment');
  const members = [...(node.children ?? [])];
  const targets = new Map<Reflection, Reflection>();
  const list: CommentDisplayPart[] = [];
  for (const member of members) {
    const target = symbols.get(`Raft.${member.name}`);
    if (target === undefined) throw new Error(`expected Raft to have ${member.name}`);
    for (const source of [member, ...member.getAllSignatures()]) targets.set(source, target);
    for (const one of [target, ...target.getAllSignatures()]) delete one.implementationOf;
    list.push(
      {
        kind: 'text',
        text: list.length === 0 ? '\n\nIts members are documented on `Raft`: ' : ', ',
      },
      { kind: 'inline-tag', tag: '@linkcode', text: member.name, target },
    );
  }
  redirectLinks(project, targets);
  for (const member of members) project.removeReflection(member);
  delete node.groups;
  node.comment.summary.push(...list, { kind: 'text', text: '.' });
}
