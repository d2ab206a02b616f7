import { type Random, randomInteger } from '../../../internal/random.ts';
import { NODE_LIMITS, type NodeLimits } from '../../../raft/runtime/node-limits.ts';
import { TRANSPORT_LIMITS, type TransportLimits } from '../../../transport/transport-limits.ts';
import { oneOf } from './one-of.ts';

/** For each name, the lowest and the highest limit. */
export type Ranges<Names extends string> = Readonly<Record<Names, readonly [number, number]>>;

/** What limits are drawn from, lowest and highest: a run of two seconds reaches them. */
const ranges: Ranges<keyof NodeLimits> = {
  waitingRequests: [1, 12],
  waitingBytes: [1, 600],
  waiters: [1, 8],
  inbox: [0, 4],
  foldedRequests: [1, 4],
  batchEntries: [1, 8],
  batchBytes: [1, 400],
  inFlightEntries: [1, 16],
  inFlightBytes: [1, 3000],
  pipelinedRequests: [2, 6],
  requestBytes: [1, 1500],
  comparedBytes: [1, 1500],
  recentEntries: [1, 8],
  recentBytes: [1, 2000],
  retainableBytes: [1, 5000],
  logMarkBytes: [1, 1000],
  deletedEntries: [3, 16],
  scannedEntries: [1, 8],
  scannedBytes: [1, 1500],
  readAheadEntries: [1, 8],
  fsmBatches: [1, 3],
  fsmBatchBytes: [1, 1500],
};

/** The same for a transport; {@link drawTransportBytes} draws its `maxBytes`. */
const transportRanges: Ranges<Exclude<keyof TransportLimits, 'maxBytes' | 'maxWarnings'>> = {
  maxConnections: [6, 12],
  maxWaiting: [0, 3],
  maxReadAhead: [1, 4],
  maxReadAheadBytes: [1, 3000],
  maxBufferedBytes: [1, 3000],
};

/** Some runs have the limits of every node, some have few small ones, some have many. */
export function drawSmall<All extends object>(
  random: Random,
  usual: All,
  small: Ranges<string>,
): All {
  const share = oneOf(random, [0, 0.2, 0.6]);
  const drawn: [string, number][] = [];
  for (const [name, [lowest, highest]] of Object.entries(small)) {
    const limit = randomInteger(random, lowest, highest);
    if (random.next() < share) drawn.push([name, limit]);
  }
  return { ...usual, ...Object.fromEntries(drawn) };
}

/** Draws the limits of a node. */
export function drawLimits(random: Random): NodeLimits {
  return drawSmall(random, NODE_LIMITS, ranges);
}

/** Share of the runs in which a transport may hold its usual number of bytes. */
const USUAL_BYTES_SHARE = 0.8;

/** Draws `maxBytes` of a transport. Requests may be larger: one that is alone is accepted. */
export function drawTransportBytes(random: Random): number {
  if (random.next() < USUAL_BYTES_SHARE) return TRANSPORT_LIMITS.maxBytes;
  return randomInteger(random, 1, 3000);
}

/** Requests of this size wait while the queue is full. A heartbeat must not, so it is smaller. */
const MIN_LARGE_BYTES = 256;

/** Draws the limits of a transport. */
export function drawTransportLimits(random: Random, maxBytes: number): TransportLimits {
  const drawn = drawSmall(random, TRANSPORT_LIMITS, transportRanges);
  const isSmall = maxBytes < TRANSPORT_LIMITS.maxBytes;
  const maxBufferedBytes = isSmall ? MIN_LARGE_BYTES : drawn.maxBufferedBytes;
  return { ...drawn, maxBytes, maxBufferedBytes };
}
