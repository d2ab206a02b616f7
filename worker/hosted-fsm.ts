import { RaftError } from '../internal/raft-error.ts';
import type { Clock } from '../internal/time/clock.ts';
import { hasMethod, isPromiseLike } from '../internal/type-guards.ts';
import { BatchApplyError } from '../raft/apply-failure.ts';
import { decodeConfiguration } from '../raft/configuration-codec.ts';
import { asError, wrapError } from '../raft/errors.ts';
import {
  checkResponses,
  checkSnapshot,
  type FSM,
  type FSMSnapshot,
  isBatchingFSM,
  isConfigurationStore,
} from '../raft/ports/fsm.ts';
import { copyLog, type Log, LogType } from '../raft/ports/log.ts';
import { TurnQueue } from './turn-queue.ts';

/** How long calls may still start after a stop. The shutdown needs the rest of its time to close. */
const CALL_DRAIN_MS = 2000;

/** Copies an entry out of its batch. Its data gets a buffer of its own, which can be transferred. */
function copyForFSM(log: Log): Log {
  return { ...copyLog({ ...log, data: null }), data: new Uint8Array(log.data ?? []) };
}

/**
 * Decides when the FSM in a worker thread is called, and when it must no longer be. It knows nothing
 * about messages or threads, so the simulator runs it too.
 *
 * @typeParam Result the form in which the response to a command leaves the thread
 */
export class HostedFSM<Result> {
  readonly #fsm: FSM;
  readonly #clock: Clock;
  readonly #queue: TurnQueue;
  readonly #encode: (response: unknown) => Result;
  /** The error that left the state half changed. Only a successful restore clears it. */
  #failure: Error | null = null;
  /** An uncaught error. Nothing clears it. */
  #crash: Error | null = null;
  #stoppedAtMs: number | null = null;
  #hasDroppedCommand = false;

  /** @param encode captures a response before the next command can change it. Must not throw */
  constructor(fsm: FSM, clock: Clock, encode: (response: unknown) => Result) {
    this.#fsm = fsm;
    this.#clock = clock;
    this.#queue = new TurnQueue(clock);
    this.#encode = encode;
  }

  /** Applies entries one at a time, even if the FSM has `applyBatch`. */
  applyEach(logs: readonly Log[]): Promise<Result[]> {
    return this.#queue.run('commands', async () => {
      const results: Result[] = [];
      for (const log of logs) {
        if (this.#queue.isPauseDue) await this.#queue.pause();
        this.#admitCommand();
        try {
          const response = this.#applyOne(log);
          const result = isPromiseLike(response) ? await response : response;
          results.push(this.#encode(log.type === LogType.LogCommand ? result : undefined));
        } catch (thrown) {
          this.#failure = asError(thrown);
          throw new BatchApplyError({ first: log.index, last: log.index }, this.#failure);
        }
      }
      return results;
    });
  }

  /** Rejects with `ERR_RAFT_SHUTDOWN` if any of the entries is dropped. */
  applyBatch(logs: readonly Log[]): Promise<Result[]> {
    const fsm = this.#fsm;
    if (!isBatchingFSM(fsm)) return this.applyEach(logs);
    return this.#queue.run('commands', async () => {
      this.#admitCommand();
      try {
        const responses = await fsm.applyBatch(logs.map(copyForFSM));
        checkResponses(logs, responses);
        return Array.from(responses, this.#encode);
      } catch (thrown) {
        this.#failure = asError(thrown);
        throw thrown;
      }
    });
  }

  /** Runs `read` between two commands. */
  call<T>(read: () => T | Promise<T>): Promise<T> {
    return this.#queue.run('calls', async () => {
      this.#throwIfFailed(this.#crash ?? this.#failure);
      if (
        this.#stoppedAtMs !== null &&
        this.#clock.monotonicMs() - this.#stoppedAtMs > CALL_DRAIN_MS
      ) {
        throw new RaftError('ERR_FSM_WORKER', 'the call was dropped: the node is shutting down');
      }
      return await read();
    });
  }

  /**
   * Captures the state after exactly the earlier commands. It does not wait for earlier calls, which
   * change nothing, because later commands would then wait for all of them too.
   */
  snapshot(): Promise<FSMSnapshot> {
    return this.#queue.run('commands', async () => {
      this.#throwIfFailed(this.#crash ?? this.#failure);
      if (this.#hasDroppedCommand) {
        throw new RaftError('ERR_RAFT_SHUTDOWN', 'cannot take a snapshot after a dropped command');
      }
      return checkSnapshot(await this.#fsm.snapshot());
    });
  }

  /** Runs `replaceState` after earlier calls, which must not see a restore that may never commit. */
  restore(replaceState: () => Promise<void>): Promise<void> {
    return this.#queue.runInOrder(async () => {
      this.#throwIfFailed(this.#crash);
      try {
        await replaceState();
        this.#failure = null;
      } catch (thrown) {
        this.#failure = asError(thrown);
        throw thrown;
      }
    });
  }

  /** Drops every command that has not started, and limits the time that remains for calls. */
  stop(): void {
    this.#stoppedAtMs ??= this.#clock.monotonicMs();
  }

  /** Reports an uncaught error. The state is then unknown, so the FSM can only be closed. */
  crash(error: Error): void {
    this.#crash ??= error;
    this.stop();
  }

  close(): Promise<void> {
    return this.#queue.runInOrder(async () => {
      if (hasMethod(this.#fsm, 'close')) await this.#fsm.close();
    });
  }

  /** Throws if the next command must not start. The node may have sent it before it knew. */
  #admitCommand(): void {
    if (this.#failure !== null) throw this.#failure;
    if (this.#stoppedAtMs === null) return;
    this.#hasDroppedCommand = true;
    const reason = this.#crash ?? 'the node is shutting down';
    throw wrapError('ERR_RAFT_SHUTDOWN', 'the command was dropped', reason);
  }

  #throwIfFailed(cause: Error | null): void {
    if (cause !== null) throw wrapError('ERR_FSM_WORKER', 'the state machine has failed', cause);
  }

  #applyOne(log: Log): unknown {
    const fsm = this.#fsm;
    if (log.type === LogType.LogCommand) return fsm.apply(copyForFSM(log));
    if (log.type !== LogType.LogConfiguration || !isConfigurationStore(fsm)) return undefined;
    return fsm.storeConfiguration(log.index, decodeConfiguration(new Uint8Array(log.data ?? [])));
  }
}
