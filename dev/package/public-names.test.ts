import { join } from 'node:path';
import ts from 'typescript';
import { expect, it } from 'vitest';
import { readText } from '../lint/source-tree.ts';
import { ROOT } from '../root.ts';

const { exports } = JSON.parse(readText('package.json'));
const entryPoints = Object.entries<{ types?: string }>(exports).flatMap(([subPath, { types }]) =>
  types === undefined ? [] : [{ name: `quorate${subPath.slice(1)}`, file: join(ROOT, types) }],
);

/** The built declarations, as a user's compiler reads them without `skipLibCheck`. */
const program = ts.createProgram(
  entryPoints.map(({ file }) => file),
  {
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
    module: ts.ModuleKind.NodeNext,
    strict: true,
    types: ['node'],
  },
);
const declarations = program
  .getSourceFiles()
  .filter(({ fileName }) => !fileName.includes('/node_modules/'));

it('the declarations compile, although internal members are removed from them', () => {
  const errors = declarations.flatMap((file) =>
    program
      .getSemanticDiagnostics(file)
      .map(
        (error) => `${file.fileName}: ${ts.flattenDiagnosticMessageText(error.messageText, '')}`,
      ),
  );
  expect(errors).toEqual([]);
});

it('the declarations have nothing that is marked as internal', () => {
  const marked = declarations.filter(({ text }) => text.includes('@internal'));
  expect(declarations.length).toBeGreaterThan(entryPoints.length);
  expect(marked.map(({ fileName }) => fileName)).toEqual([]);
});

it('the package exports the names of public-names.txt; `--update` writes it anew', async () => {
  const checker = program.getTypeChecker();
  const lines = entryPoints.flatMap(({ name, file }) => {
    const source = program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`expected ${file}; build first`);
    const names = checker.getExportsOfModule(module).map((symbol) => `  ${symbol.name}`);
    return [name, ...names.sort()];
  });
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('public-names.txt');
});
