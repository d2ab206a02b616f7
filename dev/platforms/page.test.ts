import { expect, it } from 'vitest';
import { readText } from '../lint/source-tree.ts';
import { ROWS } from './rows.ts';

const page = readText('docs/where-it-runs.md');
const TABLE_ROW = /^\| [^|]*\| ([^|]+) \| ([^|]+) \|$/gm;
const listed = [...page.matchAll(TABLE_ROW)].slice(2);

/** What is tested beside the rows, each with a step that tests it. */
const EACH_COMMIT = {
  Linux: 'npm test',
  'Node.js 20.19': 'use_node 20.19',
  'Node.js 24': 'use_node 24',
  Chromium: 'strace chromium',
  npm: 'npm run pack:check',
  'esbuild and Vite, for a page': 'npm run pack:check',
  'TypeScript in ES modules': 'npm run pack:check',
  Vitest: 'npm test',
};
const EACH_NIGHT = { 'Node.js 22': 'use_node 22', Firefox: 'firefox-esr' };

const namesThatAre = (status: string) =>
  new Set(listed.filter((cells) => cells[2] === status).map((cells) => cells[1]));

it('the page calls tested what the scripts run, and nothing else', () => {
  expect(new Set(listed.map((cells) => cells[2]))).toEqual(
    new Set(['tested on each commit', 'tested each night', 'not tested']),
  );
  expect(namesThatAre('tested on each commit')).toEqual(new Set(Object.keys(EACH_COMMIT)));
  const nightly = [...Object.keys(EACH_NIGHT), ...ROWS.map(({ name }) => name)];
  expect(namesThatAre('tested each night')).toEqual(new Set(nightly));
  for (const step of Object.values(EACH_COMMIT)) expect(readText('.ci/run')).toContain(step);
  for (const step of [...Object.values(EACH_NIGHT), "\nstep 'npm run platforms'\n"]) {
    expect(readText('.ci/long')).toContain(step);
  }
});

it('the page has the settings that the rows use', () => {
  for (const { setting, build, start, files = {} } of ROWS) {
    if (setting === undefined) continue;
    expect([build, start, ...Object.values(files)].join()).toContain(setting);
    expect(page).toContain(setting);
  }
});
