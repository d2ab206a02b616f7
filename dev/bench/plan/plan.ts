import { parseArgs } from 'node:util';
import { type Effort, secondsOf } from './estimate.ts';
import { allRows, DISCOVERY, quickRows, type Row } from './rows.ts';

const QUICK_SECONDS = 0.5;
/** To see that ours and Go's come to the same results. */
const CHECK_SECONDS = 15;
/** Some of the members are simulated, and all of them first find each other. */
export const DISCOVERY_FACTOR = 3;
/** How long each size of a cluster is measured in which members find each other. */
const DISCOVERY_SECONDS = { full: 20, quick: 2 };

/** What a run is to do. */
export interface Plan extends Effort {
  readonly rows: readonly Row[];
  /** Seconds for the row of discovery; 0 to leave it out. */
  readonly discoverySeconds: number;
  readonly json: string | null;
}

/** Reads the value of an option. @throws Error unless it is a number above 0 */
export function positive(name: string, text: string): number {
  const value = Number(text);
  if (value > 0 && Number.isFinite(value)) return value;
  throw new Error(`--${name}: expected a number above 0, got ${text}`);
}

/** Reads the command line. @throws Error that says what is wrong with it */
export function planOf(args: string[]): Plan {
  const text = { type: 'string' } as const;
  const { values } = parseArgs({
    args,
    options: {
      quick: { type: 'boolean' },
      only: { type: 'string', multiple: true },
      rounds: text,
      seconds: text,
      json: text,
    },
  });
  const { quick = false, only = [''], json, rounds, seconds } = values;
  const known = quick ? quickRows() : allRows();
  const all = [...known.map(({ name }) => name), DISCOVERY];
  for (const part of only) {
    if (all.some((name) => name.includes(part))) continue;
    const names = all.map((name) => `  ${name}`).join('\n');
    throw new Error(`--only: no row has ${JSON.stringify(part)} in its name; there are\n${names}`);
  }
  const isWanted = (name: string): boolean => only.some((part) => name.includes(part));
  const rows = known.filter(({ name }) => isWanted(name));
  const secondsOr = (usual: number): number =>
    positive('seconds', seconds ?? String(quick ? QUICK_SECONDS : usual));
  const today = new Date().toISOString().slice(0, 10);
  return {
    rows,
    discoverySeconds: isWanted(DISCOVERY) ? DISCOVERY_SECONDS[quick ? 'quick' : 'full'] : 0,
    rounds: Math.ceil(positive('rounds', rounds ?? (quick ? '1' : '5'))),
    length: {
      seconds: secondsOr(5),
      coldSeconds: secondsOr(10),
      warmUpSeconds: quick ? QUICK_SECONDS : 1,
    },
    json: json ?? (quick || values.only !== undefined ? null : `dev/bench/results/${today}.json`),
  };
}

/** About how many seconds a run takes. */
export function secondsOfRun({ rows, discoverySeconds, ...effort }: Plan): number {
  const measured = rows.reduce((sum, row) => sum + secondsOf(row, effort), 0);
  return (rows.length > 0 ? CHECK_SECONDS : 0) + measured + discoverySeconds * DISCOVERY_FACTOR;
}
