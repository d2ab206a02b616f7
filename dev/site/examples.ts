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
  /** The symbols that its heading names: `newRaft`, `Raft.apply`. */
  readonly names: readonly string[];
  readonly markdown: string;
}

/** All sections of those pages. */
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

/** The comment that the site shows for a symbol; of overloads, that of the first. */
export function commentOf(symbol: DeclarationReflection): Comment | undefined {
  return symbol.getAllSignatures()[0]?.comment ?? symbol.comment;
}

/** Adds each example to the symbols that it names. A method of `Raft` is one of `RaftNode`, too. */
export function addExamples(converter: Converter, project: ProjectReflection): void {
  const symbols = symbolsOf(project);
  for (const { path, names, markdown } of sharedExamples()) {
    const file = new MinimalSourceFile(markdown, normalizePath(join(ROOT, path)));
    const { content } = converter.parseRawComment(file, project.files);
    for (const name of new Set(
      names.flatMap((one) => [one, one.replace(/^Raft\./, 'RaftNode.')]),
    )) {
      const symbol = symbols.get(name);
      const comment = symbol && commentOf(symbol);
      if (comment === undefined) throw new Error(`${path}: expected a public name, got ${name}`);
      comment.blockTags.push(new CommentTag('@example', [...content]));
    }
  }
}
