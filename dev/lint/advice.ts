import ts from 'typescript';
import type { Source } from './source-tree.ts';

const VERB = '(?:empty|delete|move|wipe|erase|remove|clear)';
const OWNER = String.raw`(?:the|its|their|your|this|that|these|those|all|each|every)(?: [\w'-]+){0,2}`;
const DATA = '(?:director(?:y|ies)|folders?|volumes?|disks?|databases?|data)';

/** The ways in which advice has told a person to get rid of data by hand. */
const BY_HAND = new RegExp(
  [
    String.raw`(?<!\b(?:never|not|may|an|is|are|browsers?) )\b${VERB} ${OWNER} ${DATA}\b`,
    String.raw`\b(?:its|their) data (?:removed|deleted|erased)\b`,
    String.raw`\b(?:empty|wipe|erase) (?:it|them|those|a server|this server)\b`,
    String.raw`\bmove (?:it|them) (?:away|aside)\b`,
    String.raw`\bstart\b[^.]{0,60}\b(?:with|on) (?:an )?empty director(?:y|ies)\b(?! while)`,
    String.raw`\brm -r|\bmv \S*data|\bdelete pvc`,
  ].join('|'),
  'gi',
);

/** The phrases of a text that say to empty, delete or move data without a command that checks. */
export function harmfulAdvice(text: string): string[] {
  return text.replaceAll('*', '').replaceAll(/\s+/g, ' ').match(BY_HAND) ?? [];
}

/** What a source can say to a person: its strings, joined where `+` or a value parts them. */
export function stringsOf({ ast }: Source): string {
  const parts: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node)) parts.push(node.text);
    ts.forEachChild(node, visit);
  };
  visit(ast);
  return parts.join(' ');
}
