import { readText } from '../tidy/source-tree.ts';

/** A function that docs/one-write.md names, and its file. */
export interface Hop {
  readonly name: string;
  readonly path: string;
}

const [, ...sections] = readText('docs/one-write.md').split(/^## (?=\d)/m);

/** The parts of docs/one-write.md, each with the functions of its table in order. */
export const parts = sections.map((section) => ({
  title: section.split('\n', 1)[0] ?? '',
  hops: [...section.matchAll(/^\| `([\w.#]+)` \| \[`.+?`\]\(\.\.\/([\w/.-]+)\) \|/gm)].map(
    ([, name = '', path = '']): Hop => ({ name, path }),
  ),
}));
