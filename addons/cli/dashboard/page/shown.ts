import type { Sample } from '../view.ts';

const MIN_PERIOD_MS = 30_000;
/** Distinguishable colors from the playground theme, excluding red. */
const COLORS = [2, 3, 5, 4, 6].map((number) => `--strong-${number}`);

/** Formats the time of day, such as 03:12:45. */
export function formatTime(timeMs: number): string {
  return new Date(timeMs).toLocaleTimeString('en-GB');
}

/** Returns the time range shared by the timeline and charts. */
export function periodOf(samples: readonly Sample[]): [fromMs: number, toMs: number] {
  const toMs = samples.at(-1)?.timeMs ?? 0;
  return [Math.min(samples[0]?.timeMs ?? 0, toMs - MIN_PERIOD_MS), toMs];
}

/** Returns the IDs of all servers in the history. */
export function idsOf(samples: readonly Sample[]): string[] {
  const ids = new Set(samples.flatMap(({ servers }) => servers.map(({ id }) => id)));
  return [...ids].filter((id) => id !== '').sort();
}

/** Returns the CSS variable for a server's color. */
export function colorOf(ids: readonly string[], id: string): string {
  return COLORS[ids.indexOf(id) % COLORS.length] ?? '--line';
}
