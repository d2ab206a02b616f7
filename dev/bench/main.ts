import process from 'node:process';
import { defaultRows, extraRows } from './plan/rows.ts';

/** Subcommands load lazily, because some need large packages. */
const COMMANDS = new Map<string, () => Promise<{ run(args: string[]): void | Promise<void> }>>([
  ['publish', () => import('./report/publish.ts')],
  ['instructions', () => import('./instructions/count.ts')],
]);

const ROWS = [...defaultRows(1), ...extraRows(1)].map(
  ({ id, name }) => `  ${id.padEnd(28)} ${name}`,
);

const USAGE = `npm run bench -- [OPTIONS]          compares quorate with hashicorp/raft
npm run bench -- publish [FILE]     writes the last full run, or FILE, to the docs
npm run bench -- instructions       counts instructions per write with Valgrind; --record saves them

  --only ID    only this row, such as heap/4k, or this group, such as heap; may be repeated
  --all        also run the group "more"
  --quick      short rounds and small states: shows that the harness works, measures nothing
  --rounds N   rounds of each contender, 5 by default; the slowest rows have fewer
  --seconds N  length of a round under load, 3 by default
  --scale N    multiplies the sizes in the group "cost" and in write/1k
  --json FILE  output file; a full run defaults to dev/bench/results.json
  --reuse-settings
               saves time: Go runs only with the settings that were fastest in the published run

${ROWS.join('\n')}`;

const args = process.argv.slice(2);
const command = COMMANDS.get(args[0] ?? '');
if (args.includes('--help')) console.log(USAGE);
else if (command === undefined) await (await import('./compare.ts')).run(args);
else await (await command()).run(args.slice(1));
