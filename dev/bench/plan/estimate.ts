import type { Row } from './rows.ts';

// What two cores of a virtual machine need, as the mean of the two contenders of a row.
const START_SECONDS = 4;
const FAILOVER_SECONDS = 3;
const IDLE_SECONDS = 3;
const FILLED_ENTRIES_PER_SECOND = 25_000;
const CAUGHT_UP_PER_SECOND = 60_000;
const INSTALLED_BYTES_PER_SECOND = 120e6;
const FILLED_KEYS_PER_SECOND = 15_000;
/** A snapshot of a map, and a start on it. */
const RELOADED_KEYS_PER_SECOND = 100_000;
const MAX_LONG_ROUNDS = 3;

/** How long a round under load is. */
export interface Length {
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

/** How often, and how long, rows are measured. */
export interface Effort {
  readonly rounds: number;
  readonly length: Length;
}

/** Rounds of each contender: more of failovers, which differ much, and fewer of long ones. */
export function roundsOf({ kind }: Row, { rounds }: Effort): number {
  if (kind === 'failover') return 2 * rounds;
  return kind === 'load' ? rounds : Math.min(rounds, MAX_LONG_ROUNDS);
}

/** Rounds that come first and do not count. */
export function warmUpRoundsOf({ warmAfterSeconds = 0 }: Row, { length }: Effort): number {
  return Math.ceil(warmAfterSeconds / (length.warmUpSeconds + length.seconds));
}

/** Seconds to fill a contender, and for one of its rounds. */
function partsOf(row: Row, { warmUpSeconds, seconds }: Length): [number, number] {
  switch (row.kind) {
    case 'load':
      return [0, warmUpSeconds + seconds];
    case 'cold':
      return [0, START_SECONDS + seconds];
    case 'failover':
      return [0, FAILOVER_SECONDS];
    case 'catchUp':
    case 'restart':
      return [row.entries / FILLED_ENTRIES_PER_SECOND, 2 + row.entries / CAUGHT_UP_PER_SECOND];
    case 'install':
      return [0, 1 + row.bytes / INSTALLED_BYTES_PER_SECOND];
    case 'idle':
      return [0, START_SECONDS + IDLE_SECONDS];
    case 'large':
      return [row.keys / FILLED_KEYS_PER_SECOND, 2 + row.keys / RELOADED_KEYS_PER_SECOND];
  }
}

/** About how many seconds a row takes. */
export function secondsOf(row: Row, effort: Effort): number {
  const [fill, round] = partsOf(row, effort.length);
  const rounds = warmUpRoundsOf(row, effort) + roundsOf(row, effort);
  return (row.hasLimit === true ? 3 : 2) * (START_SECONDS + fill + rounds * round);
}
