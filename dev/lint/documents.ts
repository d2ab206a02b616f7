import { posix } from 'node:path';

/** The lines of a document; those of its fenced blocks are empty. */
function proseOf(text: string): string[] {
  return text.replace(/^```[\s\S]*?^```$/gm, (block) => block.replace(/[^\n]/g, '')).split('\n');
}

/** Links of a document to files that are not there. */
export function brokenLinks(
  document: string,
  text: string,
  exists: (path: string) => boolean,
): string[] {
  return proseOf(text).flatMap((line, i) =>
    [...line.matchAll(/\]\(([^)#]+)(?:#[^)]*)?\)/g)]
      .filter(([, link = '']) => !/^[a-z]+:/.test(link))
      .map(([, link = '']) => posix.join(posix.dirname(document), link))
      .filter((path) => !exists(path))
      .map((path) => `${document}:${i + 1}: links to ${path}, which is not there`),
  );
}

/** What `#` links to a heading by, as GitHub and npm name it. */
function anchorOf(heading: string): string {
  const words = heading.toLowerCase().replace(/[^\p{L}\p{N}\p{M} _-]/gu, '');
  return words.trim().replaceAll(' ', '-');
}

/** Links to headings that are not there, within `texts`. */
export function brokenAnchors(texts: ReadonlyMap<string, string>): string[] {
  const anchors = new Map<string, Set<string>>();
  for (const [path, text] of texts) {
    const headings = proseOf(text).flatMap((line) => /^#+ (.*)$/.exec(line)?.[1] ?? []);
    anchors.set(path, new Set(headings.map(anchorOf)));
  }
  return [...texts].flatMap(([document, text]) =>
    [
      ...proseOf(text)
        .join('\n')
        .matchAll(/\]\(([^):#]*)#([^)]*)\)/g),
    ]
      .map(([, link = '', anchor = '']) => {
        const path = link === '' ? document : posix.join(posix.dirname(document), link);
        return { path, anchor };
      })
      .filter(({ path, anchor }) => anchors.get(path)?.has(anchor) === false)
      .map(({ path, anchor }) => `${document}: links to ${path}#${anchor}, which is not there`),
  );
}

/** What a document says is `name` in `file.ts`, and is not there. */
export function missingNames(
  document: string,
  text: string,
  read: (path: string) => string,
): string[] {
  const named = /`([\w.#]+)`\s+in\s+\[?`([\w./-]+\.ts)`/g;
  return [...proseOf(text).join('\n').matchAll(named)]
    .map(([, name = '', path = '']) => ({ name: name.replace(/^.*[.#]/, ''), path }))
    .filter(({ name, path }) => !new RegExp(`\\b${name}\\b`).test(read(path)))
    .map(({ name, path }) => `${document}: says that ${name} is in ${path}`);
}

/** Paths that a document names in `code` or links to and that are not there. */
export function brokenPaths(
  document: string,
  text: string,
  exists: (path: string) => boolean,
): string[] {
  const found = brokenLinks(document, text, exists);
  proseOf(text).forEach((line, i) => {
    for (const [, path = ''] of line.matchAll(
      /`([\w.-]+(?:\/[\w.-]+)*\/?\.(?:ts|mjs|md|json))`/g,
    )) {
      if (!exists(path)) found.push(`${document}:${i + 1}: names ${path}, which is not there`);
    }
  });
  return found;
}
