import { type Random, randomInteger } from '../../../internal/random.ts';
import { NODE_LIMITS, type NodeLimits } from '../../../raft/runtime/shared/node-limits.ts';
import { TRANSPORT_LIMITS, type TransportLimits } from '../../../transport/transport-limits.ts';
import { oneOf } from './one-of.ts';

/** The minimum and maximum value of each limit. */
export type Ranges<Names extends string> = Readonly<Record<Names, readonly [number, number]>>;

/** Ranges for node limits, low enough to be reached in a two-second run. */
const ranges: Ranges<keyof NodeLimits> = {
  forwardingBacklog: [1, 12],
  waitingBytes: [1, 6000],
  waiters: [1, 8],
  inbox: [0, 4],
  coalescedRequests: [1, 4],
  batchEntries: [1, 8],
  batchBytes: [1, 400],
  inFlightEntries: [1, 16],
  inFlightBytes: [1, 3000],
  pipelinedRequests: [2, 6],
  requestBytes: [1, 1500],
  comparedBytes: [1, 1500],
  recentEntries: [1, 8],
  recentBytes: [1, 2000],
  catchUpBudgets: [0, 0],
  logMarkBytes: [1, 1000],
  deleteBatchEntries: [3, 16],
  scanBatchEntries: [1, 8],
  scanBatchBytes: [1, 1500],
  readAheadEntries: [1, 8],
  fsmBatches: [1, 3],
  fsmBatchBytes: [1, 1500],
};

/** Ranges for transport limits. {@link drawTransportBytes} picks `maxBytes`. */
const transportRanges: Ranges<Exclude<keyof TransportLimits, 'maxBytes' | 'maxWarnings'>> = {
  maxConnections: [6, 12],
  maxWaiting: [0, 3],
  maxReadAhead: [1, 4],
  maxReadAheadBytes: [1, 3000],
  maxBufferedBytes: [1, 3000],
};

/** Replaces none, a few or many of the default limits with small random values. */
export function drawSmall<All extends object>(
  random: Random,
  defaults: All,
  small: Ranges<string>,
): All {
  const share = oneOf(random, [0, 0.2, 0.6]);
  const drawn: [string, number][] = [];
  for (const [name, [lowest, highest]] of Object.entries(small)) {
    const limit = randomInteger(random, lowest, highest);
    if (random.next() < share) drawn.push([name, limit]);
  }
  return { ...defaults, ...Object.fromEntries(drawn) };
}

/** Generates random node limits. */
export function drawLimits(random: Random): NodeLimits {
  return drawSmall(random, NODE_LIMITS, ranges);
}

/** The fraction of runs that use the transport's default `maxBytes`. */
const DEFAULT_BYTES_SHARE = 0.8;

/** Picks a transport's `maxBytes`. A larger request is still accepted if it is the only one. */
export function drawTransportBytes(random: Random): number {
  if (random.next() < DEFAULT_BYTES_SHARE) return TRANSPORT_LIMITS.maxBytes;
  return randomInteger(random, 1, 3000);
}

/** Requests this large wait while the queue is full. Heartbeats must not wait, and are smaller. */
const MIN_LARGE_BYTES = 256;

/** Generates random transport limits. */
export function drawTransportLimits(random: Random, maxBytes: number): TransportLimits {
  const drawn = drawSmall(random, TRANSPORT_LIMITS, transportRanges);
  const isSmall = maxBytes < TRANSPORT_LIMITS.maxBytes;
  const maxBufferedBytes = isSmall ? MIN_LARGE_BYTES : drawn.maxBufferedBytes;
  return { ...drawn, maxBytes, maxBufferedBytes };
}
