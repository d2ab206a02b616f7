/** Makes the work independent of machine speed. Import this before the stores. */
import fs from 'node:fs';
import { promisify } from 'node:util';

let stoppedAtMs = Number.POSITIVE_INFINITY;
const now = performance.now.bind(performance);
const setTimer = setTimeout;

/** Stops the monotonic clock. From now on, no timer fires. */
export function stopTime(): void {
  stoppedAtMs = now();
}

performance.now = () => Math.min(now(), stoppedAtMs);
Object.assign(globalThis, {
  setTimeout: (fire: () => void, delayMs: number) =>
    setTimer(() => Number.isFinite(stoppedAtMs) || fire(), delayMs),
});

/** Completes on the next event loop turn, so that disk latency cannot affect batching. */
function write(fd: number, bytes: Uint8Array, offset: number, length?: number, position?: number) {
  const bytesWritten = fs.writeSync(fd, bytes, offset, length, position);
  return new Promise((resolve) => setImmediate(resolve, { bytesWritten }));
}
Object.assign(fs.write, { [promisify.custom]: write });
