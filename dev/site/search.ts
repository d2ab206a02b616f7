import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DocumentReflection, type IndexEvent, type RouterTarget, Slugger } from 'typedoc';
import { KEYWORDS, RESULT_TITLES } from './contents.ts';
import type { GoNames } from './go-names.ts';
import type { Guide } from './guides.ts';
import { ROW_NAME } from './links.ts';

/** Pages whose headings should not outrank the guides or the API symbols that they name. */
const SECONDARY_PAGE = /^CHANGELOG|api-parity|reference\/configuration/;

/** A section or table row that can appear as a search result. */
export interface SearchTarget {
  readonly title: string;
  readonly anchor: string;
  readonly text: string;
}

/** Returns the table rows that start with an error code or metric name, anchored by that name. */
export function namedRows(markdown: string): SearchTarget[] {
  const rows = markdown.matchAll(new RegExp(`^[|] \`(${ROW_NAME})\` [|].*`, 'gm'));
  return [...rows].map(([text, name = '']) => ({ title: name, anchor: name, text }));
}

/** The text under each heading, beginning with the title of the page. */
export function sections(markdown: string): SearchTarget[] {
  const slugger = new Slugger({ lowercase: true });
  const headings = [...markdown.matchAll(/^```[\s\S]*?^```|^#+ (.*)/gm)].filter(([, it]) => it);
  return headings.map(({ 1: heading = '', index }, at) => {
    const title = heading.replace(/\[(.*?)\]\(.*?\)/g, '$1').replaceAll('`', '');
    const text = markdown.slice(index, headings[at + 1]?.index);
    return { title, anchor: slugger.slug(title), text };
  });
}

/**
 * Shortens "How do I add a node?" to "Add a node". TypeDoc ranks a result up to ten times higher if
 * its title starts with the query, and readers search for the task rather than the whole question.
 */
function resultTitle(heading: string): string {
  return (RESULT_TITLES[heading] ?? heading).replace(
    /^How do I (.)(.*)\?$/,
    (_, initial: string, rest: string) => initial.toUpperCase() + rest,
  );
}

/**
 * Adds Go names, guide sections and table rows to the search index. TypeDoc indexes only
 * reflections, so each section or row gets a synthetic one, whose URL is added to `urls`.
 */
export function extendSearch(
  index: IndexEvent,
  guides: readonly Guide[],
  goNames: GoNames,
  urls: Map<RouterTarget, string>,
): void {
  const add = (result: IndexEvent['searchResults'][number], fields: Record<string, string>) => {
    const keywords = KEYWORDS[result.isDocument() ? result.name : result.getFullName()];
    if (keywords !== undefined) result.relevanceBoost = 6;
    index.searchResults.push(result);
    index.searchFields.push({ ...fields, keywords: keywords ?? '' });
  };
  const symbols = index.searchResults.splice(0).filter((result) => result.isDeclaration());
  index.searchFields.length = 0;
  // lunr divides by a field's length relative to the average, which for keywords is nearly 0.
  Object.assign(index.searchFieldWeights, { go: 5, heading: 100, values: 1, keywords: 1500 });
  for (const symbol of symbols) {
    // Among symbols with the same name, rank `Raft` members first and inherited members last.
    if (symbol.signatures) symbol.relevanceBoost = 1.2;
    if (symbol.inheritedFrom || symbol.implementationOf) symbol.relevanceBoost = 0.3;
    if (symbol.parent?.name === 'Raft') symbol.relevanceBoost = 2;
    const values = symbol.type?.type === 'union' ? String(symbol.type) : '';
    add(symbol, { go: goNames.get(symbol) ?? '', values });
  }
  for (const { page, path, url, text } of guides) {
    const [top, ...others] = sections(text);
    // TypeDoc favors one-word names, which buries headings, so index those in a field of their own.
    const headingField = (title: string) => ({
      heading: SECONDARY_PAGE.test(path) ? '' : title,
    });
    page.relevanceBoost = 3;
    add(page, { document: top?.text ?? text, ...headingField(page.name) });
    for (const target of [...others, ...namedRows(text)]) {
      const result = new DocumentReflection(resultTitle(target.title), page, [], {});
      result.relevanceBoost = 2;
      urls.set(result, `${url}#${target.anchor}`);
      add(result, {
        document: target.text,
        ...(others.includes(target) && headingField(target.title)),
      });
    }
  }
}

/**
 * Ranks whole words above parts of words. TypeDoc searches for `*word*`, so "disk full" would find
 * "Diskless workers" first. It has no option for the query, so this edits the site's copy of its
 * script.
 */
export function preferWholeWords(siteDirectory: string): void {
  const path = join(siteDirectory, 'assets/main.js');
  const script = readFileSync(path, 'utf8');
  // Only plain words are boosted, because punctuation has a meaning in lunr's query syntax.
  const edited = script.replace(
    /`\*\$\{(\w+)\}\*`/,
    (substring, word: string) => `(/^\\w+$/.test(${word}) ? ${word} + '^10 ' : '') + ${substring}`,
  );
  if (edited === script) throw new Error(`cannot find the search query in ${path}`);
  writeFileSync(path, edited);
}
