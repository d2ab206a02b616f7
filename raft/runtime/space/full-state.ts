import type { SpacePlan } from './space-rules.ts';

/**
 * Decides when a server refuses commands. A lack of space must last for a while, because a file
 * system may be slow to report deleted files, and another node's snapshot may take the reserve for
 * a moment.
 */
export class FullState {
  /** True while only commands that free space are taken. It lasts until there is room again. */
  isFull = false;
  /** True while those have no room either. */
  refusesAll = false;
  #exhaustedSinceMs: number | null = null;
  #belowFloorSinceMs: number | null = null;

  /** @param isSettled false while a snapshot or a replay may still change the plan */
  observe(plan: SpacePlan, isSettled: boolean, nowMs: number, graceMs: number) {
    const { level, room, freeingRoom } = plan;
    const isExhausted = level === 'exhausted' && isSettled;
    if (isExhausted) this.#exhaustedSinceMs ??= nowMs;
    // Each routine snapshot raises hopes, and must not restart the wait unless commands get room.
    else if (level !== 'exhausted' && room > 0) this.#exhaustedSinceMs = null;
    this.#belowFloorSinceMs = freeingRoom < 0 ? (this.#belowFloorSinceMs ?? nowMs) : null;
    const hasLasted = (sinceMs: number | null) => sinceMs !== null && nowMs - sinceMs >= graceMs;
    this.isFull = this.isFull
      ? level !== 'ample'
      : isExhausted && hasLasted(this.#exhaustedSinceMs);
    this.refusesAll = this.isFull && hasLasted(this.#belowFloorSinceMs);
  }
}
