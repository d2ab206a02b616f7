import { posix } from 'node:path';
import { DocumentReflection, type ProjectReflection } from 'typedoc';
import { readText } from '../lint/source-tree.ts';

/** The language to highlight, by file extension. */
const LANGUAGES: Readonly<Record<string, string>> = {
  '.ts': 'ts',
  '.js': 'js',
  '.mjs': 'js',
  '.json': 'json',
  '.yml': 'yaml',
  '.yaml': 'yaml',
};

/** An example's source file as a page of the site. */
export interface SourcePage {
  /** The path from the repository root. */
  readonly path: string;
  readonly url: string;
  readonly page: DocumentReflection;
}

/** Returns the source files in `examples/` that the Markdown texts cite in inline code. */
function citedSources(texts: readonly string[]): string[] {
  const cited = texts.flatMap((text) => text.match(/(?<=`)examples\/[\w./-]+(?=`)/g) ?? []);
  return [...new Set(cited)].filter((path) => posix.extname(path) in LANGUAGES);
}

/** Adds a page for each cited source file. These pages stay out of the navigation and the search. */
export function addSources(project: ProjectReflection, texts: readonly string[]): SourcePage[] {
  return citedSources(texts).map((path) => {
    // A doc comment in the file may contain a fence of three backticks.
    const code = `\`\`\`\`${LANGUAGES[posix.extname(path)]}\n${readText(path)}\`\`\`\``;
    const page = new DocumentReflection(
      path,
      project,
      [
        { kind: 'text', text: `# ${path}\n\n` },
        { kind: 'code', text: code },
      ],
      {},
    );
    project.addChild(page);
    project.registerReflection(page, undefined, undefined);
    return { path, url: `${path}.html`, page };
  });
}
