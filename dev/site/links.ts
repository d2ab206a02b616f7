import { posix } from 'node:path';

/** An error code, or a metric. */
export const ROW_NAME = String.raw`E[A-Z0-9_]+|raft[._][\w.]+`;

/** Gives an anchor to each row that begins with such a name. */
export function anchorRows(html: string): string {
  const row = new RegExp(String.raw`<tr>\s*<td>(?=<code>(${ROW_NAME})</code></td>)`, 'g');
  return html.replace(row, '<tr id="$1"><td>');
}

/** Makes a link of each name in backticks that `targets` has. URLs are from the site's root. */
export function linkNames(url: string, html: string, targets: ReadonlyMap<string, string>): string {
  const linkOrName = /<a\s.*?<\/a>|<code>([^<]+)<\/code>/gs;
  return html.replace(linkOrName, (whole, name: string | undefined) => {
    const target = targets.get(name ?? '');
    if (target === undefined || target === url) return whole;
    return `<a href="${posix.relative(posix.dirname(url), target)}">${whole}</a>`;
  });
}

/**
 * Lists the links that lead to no file, to no anchor, or to a file that is neither page nor asset.
 *
 * @param files the whole site by path; only the text of HTML files is read
 * @param searchURLs where the search leads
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
    if (!files.has(path)) return [`${from}: ${link} leads to no file`];
    if (!/\.(html|css|js|png|svg)$/.test(path)) return [`${from}: ${link} leads to a raw file`];
    const isThere = anchor === '' || !path.endsWith('.html') || anchors.get(path)?.has(anchor);
    return isThere ? [] : [`${from}: ${link} leads to no anchor`];
  };
  const inPages = [...files].flatMap(([path, html]) =>
    values(html, 'href|src').flatMap((link) => check(path, link)),
  );
  return [...new Set(inPages), ...[...searchURLs].flatMap((url) => check('search', url))];
}
