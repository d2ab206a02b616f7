import { type ContenderName, contenders } from './contenders.ts';
import type { Row } from './rows.ts';

// What two cores of a virtual machine needed; a faster one is ready earlier.
const START_SECONDS = 4;
const FILLED_BYTES_PER_SECOND = 80e6;
const FILLED_ENTRIES_PER_SECOND = 40_000;
const CAUGHT_UP_PER_SECOND = 60_000;
const INSTALLED_BYTES_PER_SECOND = 120e6;
/** Its failovers take seconds, and fewer say as much. */
const MAX_TIMES_OF_GO = 4;

/** How long the rounds of a load are. */
export interface Length {
  readonly warmUpSeconds: number;
  readonly seconds: number;
  /** Without a warm-up, from the start of the processes on. */
  readonly coldSeconds: number;
}

/** How often, and how long, rows are measured. */
export interface Effort {
  readonly rounds: number;
  readonly length: Length;
}

function fillSeconds(entries: number, bytes: number): number {
  return Math.max(entries / FILLED_ENTRIES_PER_SECOND, (entries * bytes) / FILLED_BYTES_PER_SECOND);
}

/** Rounds of one contender. */
export function roundsOf(row: Row, name: ContenderName, { rounds }: Effort): number {
  if (row.kind !== 'failover') return rounds;
  const { times } = row;
  return rounds * (contenders[name].kind === 'go' ? Math.min(times, MAX_TIMES_OF_GO) : times);
}

/** Seconds for a contender to be ready, and for one of its rounds. */
function partsOf(row: Row, name: ContenderName, { length }: Effort): [number, number] {
  const { warmUpSeconds, seconds, coldSeconds } = length;
  switch (row.kind) {
    case 'load': {
      if (row.mode === 'cold') return [0, START_SECONDS + coldSeconds];
      const { log, hasFollowerBehind } = contenders[name];
      const filled = log === undefined ? 0 : fillSeconds(log.entries, log.bytes);
      const again = hasFollowerBehind === true ? 1 : 0;
      return [START_SECONDS + filled, again + warmUpSeconds + seconds];
    }
    case 'failover':
      return [START_SECONDS, contenders[name].kind === 'go' ? 3.5 : 2];
    case 'catchUp':
    case 'restart': {
      const filled = fillSeconds(row.entries, 256);
      return [START_SECONDS + filled, 2 + row.entries / CAUGHT_UP_PER_SECOND];
    }
    case 'install':
      return [START_SECONDS, 1 + row.bytes / INSTALLED_BYTES_PER_SECOND];
    case 'idle':
      return [0, START_SECONDS + 3];
    default:
      return row satisfies never;
  }
}

/** About how many seconds a row takes. */
export function secondsOf(row: Row, effort: Effort): number {
  return row.contenders.reduce((sum, name) => {
    const [ready, round] = partsOf(row, name, effort);
    return sum + ready + roundsOf(row, name, effort) * round;
  }, 0);
}
