import type { MaybePromise } from '../../../index.ts';
import { assertOptions, describe } from '../../../internal/checks.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { runMicrotask } from '../../../internal/time/microtask.ts';
import { nextTurn } from '../../../internal/time/next-turn.ts';
import { asError, hasCode } from '../../../raft/internal.ts';
import { DEFAULT_TIMEOUT_MS } from '../../forwarding/call-timeout.ts';
import { assertJob, runJob } from '../../forwarding/job.ts';
import type { Tick } from '../time/cluster-clock.ts';
import type { RecordCommand } from './lock-command.ts';
import { parseLockCall, parseOnceOptions, RESERVED_PREFIX } from './lock-options.ts';
import {
  type HoldCall,
  type Lock,
  type LockRunner,
  type LockRunnerOptions,
  lockLostError,
  type ReleasableLock,
} from './lock-runner.ts';

/**
 * A function that `singleton` or `once` runs while holding a lock.
 *
 * @experimental
 * @param signal aborted when the job should stop; see {@link Lock.signal}
 * @param token the fencing token, for external systems and `replica.apply(command, { lock: token
 *   })`
 */
export type Job<T> = (signal: AbortSignal, token: number) => MaybePromise<T>;

const ONCE_PREFIX = `${RESERVED_PREFIX}once/`;
/** Lock name prefix of the empty jobs that advance the job clock. */
const KEEP_PREFIX = `${RESERVED_PREFIX}keep/`;
/** A restart loses the time since the last record, so the leader saves it up to this often. */
const CHECKPOINT_MS = 60_000;

/** Implements `Replica.lock`, `singleton` and `once` on top of {@link LockRunner.hold}. */
export class Jobs {
  readonly #locks: LockRunner;
  readonly #clock: Clock;
  readonly #apply: LockRunnerOptions['apply'];
  /** When this replica last applied a job completion record. */
  #recordedMs: number;
  /** When the leader applied the record before `tick`, on this process's clock. */
  #leaderRecord: { readonly tick: number; readonly recordedMs: number } | null = null;
  #isCheckpointing = false;

