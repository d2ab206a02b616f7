import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, sep } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../../root.ts';
import { CLAIMS } from './claims.ts';
import { DIFFERENCE_SCRIPTS } from './differences.ts';
import { PARITY_SCRIPTS } from './parity.ts';
import type { Script } from './script.ts';

const DIFFERENCES_PAGE = 'docs/migration/differences-from-go.md';
const DIRECTORIES = 'addons docs internal observer raft snapshot store testing transport'.split(
  ' ',
);
/** Tests, generated pages, and code whose docstrings never reach the published types. */
const IGNORED =
  /\.test\.ts$|^(docs\/(api|api-report)|raft\/(core|runtime)|testing\/sim\/(network|world)|internal\/msgpack|addons\/gossip\/wire)\//;
/** Matches "as in Go", "like Go's", "as Go does", "as in hashicorp/raft" and so on. */
const CLAIM = /\b(?:as|like) (?:(?:it|they) \w+ )?(?:in )?(?:Go|hashicorp\/raft)\b/gi;

function read(file: string): string {
  return readFileSync(join(ROOT, file), 'utf8');
}

/** Returns the text of a page, or the docstrings of a source file, on one line. */
function proseOf(file: string): string {
  const text = file.endsWith('.md')
    ? read(file)
    : read(file)
        .match(/\/\*\*.*?\*\//gs)
        ?.join('\n');
  return (text ?? '').replace(/^\s*(\*(?!\*)|>)/gm, '').replace(/\s+/g, ' ');
}

function documentedFiles(): string[] {
  const nested = DIRECTORIES.flatMap((directory) =>
    readdirSync(join(ROOT, directory), { recursive: true, encoding: 'utf8' }).map(
      (file) => `${directory}/${file.replaceAll(sep, '/')}`,
    ),
  );
  const files = [
    'README.md',
    'SECURITY.md',
    'index.ts',
    'typed.ts',
    'worker.ts',
    'browser.ts',
    ...nested,
  ];
  return files.filter((file) => /\.(md|ts)$/.test(file) && !IGNORED.test(file));
}

describe('the differences from Go', () => {
  const scripts: Script[] = Object.values({ ...DIFFERENCE_SCRIPTS, ...PARITY_SCRIPTS });
  const quoted = scripts.flatMap(({ differences = {} }) =>
    Object.values(differences).map(({ documented }) => documented),
  );

  it('have a script for each row of the first table', () => {
    const [table = ''] = /^(\|.*\n)+/m.exec(read(DIFFERENCES_PAGE)) ?? [];
    const rows = table.trimEnd().split('\n').slice(2);
    const situations = rows.map((row) => row.split('|')[1]?.trim() ?? '');
    expect(situations).toContain('A fatal error occurs');
    expect(situations.filter((situation) => !quoted.includes(situation))).toEqual([]);
  });

  it('include every difference that a script expects', () => {
    const page = proseOf(DIFFERENCES_PAGE);
    expect(quoted.filter((text) => !page.includes(text))).toEqual([]);
  });
});

describe('the claims that quorate behaves as Go does', () => {
  it('are all listed in claims.ts', () => {
    const unlisted = documentedFiles().flatMap((file) => {
      let prose = proseOf(file);
      for (const quote of Object.keys(CLAIMS[file] ?? {})) prose = prose.replace(quote, '…');
      return [...prose.matchAll(CLAIM)].map(
        ({ index }) => `${file}: ${prose.slice(Math.max(0, index - 70), index + 80)}`,
      );
    });
    expect(unlisted).toEqual([]);
  });

  it('still exist, as do the tests that they cite', () => {
    const stale = Object.entries(CLAIMS).flatMap(([file, claims]) =>
      Object.entries(claims).flatMap(([quote, check]) => {
        if (!proseOf(file).includes(quote)) return [`${file} does not say: ${quote}`];
        const test = typeof check === 'string' ? undefined : check.testedIn;
        return test === undefined || existsSync(join(ROOT, test)) ? [] : [`${test} is missing`];
      }),
    );
    expect(stale).toEqual([]);
  });
});
