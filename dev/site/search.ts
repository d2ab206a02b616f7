import {
  DeclarationReflection,
  DocumentReflection,
  type IndexEvent,
  ReflectionKind,
  type Router,
  type RouterTarget,
  Slugger,
} from 'typedoc';
import { KEYWORDS } from './contents.ts';
import type { GoNames } from './go-names.ts';
import type { Guide } from './guides.ts';
import { ROW_NAME } from './links.ts';

/** Pages whose headings should not outrank the guides or API symbols that they name or add to. */
const SECONDARY_PAGE =
  /^CHANGELOG|api-parity|benchmark-results|replicas\/(backup|cli|deployment|disaster|limits|troubleshooting)/;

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
      const result = new DocumentReflection(target.title, page, [], {});
      result.relevanceBoost = 2;
      urls.set(result, `${url}#${target.anchor}`);
      add(result, {
        document: target.text,
        ...(others.includes(target) && headingField(target.title)),
      });
    }
  }
}

/** Maps a query to the positions in the search index that come first, best first. */
export type PinnedResults = ReadonlyMap<string, readonly number[]>;

/** Orders the symbols that share a name. For example, `AddVoter` is a method and a constant. */
function precedence([symbol, goName]: [DeclarationReflection, string]): number {
  if (goName.startsWith('Raft.')) return 2;
  if (goName.includes('.')) return symbol.inheritedFrom || symbol.implementationOf ? 5 : 4;
  const isConstant = symbol.kindOf(ReflectionKind.Property);
  if (isConstant) return 3;
  // Of a type and a value with the same name, the value's page lists the constants.
  return symbol.kindOf(ReflectionKind.TypeAlias) ? 1 : 0;
}

/** Indexes a constant such as `ServerSuffrage.Voter`, which TypeDoc omits. Returns its position. */
function indexConstant(
  index: IndexEvent,
  constant: DeclarationReflection,
  router: Router,
  urls: Map<RouterTarget, string>,
): number {
  const owner = constant.parent?.parent;
  if (!owner?.kindOf(ReflectionKind.Variable)) {
    throw new Error(`${constant.getFullName()} is missing from the search index`);
  }
  const result = new DeclarationReflection(constant.name, ReflectionKind.Variable, owner);
  // Keep `Leader` and `Voter` below the guides in a search for the ordinary word.
  result.relevanceBoost = 0.1;
  urls.set(result, router.getFullUrl(owner));
  index.searchFields.push({});
  return index.searchResults.push(result) - 1;
}

/** Pins each error code to its row in the error reference. Guides have rows for some codes, too. */
export function pinErrorCodes(index: IndexEvent, reference: Guide): PinnedResults {
  const codes = new Set(namedRows(reference.text).map(({ title }) => title));
  return new Map(
    index.searchResults.flatMap(({ name, parent }, position) => {
      if (parent !== reference.page || !codes.has(name)) return [];
      return [name, name.toLowerCase()].map((query) => [query, [position]] as const);
    }),
  );
}

/**
 * Pins each Go name to its counterpart. A member is pinned as both `Raft.Apply` and `Apply`. Names
 * such as `Log` are also common words, so weights that rank them first would bury the guides.
 */
export function pinGoNames(
  index: IndexEvent,
  goNames: GoNames,
  router: Router,
  urls: Map<RouterTarget, string>,
): PinnedResults {
  const pinned = new Map<string, number[]>();
  for (const [symbol, name] of [...goNames].sort((a, b) => precedence(a) - precedence(b))) {
    let position = index.searchResults.indexOf(symbol);
    if (position === -1) position = indexConstant(index, symbol, router, urls);
    for (const query of new Set([name, name.replace(/^\w+\./, '')])) {
      pinned.set(query, [...(pinned.get(query) ?? []), position]);
    }
  }
  return pinned;
}