  constructor(locks: LockRunner, isLeader: () => boolean) {
    const { clock, apply } = locks.options;
    this.#locks = locks;
    this.#clock = clock;
    this.#apply = apply;
    this.#recordedMs = clock.monotonicMs();
    locks.table.jobs.time.onTick = () => {
      this.#recordedMs = clock.monotonicMs();
    };
    locks.table.onDoneJobRequested = (name) => {
      if (name.startsWith(ONCE_PREFIX) && isLeader())
        runMicrotask(() => void this.#checkpoint(name));
    };
  }

  /** The time since the last record, which the job clock has not counted yet. */
  get #elapsedMs(): number {
    const leader = this.#leaderRecord;
    const isCurrent = leader?.tick === this.#locks.table.jobs.time.nextTick;
    const sinceMs = isCurrent ? Math.min(leader.recordedMs, this.#recordedMs) : this.#recordedMs;
    return this.#clock.monotonicMs() - sinceMs;
  }

  /** The tick of the job clock that this process would record now. */
  get pendingTick(): Tick {
    return { tick: this.#locks.table.jobs.time.nextTick, elapsedMs: this.#elapsedMs };
  }

  /**
   * Continues the leader's measurement, unless this process already does. A process cannot measure
   * the time before it started, so its first record would discard that time. If only short-lived
   * processes ran jobs, the job clock would hardly advance.
   *
   * @param askLeader requests the leader's {@link Jobs.pendingTick}
   */
  async adoptLeaderTime(askLeader: () => Promise<Tick>): Promise<void> {
    if (this.#leaderRecord !== null) return;
    try {
      const { tick, elapsedMs } = await askLeader();
      this.#leaderRecord = { tick, recordedMs: this.#clock.monotonicMs() - elapsedMs };
    } catch {
      // Harmless: jobs are remembered for longer.
    }
  }

  async lock(name: unknown, options: unknown): Promise<ReleasableLock> {
    const call = parseLockCall(
      '',
      name,
      assertOptions('options', options, ['mode', 'signal', 'ttl']),
    );
    const granted = Promise.withResolvers<ReleasableLock>();
    const released = Promise.withResolvers<void>();
    const release = (): Promise<void> => {
      released.resolve();
      return held;
    };
    const hold = (lock: Lock | null): Promise<void> => {
      if (lock !== null) granted.resolve({ ...lock, release, [Symbol.asyncDispose]: release });
      return released.promise;
    };
    const held = this.#locks.hold(call, hold).catch(granted.reject);
    return await granted.promise;
  }

  async singleton<T>(name: unknown, job: Job<T>, options: unknown): Promise<T | undefined> {
    const call = parseLockCall(
      `${RESERVED_PREFIX}singleton/`,
      name,
      assertOptions('options', options, ['ttl']),
    );
    assertJob(job);
    const run = ({ signal, token }: Lock) => runJob(signal, () => job(signal, token));
    try {
      for (;;) {
        const outcome = await this.#locks.hold({ ...call }, (lock) => lock && run(lock));
        if (outcome !== null) return outcome.result;
      }
    } catch (error) {
      if (error === null || error !== this.#locks.refusal) throw error;
      // A caller that restarts the job in a loop must not keep the process from shutting down.
      await nextTurn(this.#clock);
      return undefined;
    }
  }

  async once<T>(name: unknown, job: Job<T>, options: unknown): Promise<T | undefined> {
    const { ttl, keepMs, recordsFirst } = parseOnceOptions(options);
    const call: HoldCall = { ...parseLockCall(ONCE_PREFIX, name, { ttl }), atClose: 'finish' };
    assertJob(job);
    if (this.#isRetentionExpired(call.name)) await this.#advanceJobClock(call.ttlMs);
    return await this.#locks.hold(call, async (lock) => {
      if (lock === null) return undefined;
      const { signal, token } = lock;
      if (recordsFirst) await this.#record(call, { token, keepMs, releases: false });
      throwIfInterrupted(call, signal);
      const result = await job(signal, token);
      throwIfInterrupted(call, signal);
      if (!recordsFirst) await this.#record(call, { token, keepMs, releases: true });
      return result;
    });
  }

  #isRetentionExpired(name: string): boolean {
    return this.#locks.table.jobs.expiresWithin(name, this.#elapsedMs);
  }

  /** Runs on the leader, because a caller that started recently may not know the elapsed time. */
  async #checkpoint(name: string): Promise<void> {
    const isDue = this.#isRetentionExpired(name) || this.#elapsedMs >= CHECKPOINT_MS;
    if (!isDue || this.#isCheckpointing) return;
    this.#isCheckpointing = true;
    await this.#advanceJobClock();
    this.#isCheckpointing = false;
  }

  /**
   * Records an empty job. Its lock is shared, so a crashed holder does not block other callers.
   *
   * The clock advances only with a record, so that an idle cluster's log does not grow. A dedicated
   * command would save a lock request, but would be a permanent part of the format. The leader
   * cannot do this whenever a process starts, because that process's record can arrive first.
   */
  async #advanceJobClock(ttlMs?: number): Promise<void> {
    const { nextTick } = this.#locks.table.jobs.time;
    const call = parseLockCall(KEEP_PREFIX, String(nextTick), { ttl: ttlMs, mode: 'shared' });
    try {
      await this.#locks.hold(call, async (lock) => {
        if (lock !== null)
          await this.#record(call, { token: lock.token, keepMs: 0, releases: true });
      });
    } catch {
      // Harmless: jobs are remembered for longer, and the next `once` call retries.
    }
  }

  /** Records a job as done. Throws `ERR_LOCK_LOST` or `ERR_OUTCOME_UNKNOWN`. */
  async #record(
    call: HoldCall,
    record: { readonly token: number; readonly keepMs: number; readonly releases: boolean },
  ): Promise<void> {
    const timeoutMs = Math.max(call.ttlMs, DEFAULT_TIMEOUT_MS);
    const command = { kind: 'record', ...record, ...this.pendingTick } as const;
    const isHeld = await this.#applyRecord(command, timeoutMs).catch((thrown: unknown) => {
      const cause = asError(thrown);
      const text = `no quorum confirmed that ${describe(call.name)} completed: ${cause.message}`;
      throw new RaftError('ERR_OUTCOME_UNKNOWN', text, { cause });
    });
    if (isHeld !== true) throw lockLostError(call);
  }

  /**
   * Eviction ends a replica's session and discards its commands in flight, but its locks stay held.
   * A retry in the new session is safe: the token fences it, and a duplicate only extends `retention`.
   */
  async #applyRecord(command: RecordCommand, timeoutMs: number): Promise<unknown> {
    for (;;) {
      try {
        return await this.#apply(command, timeoutMs);
      } catch (error) {
        const isSessionLost = hasCode(asError(error).cause, 'ERR_SESSION_LOST');
        if (!isSessionLost || !this.#locks.table.isHeld(command.token)) throw error;
      }
    }
  }
}

/** An aborted job may have returned without finishing its work. */
function throwIfInterrupted({ name, ttlMs }: HoldCall, signal: AbortSignal): void {
  if (!signal.aborted) return;
  const cause = asError(signal.reason);
  if (hasCode(cause, 'ERR_LOCK_LOST')) throw cause;
  const text = `${describe(name)} was interrupted; its lock expires after its ttl of ${ttlMs} ms`;
  throw new RaftError('ERR_LOCK_LOST', `${text}: ${cause.message}`, { cause });
}
