/**
 * How much code there is, and how much of it one write passes: `npm run size`. It counts lines with
 * code on them, without tests, comments, blank lines and imports.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { functionsOfWrite } from './cluster.ts';

const FOLDERS = ['raft', 'transport', 'store', 'snapshot', 'internal', 'testing'];

function codeLines(text: string): number {
  const file = ts.createSourceFile('', text, ts.ScriptTarget.Latest, true);
  const lines = new Set<number>();
  const visit = (node: ts.Node): void => {
    if (ts.isImportDeclaration(node) || ts.isJSDoc(node)) return;
    const parts = node.getChildren(file);
    for (const part of parts) visit(part);
    if (parts.length > 0 || node.getWidth(file) === 0) return;
    const first = file.getLineAndCharacterOfPosition(node.getStart(file)).line;
    const last = file.getLineAndCharacterOfPosition(node.getEnd()).line;
    for (let line = first; line <= last; line += 1) lines.add(line);
  };
  visit(file);
  return lines.size;
}

function linesIn(folder: string): number {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.endsWith('.test.ts'))
    .map((name) => codeLines(readFileSync(join(folder, name), 'utf8')))
    .reduce((sum, lines) => sum + lines, 0);
}

const called = await functionsOfWrite();

function calledIn(folders: readonly string[]): string {
  const names = called.filter((name) => folders.some((one) => name.includes(`/dist/${one}/`)));
  const files = new Set(names.map((name) => name.split(' ', 1)[0]));
  return `${names.length.toString().padStart(4)} functions in ${files.size} files`;
}

console.log('             code lines   called by one write');
for (const folder of FOLDERS) {
  const lines = linesIn(folder).toLocaleString('en').padStart(10);
  console.log(`${folder.padEnd(13)}${lines}   ${calledIn([folder])}`);
}
console.log(`${'raft + store'.padEnd(23)}   ${calledIn(['raft', 'store'])}`);
const forNode = linesIn('store') - linesIn('store/indexeddb');
console.log(`store without the one for browsers: ${forNode.toLocaleString('en')} code lines`);
