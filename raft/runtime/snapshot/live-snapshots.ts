import { onAbort } from '../../../internal/abort.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import type { FSM, FSMSnapshot } from '../../ports/fsm.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import { callSnapshot } from '../../ports/unisolated-snapshots.ts';

/** A snapshot that reads the live state, so commands are paused until it is released. */
export class PausingSnapshot implements FSMSnapshot {
  readonly #snapshot: FSMSnapshot;
  readonly #signal: AbortSignal;
  readonly #resume: () => void;
  readonly #stopListening: () => void;
  #released: Promise<void> | null = null;

  constructor(snapshot: FSMSnapshot, signal: AbortSignal, resume: () => void) {
    this.#snapshot = snapshot;
    this.#signal = signal;
    this.#resume = resume;
    // The holder receives any error from its own call to release().
    const release = (): void => void this.release().catch(() => {});
    this.#stopListening = signal.aborted ? () => {} : onAbort(signal, release);
  }

  persist(sink: SnapshotSink): ReturnType<FSMSnapshot['persist']> {
    this.#stopListening();
    this.#signal.throwIfAborted();
    return this.#snapshot.persist(sink);
  }

  /** Can be called more than once. */
  release(): Promise<void> {
    this.#released ??= (async () => this.#snapshot.release())().finally(() => {
      this.#stopListening();
      this.#resume();
    });
    return this.#released;
  }
}

/**
 * Takes snapshots of the node's own FSM.
 *
 * An FSM with a snapshot builder need not isolate its snapshots from later commands, because the
 * builder applies none during `persist`. Commands therefore pause until the snapshot of such an FSM,
 * or of a wrapper around it, is released. Encoding it into memory first would shorten the pause, but
 * could exceed the process's memory limit. A typed snapshot that is already encoded needs no pause.
 */
export class LiveSnapshots {
  readonly #fsm: FSM;
  #pause: Promise<void> | null = null;

  constructor(fsm: FSM) {
    this.#fsm = fsm;
  }

  /**
   * Resolves when the FSM may be called again, or is `null` if commands are not paused. The main
   * loop waits for the FSM during a backlog or a restore, so **the holder of the snapshot must not
   * wait for the main loop** during a pause.
   */
  get pause(): Promise<void> | null {
    return this.#pause;
  }

  /**
   * The caller must not apply entries until this settles, and until {@link pause} has ended.
   *
   * @param signal ends the pause if `persist` has not been called yet
   * @param logger receives a warning if a wrapper keeps the node from using the builder
   */
  async take(signal: AbortSignal, logger?: Logger): Promise<FSMSnapshot> {
    const { snapshot, isIsolated, hasBuilder } = await callSnapshot(this.#fsm);
    if (isIsolated) return snapshot;
    if (!hasBuilder) {
      const reason =
        'the FSM passed to newRaft() wraps the result of withSnapshotWorker(); ' +
        "add the wrapper inside the module's factory instead";
      logger?.warn({ reason }, 'snapshot worker bypassed, taking a snapshot on the main thread');
    }
    const resumed = Promise.withResolvers<void>();
    this.#pause = resumed.promise;
    return new PausingSnapshot(snapshot, signal, () => {
      this.#pause = null;
      resumed.resolve();
    });
  }
}
