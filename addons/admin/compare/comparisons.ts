import type { Raft } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { Clock, TimerHandle } from '../../../internal/time/clock.ts';
import { asError, type StateParts } from '../../../raft/internal.ts';
import { type Digest, type HashedItem, HashedState } from './digest.ts';

/** A comparison expires after this long without a request. */
const EXPIRY_MS = 60_000;
const NOT_OPEN = 'it has restarted, or another comparison has begun';
const BARRIER_SKIPPED = 'it installed a snapshot instead of applying the barrier';
const BUSY = 'it was writing another snapshot';

/** One server's progress. If `digest` and `failure` are both `null`, it is still hashing. */
export interface ComparisonProgress {
  readonly digest: Digest | null;
  /** Why this server is not compared. */
  readonly failure: string | null;
  /** True while the server has a snapshot open, so that it could not hash its state at a barrier. */
  readonly isBusy: boolean;
}

interface Comparison {
  readonly name: string;
  readonly raft: Raft;
  expiry: TimerHandle | null;
  /** The barrier index; 0 until the FSM reaches it. */
  index: number;
  state: HashedState | null;
  failure: string | null;
}

/** Returns the `extensions` value that identifies the named comparison's barrier. */
export function barrierMarker(name: string): Uint8Array {
  return utf8(`quorate compare ${name}`);
}

function failed(failure: string): ComparisonProgress {
  return { digest: null, failure, isBusy: false };
}

async function hash(comparison: Comparison, index: number, parts: StateParts | null) {
  comparison.index = index;
  if (parts === null) {
    comparison.failure = BUSY;
    return;
  }
  try {
    const state = new HashedState();
    for await (const part of parts) state.add(part);
    comparison.state = state;
  } catch (thrown) {
    comparison.failure = `its snapshot failed: ${asError(thrown).message}`;
  }
}

/**
 * One server's side of a cluster-wide state comparison. At most one comparison is open at a time.
 * Its name is held only in memory, so replaying the log after a restart does not trigger hashing.
 */
export class Comparisons {
  readonly #clock: Clock;
  #open: Comparison | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Makes `raft` hash its state at the barrier with this name. Replaces any open comparison. */
  open(raft: Raft, name: string): void {
    this.end();
    const unread = { index: 0, state: null, failure: null };
    const open: Comparison = { name, raft, expiry: null, ...unread };
    raft.access.readAtBarrier({
      mark: barrierMarker(name),
      read: (...state) => hash(open, ...state),
    });
    this.#open = open;
    this.#renew(name);
  }

  /** @param index the index of the barrier */
  progress(name: string, index: number): ComparisonProgress {
    const open = this.#renew(name);
    if (open === null) return failed(NOT_OPEN);
    if (open.index !== index && open.raft.status().fsmIndex >= index)
      return failed(BARRIER_SKIPPED);
    const isBusy = open.raft.access.isSnapshotOpen();
    return { digest: open.state?.digest() ?? null, failure: open.failure, isBusy };
  }

  /** `null` if there are too many items, or the comparison has ended. */
  itemsOf(name: string, machine: string, bucket: number): HashedItem[] | null {
    return this.#renew(name)?.state?.itemsOf(machine, bucket) ?? null;
  }

  /** Releases the named comparison, by default the open one. */
  end(name = this.#open?.name): void {
    const open = this.#open;
    if (open === null || open.name !== name) return;
    open.expiry?.cancel();
    open.raft.access.readAtBarrier(null);
    this.#open = null;
  }

  /** Postpones the expiry of the comparison with this name; `null` if it is not open. */
  #renew(name: string): Comparison | null {
    const open = this.#open;
    if (open?.name !== name) return null;
    open.expiry?.cancel();
    open.expiry = this.#clock.setTimer(EXPIRY_MS, () => this.end(name));
    return open;
  }
}
