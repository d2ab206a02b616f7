import { pathToFileURL } from 'node:url';
import ts from 'typescript';

/** Where a function begins in a built file. */
export interface Place {
  readonly name: string;
  readonly url: string;
  readonly line: number;
  readonly column: number;
}

function isNamed(node: ts.Node): node is ts.Node & { readonly name: ts.Node } {
  return 'name' in node && node.name !== undefined;
}

/** The body of a declaration that is a function: `function f() {}`, `f() {}` or `f = () => {}`. */
function bodyOf(node: ts.Node): ts.Node | undefined {
  if (ts.isFunctionDeclaration(node) || ts.isMethodDeclaration(node)) return node.body;
  if (!ts.isPropertyDeclaration(node) && !ts.isVariableDeclaration(node)) return undefined;
  const { initializer } = node;
  return initializer && ts.isArrowFunction(initializer) ? initializer.body : undefined;
}

function membersOf(statement: ts.Statement): readonly ts.Node[] {
  if (ts.isClassDeclaration(statement)) return statement.members;
  return ts.isVariableStatement(statement) ? statement.declarationList.declarations : [statement];
}

/** Where the functions of a built file begin, by names such as `onPropose` and `MainLane.#pump`. */
export function placesIn(path: string, text: string): Place[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const url = pathToFileURL(path).href;
  return file.statements.flatMap((statement) => {
    const prefix = ts.isClassDeclaration(statement) ? `${statement.name?.text}.` : '';
    return membersOf(statement).flatMap((member) => {
      const body = bodyOf(member);
      if (body === undefined || !isNamed(member)) return [];
      const start = body.getStart() + (ts.isBlock(body) ? 1 : 0);
      const { line, character: column } = file.getLineAndCharacterOfPosition(start);
      return [{ name: `${prefix}${member.name.getText()}`, url, line, column }];
    });
  });
}
