import ts from 'typescript';
import { findNodes, type Source } from './source-tree.ts';

export const MAX_FUNCTION_LINES = 70;

/** The body of a `describe` is a heading with tests under it, not a function to be read. */
function isDescribeBody(node: ts.Node): boolean {
  const call = node.parent;
  return (
    call !== undefined &&
    ts.isCallExpression(call) &&
    /^describe\b/.test(call.expression.getText()) &&
    call.arguments.some((argument) => argument === node)
  );
}

/** A function fits on a screen. */
export function longFunctions(source: Source): string[] {
  const lineOf = (position: number) => source.ast.getLineAndCharacterOfPosition(position).line;
  return findNodes(source, (node) => {
    if (!ts.isFunctionLike(node) || isDescribeBody(node)) return undefined;
    const lines = lineOf(node.getEnd()) - lineOf(node.getStart(source.ast)) + 1;
    if (lines < MAX_FUNCTION_LINES) return undefined;
    return `a function of ${lines} lines, fewer than ${MAX_FUNCTION_LINES} wanted`;
  });
}

/** `{ ...{ a, b }, c }` and `[...[a, b], c]` only keep the formatter from counting the lines. */
export function packedLines(source: Source): string[] {
  return findNodes(source, (node) => {
    if (!ts.isSpreadAssignment(node) && !ts.isSpreadElement(node)) return undefined;
    const { expression } = node;
    const isLiteral =
      ts.isObjectLiteralExpression(expression) || ts.isArrayLiteralExpression(expression);
    return isLiteral ? 'a literal is spread: write its parts in its place' : undefined;
  });
}

/** The classes of which each realm has its own. Those that Node adds, such as `URL`, are shared. */
const OF_A_REALM = /^(\w*Error|\w*Array|ArrayBuffer|Buffer|Date|Map|Set|RegExp|Promise|Object)$/;

/** Under Jest, `instanceof Error` is false for the errors of Node. */
export function realmChecks(source: Source): string[] {
  return findNodes(source, (node) => {
    if (!ts.isBinaryExpression(node)) return undefined;
    if (node.operatorToken.kind !== ts.SyntaxKind.InstanceOfKeyword) return undefined;
    const name = node.right.getText();
    if (!(name in globalThis) || !OF_A_REALM.test(name)) return undefined;
    return `instanceof ${name}: use a guard of internal/shapes.ts`;
  });
}

const FILE_CHANGE = /^(rename|rm|rmdir|unlink|fsync|fdatasync)(Sync)?$/;

/** Finds what syncs, renames or removes a file without `internal/files/node-file-system.ts`. */
export function fileChanges(source: Source): string[] {
  if (!/['"]node:fs/.test(source.ast.text)) return [];
  return findNodes(source, (node) => {
    if (ts.isImportSpecifier(node)) {
      const { text } = node.propertyName ?? node.name;
      const isOfNode = node.parent.parent.parent.moduleSpecifier.getText().includes('node:fs');
      return isOfNode && FILE_CHANGE.test(text) ? text : undefined;
    }
    if (ts.isPropertyAssignment(node) && node.name.getText() === 'flush') return 'flush';
    if (!ts.isPropertyAccessExpression(node)) return undefined;
    const { text } = node.name;
    const isOfModule = /^fs\b/.test(node.expression.getText()) && FILE_CHANGE.test(text);
    const isOfHandle = /^(data)?sync$/.test(text) && /file|handle/i.test(node.expression.getText());
    return isOfModule || isOfHandle ? text : undefined;
  });
}

const FORBIDDEN_IN_CORE = new Set([
  'Promise',
  'PromiseLike',
  'Date',
  'console',
  'performance',
  'process',
  'crypto',
  'fetch',
  'setTimeout',
  'setInterval',
  'setImmediate',
  'queueMicrotask',
  'globalThis',
]);

function isPropertyName(node: ts.Identifier): boolean {
  const { parent } = node;
  if (ts.isPropertyAccessExpression(parent)) return parent.name === node;
  if (ts.isQualifiedName(parent)) return parent.right === node;
  if (ts.isShorthandPropertyAssignment(parent)) return false;
  return (
    (ts.isPropertyAssignment(parent) ||
      ts.isPropertySignature(parent) ||
      ts.isPropertyDeclaration(parent) ||
      ts.isMethodDeclaration(parent) ||
      ts.isMethodSignature(parent)) &&
    parent.name === node
  );
}

/** The rules of Raft are synchronous and know neither time nor chance. */
export function impurities(source: Source): string[] {
  return findNodes(source, (node) => {
    if (node.kind === ts.SyntaxKind.AsyncKeyword) return 'async';
    if (ts.isAwaitExpression(node)) return 'await';
    if (ts.isForOfStatement(node) && node.awaitModifier !== undefined) return 'for await';
    if (ts.isPropertyAccessExpression(node) && node.getText() === 'Math.random') {
      return 'Math.random';
    }
    if (ts.isIdentifier(node) && FORBIDDEN_IN_CORE.has(node.text) && !isPropertyName(node)) {
      return node.text;
    }
    return undefined;
  });
}
