import type { Application } from 'typedoc';

/** A markdown-it token. The package ships no types. */
interface Token {
  readonly type: string;
  readonly content: string;
  attrs?: [name: string, value: string][] | null;
  children?: Token[] | null;
}

/** Includes inline code in heading anchors, as GitHub does. TypeDoc omits it by default. */
function keepCodeInHeadings({ tokens }: { tokens: Token[] }): void {
  for (const token of tokens.flatMap(({ children }) => children ?? [])) {
    if (token.type === 'code_inline') token.children = [{ type: 'text', content: token.content }];
  }
}

/** Labels each cell after a row's first with its column heading, which site.css shows in cards. */
function labelCells({ tokens }: { tokens: Token[] }): void {
  let headings: string[] = [];
  let column = 0;
  for (const [at, token] of tokens.entries()) {
    if (token.type === 'table_open') headings = [];
    if (token.type === 'tr_open') column = 0;
    if (token.type === 'th_open') {
      headings.push((tokens[at + 1]?.children ?? []).map(({ content }) => content).join(''));
    }
    if (token.type !== 'td_open') continue;
    const heading = headings[column];
    if (column > 0 && heading) token.attrs = [...(token.attrs ?? []), ['data-label', heading]];
    column++;
  }
}

/** Adds the site's rules to TypeDoc's Markdown parser. */
export function extendMarkdown(app: Application): void {
  app.options.setValue('markdownItLoader', (parser) => {
    // Otherwise a file name such as SECURITY.md is taken for a domain.
    parser.linkify.set({ fuzzyLink: false, fuzzyEmail: false });
    parser.core.ruler.push('code', keepCodeInHeadings);
    parser.core.ruler.push('labels', labelCells);
  });
}
