import { posix } from 'node:path';

/** Matches an error code or a metric name. */
export const ROW_NAME = String.raw`E[A-Z0-9_]+|raft[._][\w.]+`;

/** Adds an anchor to each table row that starts with an error code or a metric name. */
export function anchorRows(html: string): string {
  const row = new RegExp(String.raw`<tr>\s*<td>(?=<code>(${ROW_NAME})</code></td>)`, 'g');
  return html.replace(row, '<tr id="$1"><td>');
}

/**
 * Links inline code that matches a key of `targets`, except to the page or table row that it is in.
 * URLs are relative to the site root.
 */
export function linkNames(url: string, html: string, targets: ReadonlyMap<string, string>): string {
  const linkOrName = /<a\s.*?<\/a>|<code>([^<]+)<\/code>/gs;
  const linkPart = (part: string): string => {
    const row = /^<tr id="([^"]+)"/.exec(part)?.[1];
    return part.replace(linkOrName, (whole, name: string | undefined) => {
      const target = targets.get(name ?? '');
      if (target === undefined || target === url || name === row) return whole;
      return `<a href="${posix.relative(posix.dirname(url), target)}">${whole}</a>`;
    });
  };
  return html
    .split(/(?=<tr id="|<\/tr>)/)
    .map(linkPart)
    .join('');
}

/** Links the error code that begins an anchored row to the page in `classes`, if it has one. */
export function linkErrorRows(
  url: string,
  html: string,
  classes: ReadonlyMap<string, string>,
): string {
  const firstCell = /(?<=<tr id="\w+"><td>)<code>\w+<\/code>/g;
  return html.replace(firstCell, (code) => linkNames(url, code, classes));
}

const PAPER = 'https://raft.github.io/raft.pdf';
const THESIS = 'https://web.stanford.edu/~ouster/cgi-bin/papers/OngaroPhD.pdf';

const SECTION = String.raw`§\d+(?:\.\d+)*`;
const CITATION = new RegExp(
  [
    // Text that must not contain a link, markup, and sections of other documents.
    String.raw`<(a|code|head|script)\b.*?</\1>|<[^>]*>|RFC\s+\d+,?\s+${SECTION}`,
    String.raw`((?:Raft|Ongaro's)\s+thesis(?!,?\s+§)|\bthesis,?\s+(?:${SECTION}|chapter\s+\d+)|${SECTION}\s+of\s+the\s+thesis)`,
    String.raw`(${SECTION}(?:\s+of\s+the\s+paper)?|Raft\s+paper)`,
  ].join('|'),
  'gs',
);

/** Links citations: "thesis §6.4" to Ongaro's thesis, and a bare "§5.2" to the Raft paper. */
export function linkCitations(html: string): string {
  return html.replace(CITATION, (whole, _tag, thesis?: string, paper?: string) => {
    if (thesis) return `<a href="${THESIS}" title="Diego Ongaro's Raft thesis">${whole}</a>`;
    return paper ? `<a href="${PAPER}" title="The Raft paper">${whole}</a>` : whole;
  });
}

/**
 * Reports links to missing files, missing anchors, and files that are neither pages nor assets.
 *
 * @param files the whole site by path; only the text of HTML files is read
 * @param searchURLs the URLs in the search index
 */
export function brokenLinks(
  files: ReadonlyMap<string, string>,
  searchURLs: Iterable<string>,
): string[] {
  const values = (html: string, attribute: string) => {
    const tags = html.replace(/(<script[^>]*>).*?<\/script>/gs, '$1');
    const matches = tags.matchAll(new RegExp(`<[^<>]*?\\s(?:${attribute})="([^"]*)"`, 'g'));
    return [...matches].map(([, value = '']) => value);
  };
  const anchors = new Map([...files].map(([path, html]) => [path, new Set(values(html, 'id'))]));
  const check = (from: string, link: string): string[] => {
    if (/^\w+:/.test(link)) return [];
    const [file = '', anchor = ''] = decodeURI(link).split('#');
    const path = file === '' ? from : posix.join(posix.dirname(from), file);
    if (!files.has(path)) return [`${from}: ${link} points to a missing file`];
    if (!/\.(html|css|js|png|svg)$/.test(path)) return [`${from}: ${link} points to a raw file`];
    const exists = anchor === '' || !path.endsWith('.html') || anchors.get(path)?.has(anchor);
    return exists ? [] : [`${from}: ${link} points to a missing anchor`];
  };
  const inPages = [...files].flatMap(([path, html]) =>
    values(html, 'href|src').flatMap((link) => check(path, link)),
  );
  return [...new Set(inPages), ...[...searchURLs].flatMap((url) => check('search', url))];
}
