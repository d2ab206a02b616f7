import type { Clock } from '../../internal/time/clock.ts';
import { wrapError } from '../../raft/errors.ts';
import { Gatherer } from './gather.ts';
import type { PipeWriter } from './pipe.ts';

/** A slice has at most this many items and bytes, however fast they come. */
const SLICE_ITEMS = 4096;
const SLICE_BYTES = 1024 * 1024;
/** The share of a slice's time for reading items; the rest is a reserve. */
const SPARE = 0.8;
/** The smallest share for reading items, also used before anything was measured. */
const MIN_READING_SHARE = 0.1;

/** How much time of the main thread the work on items may take. */
export interface SliceBudget {
  /** The clock. */
  readonly clock: Clock;
  /** Longest time of one slice in milliseconds, above 0. */
  readonly sliceMs: number;
  /** The share of the time that slices may take, above 0, at most 1. */
  readonly share: number;
}

/**
 * Yields to the event loop, and pauses long enough that a slice of `spentMs` stays within its
 * share.
 */
export async function rest({ clock, share }: SliceBudget, spentMs: number): Promise<void> {
  const restMs = spentMs / share - spentMs;
  await new Promise<void>((resume) => {
    if (restMs < 1) clock.afterIO(resume);
    else clock.setTimer(restMs, resume);
  });
}

/** Yields to the event loop after each slice, so that other work waits no longer than one slice. */
export class Turns {
  readonly #pace: SliceBudget;
  #startMs: number;

  constructor(pace: SliceBudget) {
    this.#pace = pace;
    this.#startMs = pace.clock.monotonicMs();
  }

  /** True when the current slice has used its time. */
  get isOver(): boolean {
    return this.#pace.clock.monotonicMs() - this.#startMs >= this.#pace.sliceMs * SPARE;
  }

  /** Ends a slice, pauses, and begins the next one. */
  async turn(): Promise<void> {
    await rest(this.#pace, this.#pace.clock.monotonicMs() - this.#startMs);
    this.#startMs = this.#pace.clock.monotonicMs();
  }
}

/** Items, synchronous or asynchronous. */
export type Source<Item> = Iterable<Item> | AsyncIterable<Item>;

type Next<Item> = () => IteratorResult<Item> | Promise<IteratorResult<Item>>;

function iteratorOf<Item>(source: Source<Item>): {
  next: Next<Item>;
  return?: () => unknown;
} {
  return Symbol.iterator in source ? source[Symbol.iterator]() : source[Symbol.asyncIterator]();
}

/** How items are sent. */
export interface SliceOptions<Item> {
  readonly source: Source<Item>;
  /** Returns buffers of an item that are not used elsewhere: they are moved instead of copied. */
  readonly transfer: ((item: Item) => readonly ArrayBuffer[]) | undefined;
  /** Throws for an item that must not be sent. */
  readonly check?: ((item: Item) => void) | undefined;
  readonly pace: SliceBudget;
  /** Cancels the work. */
  readonly signal: AbortSignal;
}

/**
 * Reads all items of a source and sends them, slice by slice. The time for reading depends on how
 * long sending took in earlier slices.
 */
export async function sendSlices<Item>(
  writer: PipeWriter<unknown[]>,
  options: SliceOptions<Item>,
): Promise<void> {
  const { source, pace, signal } = options;
  const { clock, sliceMs } = pace;
  const iterator = iteratorOf(source);
  const next = iterator.next.bind(iterator);
  let readingShare = MIN_READING_SHARE;
  let isDone = false;
  try {
    while (!isDone) {
      await writer.room();
      signal.throwIfAborted();
      const startMs = clock.monotonicMs();
      const slice = new Slice(startMs + sliceMs * SPARE * readingShare, clock);
      isDone = await slice.fill(next, options);
      const readMs = clock.monotonicMs();
      post(writer, slice);
      const spentMs = clock.monotonicMs() - startMs;
      if (spentMs > 0) readingShare = Math.max(MIN_READING_SHARE, (readMs - startMs) / spentMs);
      if (!isDone) await rest(pace, spentMs);
    }
    writer.end();
  } finally {
    if (!isDone) await iterator.return?.();
  }
}

function post(writer: PipeWriter<unknown[]>, { items, gatherer }: Slice): void {
  if (items.length === 0) return;
  try {
    writer.post(items, gatherer.transfer);
  } catch (thrown) {
    const failure = 'expected items of a snapshot that can be sent to a thread';
    throw wrapError('ERR_INVALID_ARGUMENT', failure, thrown);
  }
}

/** The items of one slice. */
class Slice {
  readonly items: unknown[] = [];
  readonly gatherer = new Gatherer();
  readonly #untilMs: number;
  readonly #clock: Clock;

  constructor(untilMs: number, clock: Clock) {
    this.#untilMs = untilMs;
    this.#clock = clock;
  }

  get #isFull(): boolean {
    return (
      this.#clock.monotonicMs() >= this.#untilMs ||
      this.items.length >= SLICE_ITEMS ||
      this.gatherer.sizeBytes >= SLICE_BYTES
    );
  }

  /** Reads at least one item, and more while there is time. True at the end of the source. */
  async fill<Item>(next: Next<Item>, { transfer, check }: SliceOptions<Item>): Promise<boolean> {
    do {
      const pulled = next();
      // Synchronous items are not awaited: that would take most of a slice's time.
      const result = 'then' in pulled ? await pulled : pulled;
      if (result.done === true) return true;
      check?.(result.value);
      for (const buffer of transfer?.(result.value) ?? []) this.gatherer.move(buffer);
      this.items.push(this.gatherer.gather(result.value));
    } while (!this.#isFull);
    return false;
  }
}
