import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PinnedResults } from './search.ts';

/** Browser code that the edits call. */
const HELPERS = String.raw`
function pinRank(query, result) {
  const positions = pinnedResults.get(query) ?? [];
  const rank = positions.indexOf(Number(result.ref));
  return rank === -1 ? positions.length : rank;
}

// How well a variable's name suggests a symbol's owner, such as "quorate/cluster.ClusterMember".
function resemblance(variable, owner) {
  const [module, type = ''] = owner.toLowerCase().split('.');
  const name = variable.toLowerCase();
  if (name === type) return 4;
  if (name.length < 3) return 0;
  return (type.includes(name) ? 2 : 0) + (module.endsWith(name) ? 1 : 0);
}

// The index has no word such as "cluster.join", so add the symbols that are named "join". Those
// whose owner resembles "cluster" come first, and the others last.
function withMembers(query, rows, results) {
  const [, variable, member] = query.match(/(\w+)\??\.(\w+)$/) ?? [];
  // A metric's name, such as "raft.apply", has the same form.
  if (member === undefined || rows.some(({ name }) => name === query)) return results;
  const members = rows
    .map(({ name, parent = '' }, ref) => ({ name, parent, ref: String(ref), score: 0 }))
    .filter(({ name, parent }) => name === member && /^quorate\S*$/.test(parent))
    .map((result) => ({ ...result, resemblance: resemblance(variable, result.parent) }))
    .sort((first, second) => first.parent.length - second.parent.length);
  const isNew = ({ ref }, others) => !others.some((other) => other.ref === ref);
  const likely = members.filter((result) => result.resemblance > 0);
  const found = [...likely, ...results.filter((result) => isNew(result, likely))];
  return [...found, ...members.filter((result) => isNew(result, found))];
}

function compareResults(query, first, second) {
  return (
    pinRank(query, first) - pinRank(query, second) ||
    (second.resemblance ?? 0) - (first.resemblance ?? 0)
  );
}

// Splits and trims words as the index does, and escapes lunr's query syntax. Whole words rank above
// parts of words, or "disk full" would find "Diskless workers" first.
function toLunrQuery(text) {
  const terms = text
    .split(/[\s*-]+/)
    .map((word) => word.replace(/^\W+|\W+$/g, '').replace(/[:^~+\\]/g, '\\$&'))
    .filter((word) => word !== '')
    .map((word) => word + '^10 *' + word + '*');
  // An empty query would match every page, and no indexed word is a lone period.
  return terms.join(' ') || '.';
}

function openFirstResultOnEnter(input, results, search) {
  let isLoaded = false;
  let isWaiting = false;
  const open = () => {
    // The list lags behind the typing, so it may belong to an earlier query.
    search();
    results.querySelector('a')?.click();
  };
  input.addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' || event.isComposing) return;
    if (!isLoaded) isWaiting = true;
    else if (!results.querySelector('[aria-selected=true]')) open();
  });
  // An early Enter waits for the index, unless the reader changes the query or leaves the search.
  const cancel = () => (isWaiting = false);
  input.addEventListener('input', cancel);
  for (const type of ['cancel', 'close']) input.closest('dialog').addEventListener(type, cancel);
  input.addEventListener('indexload', () => {
    isLoaded = true;
    if (isWaiting) open();
    else search();
    cancel();
  });
}

// A link to the current page loads nothing, so the dialog would stay open.
document.getElementById('tsd-search-results').addEventListener('click', (event) => {
  if (!event.target.closest('a') || event.ctrlKey || event.metaKey || event.shiftKey) return;
  document.getElementById('tsd-search').dispatchEvent(new Event('cancel'));
});
`;

/** Edits the site's copy of TypeDoc's script, which has no options for the query or the ranking. */
export function editSearchScript(siteDirectory: string, pinned: PinnedResults): void {
  const path = join(siteDirectory, 'assets/main.js');
  let script = readFileSync(path, 'utf8');
  const edit = (pattern: RegExp, replace: (code: string, ...groups: string[]) => string) => {
    if (!pattern.test(script)) throw new Error(`cannot find ${pattern} in ${path}`);
    script = script.replace(pattern, replace);
  };
  // lunr joins each edge's label and node ID without a separator, so it confuses some words that
  // contain digits. A query that matches one of the invented words then throws.
  edit(/(\w+)=\1\+\w+\+\w+\.id\b/, (key) => `${key}+','`);
  // Search for `Config` when given `raft.Config`, and for `apply` when given `apply()` or
  // `raft.apply(data)`. Metric names, such as `raft.apply`, continue in lowercase and are not calls.
  // Drop a final colon or question mark, because TypeDoc boosts titles that start with the query.
  edit(
    /\.value\.trim\(\)/,
    (query) => String.raw`${query}.replace(/^raft\.(?=[A-Z]|\w+\()|(?<=\w)(\(.*|[:?]$)/g, '')`,
  );
  edit(/(\w+)\.split\(" "\)\.map\([^;]*?\.join\(" "\)/, (_, query) => `toLunrQuery(${query})`);
  edit(
    /(toLunrQuery\((\w+)\);\w+=)((\w+)\.index\.search\(\w+\))/,
    (_, before, query, search, state) =>
      `${before}withMembers(${query},${state}.data.rows,${search})`,
  );
  edit(
    /\w+\.addEventListener\("input",\w+\(\(\)=>\{(\w+\((\w+),(\w+),\w+,\w+\))\},200\)\)/,
    (listen, search, results, input) =>
      `${listen},openFirstResultOnEnter(${input},${results},()=>${search})`,
  );
  // TypeDoc ignores what is typed before its index has loaded, and then clears the status line.
  edit(
    /\.Index\.load\(\w+\.index\),\w+\.innerHTML=""/,
    (load) =>
      `${load},document.getElementById('tsd-search-input').dispatchEvent(new Event('indexload'))`,
  );
  // After the sort by score, move the pinned results and the likely members to the top.
  edit(
    /(\w+)=\w+\.value\.trim\(\).*?\.sort\(\(\w+,\w+\)=>\w+\.score-\w+\.score\)/s,
    (search, query) => `${search}.sort((first, second) => compareResults(${query}, first, second))`,
  );
  script += `\nconst pinnedResults = new Map(${JSON.stringify([...pinned])});\n${HELPERS}`;
  writeFileSync(path, script);
}
