import { join, posix } from 'node:path';
import {
  type Converter,
  DocumentReflection,
  MinimalSourceFile,
  normalizePath,
  type ProjectReflection,
} from 'typedoc';
import { allPaths, readText } from '../lint/source-tree.ts';
import { ROOT } from '../root.ts';
import { generatedPages } from './generated-pages.ts';

/** A Markdown file as a page of the site. */
export interface Guide {
  /** The path from the repository root. */
  readonly path: string;
  readonly url: string;
  readonly text: string;
  readonly page: DocumentReflection;
}

/** The page that lists all the others. */
export const INDEX = 'docs/README.md';

const GUIDE_PATH =
  /^(docs\/(?!api-report\/|maintainers\/).*|examples\/raft-kv\/README|CHANGELOG|SECURITY)\.md$/;
const LINK = /\[([^\]]+)\]\((?!\w+:|#)([^)#\s]+)[^)\s]*\)/g;
const LINKED_IMAGE = /\[(!\[[^\]]*\]\([^)]*\))\]\([^)]*\)/g;

/** Unlinks source files, which are not on the site, and images, whose links TypeDoc misses. */
function withoutDeadLinks(text: string): string {
  return text
    .replace(LINKED_IMAGE, '$1')
    .replace(LINK, (link, label: string, target: string) =>
      /\.(md|png|svg)$/.test(target) ? link : label,
    );
}

function titleOf(text: string): string | undefined {
  return text.match(/^# (.*)/)?.[1];
}

/**
 * Turns a generated page's title in italics into a link. A real link would be broken in the
 * repository and the npm package, which lack the page.
 */
function linkTitles(from: string, text: string, generated: ReadonlyMap<string, string>): string {
  return [...generated].reduce((linked, [path, page]) => {
    const title = titleOf(page);
    const link = `[${title}](${posix.relative(posix.dirname(from), path)})`;
    return linked.replaceAll(`*${title}*`, link);
  }, text);
}

/** Mirrors the directory structure of the repository. */
function urlOf(path: string): string {
  return path
    .replace(/README\.md$/, 'index.md')
    .toLowerCase()
    .replace(/\.md$/, '.html');
}

/** Adds the README as the home page, and one page per guide, titled by its heading. */
export function addGuides(converter: Converter, project: ProjectReflection): Guide[] {
  const generated = new Map([...generatedPages()].map(([path, text]) => [`docs/${path}`, text]));
  const read = (path: string) => {
    const markdown = generated.get(path) ?? readText(path);
    const text = linkTitles(path, withoutDeadLinks(markdown), generated);
    const file = normalizePath(join(ROOT, path));
    const source = new MinimalSourceFile(text, file);
    return { text, file, content: converter.parseRawComment(source, project.files).content };
  };
  const readme = read('README.md');
  project.readme = readme.content;
  project.files.registerReflectionPath(readme.file, project);

  const paths = [...allPaths().filter((path) => GUIDE_PATH.test(path)), ...generated.keys()];
  return paths.map((path) => {
    const { text, file, content } = read(path);
    const page = new DocumentReflection(titleOf(text) ?? path, project, content, {});
    project.addChild(page);
    project.registerReflection(page, undefined, file);
    return { path, url: urlOf(path), text, page };
  });
}
