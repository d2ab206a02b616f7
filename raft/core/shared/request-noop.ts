import type { Effects } from './effect.ts';
import type { Leadership } from './state-parts.ts';

/** Asks the main loop to append a no-op. */
export function requestNoop(leadership: Leadership, out: Effects): void {
  leadership.needsNoop = true;
  out.push({ kind: 'post', input: { kind: 'appendNoop', leadership } });
}
