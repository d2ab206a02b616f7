import process from 'node:process';

/** Each is loaded when it is asked for: some need large packages. */
const COMMANDS = new Map<string, () => Promise<{ run(args: string[]): void | Promise<void> }>>([
  ['publish', () => import('./report/publish.ts')],
  ['replicas', () => import('./replicas/main.ts')],
  ['profile', () => import('./profile/main.ts')],
  ['micro', () => import('./micro/write-parts.ts')],
  ['crc64', () => import('./micro/crc64.ts')],
]);

const USAGE = `npm run bench -- [OPTIONS]          compares quorate with hashicorp/raft
npm run bench -- publish [FILE]     puts the newest results, or those of FILE, into the pages
npm run bench -- replicas [OPTIONS] locks and the map; --beside DIR adds another built checkout
npm run bench -- profile [OPTIONS]  what the processors do during each row; needs perf and root
npm run bench -- micro              what the parts of a write cost
npm run bench -- crc64              how fast the checksum of a snapshot is

  --quick      small rows, in two minutes: shows that the harness works, measures nothing
  --only TEXT  only rows with this text in their name, or with one of several such texts
  --rounds N   rounds of each contender, 5 by default; up to ten times as many failovers
  --seconds N  length of a round under load, 5 by default, 10 with processes that just started
  --json FILE  where the figures go, by default those of a whole run to dev/bench/results/DATE.json`;

const args = process.argv.slice(2);
const command = COMMANDS.get(args[0] ?? '');
if (args.includes('--help')) console.log(USAGE);
else if (command === undefined) await (await import('./compare.ts')).run(args);
else await (await command()).run(args.slice(1));
