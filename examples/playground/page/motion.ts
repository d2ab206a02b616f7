import type { Name } from '../world/frame.ts';
import type { Point } from './layout.ts';

/** Fraction of the remaining distance that a server moves per frame. */
const EASING = 0.12;
const SNAP_PX = 0.5;

const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');

/**
 * Eases servers toward their targets and returns the new positions. With prefers-reduced-motion,
 * they jump straight there.
 */
export function easePositions(
  now: Map<Name, Point>,
  target: ReadonlyMap<Name, Point>,
): ReadonlyMap<Name, Point> {
  for (const id of now.keys()) if (!target.has(id)) now.delete(id);
  for (const [id, to] of target) {
    const from = now.get(id);
    const [dx, dy] = from === undefined ? [0, 0] : [to.x - from.x, to.y - from.y];
    const isThere = from === undefined || reducedMotion.matches || Math.hypot(dx, dy) < SNAP_PX;
    now.set(id, isThere ? to : { x: from.x + dx * EASING, y: from.y + dy * EASING });
  }
  return now;
}
