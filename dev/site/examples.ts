import { join } from 'node:path';
import {
  type Comment,
  CommentTag,
  type Converter,
  type DeclarationReflection,
  MinimalSourceFile,
  normalizePath,
  type ProjectReflection,
} from 'typedoc';
import { allPaths, readText } from '../lint/source-tree.ts';
import { ROOT } from '../root.ts';

/** A section of a page in `examples/reference/`. */
export interface SharedExample {
  readonly path: string;
  /** The symbols listed in the heading, such as `newRaft` or `Raft.apply`. */
  readonly names: readonly string[];
  readonly markdown: string;
}

/** Reads all sections in `examples/reference/`. */
export function sharedExamples(): SharedExample[] {
  const paths = allPaths().filter((path) => path.startsWith('examples/reference/'));
  return paths.flatMap((path) =>
    [...readText(path).matchAll(/^## (.*)\n((?:(?!## ).*\n)*)/gm)].map(
      ([, heading = '', body = '']) => ({
        path,
        names: heading.split(', '),
        markdown: body.trim(),
      }),
    ),
  );
}

/** The exports by name, and their members as `Owner.member`. */
export function symbolsOf(project: ProjectReflection): Map<string, DeclarationReflection> {
  const exported = (project.children ?? []).flatMap(({ children }) => children ?? []);
  const symbols = new Map<string, DeclarationReflection>();
  for (const symbol of exported.filter((one) => !one.isReference())) {
    symbols.set(symbol.name, symbol);
    for (const member of symbol.children ?? [])
      symbols.set(`${symbol.name}.${member.name}`, member);
  }
  return symbols;
}

/** Returns a symbol's displayed comment, using the first signature if it is overloaded. */
export function commentOf(symbol: DeclarationReflection): Comment | undefined {
  return symbol.getAllSignatures()[0]?.comment ?? symbol.comment;
}

/** Attaches each example to its symbols. */
export function addExamples(converter: Converter, project: ProjectReflection): void {
  const symbols = symbolsOf(project);
  for (const { path, names, markdown } of sharedExamples()) {
    const file = new MinimalSourceFile(markdown, normalizePath(join(ROOT, path)));
    const { content } = converter.parseRawComment(file, project.files);
    for (const name of names) {
      const symbol = symbols.get(name);
      const comment = symbol && commentOf(symbol);
      if (comment === undefined) throw new Error(`${path}: expected a public name, got ${name}`);
      comment.blockTags.push(new CommentTag('@example', [...content]));
    }
  }
}

/** Shows how to import and test for each class in the `errors` namespace, on the class's own page. */
export function addErrorExamples(project: ProjectReflection): void {
  for (const symbol of symbolsOf(project).get('errors')?.children ?? []) {
    const { name, comment } = symbol;
    const type = symbol.children?.find((member) => member.name === 'code')?.type;
    if (comment === undefined || type?.type !== 'literal') {
      throw new Error(`expected errors.${name} to have a doc comment and a literal code`);
    }
    const program = [
      "import { errors } from 'quorate';",
      '',
      'function handle(error: unknown): void {',
      `  // Go: err == raft.${name}`,
      `  if (error instanceof errors.${name}) {`,
      `    console.log(error.code); // ${type.value}`,
      '  }',
      '}',
    ].join('\n');
    const advice = `Every failed call gets a new instance, so use \`instanceof\`, not \`===\`. See \`${type.value}\` for what to do.`;
    comment.blockTags.push(
      new CommentTag('@example', [
        { kind: 'code', text: `\`\`\`ts\n${program}\n\`\`\`` },
        { kind: 'text', text: `\n\n${advice}` },
      ]),
    );
  }
}
