import { onAbort } from '../../../internal/abort.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import type { Config } from '../../config.ts';
import { asError } from '../../errors.ts';
import type { LogSpace } from '../../ports/space.ts';
import { diskTimeoutMs, stallTimeoutMs } from './node-limits.ts';

interface Owner {
  readonly dependencies: { readonly config: Config };
  readonly node: { readonly logger: Logger };
  readonly stopSignal: AbortSignal;
}

/**
 * Takes a log store's offer to shrink. Its copy and a snapshot could each need all the free space,
 * so they take turns.
 */
export class LogShrinker {
  /** Resolves when the shrink in progress ends, or the node stops. It never rejects. */
  running: Promise<void> | undefined;
  readonly #owner: Owner;
  #foreignSnapshots = 0;

  constructor(owner: Owner) {
    this.#owner = owner;
  }

  /** How long a write may wait for a shrink, which must not pass for a stalled or failed disk. */
  get maxPauseMs(): number {
    const { config } = this.#owner.dependencies;
    return Math.min(stallTimeoutMs(config), diskTimeoutMs(config)) / 2;
  }

  /** True while a leader's snapshot or a backup is being stored. */
  get isPostponed(): boolean {
    return this.#foreignSnapshots > 0;
  }

  /** Sets {@link isPostponed} until a foreign snapshot is stored. */
  async postponeFor<T>(storing: Promise<T>): Promise<T> {
    this.#foreignSnapshots += 1;
    try {
      return await storing;
    } finally {
      this.#foreignSnapshots -= 1;
    }
  }

  /** Sets {@link running}, unless a shrink is in progress. */
  start(shrink: NonNullable<LogSpace['shrink']>): void {
    this.running ??= this.#run(shrink).finally(() => {
      this.running = undefined;
    });
  }

  async #run(shrink: NonNullable<LogSpace['shrink']>): Promise<void> {
    const { node, stopSignal } = this.#owner;
    if (stopSignal.aborted) return;
    const stopped = Promise.withResolvers<void>();
    const stopListening = onAbort(stopSignal, () => stopped.resolve());
    try {
      node.logger.info({}, 'shrinking the log file, to make space for snapshots');
      await Promise.race([shrink(this.maxPauseMs), stopped.promise]);
    } catch (thrown) {
      node.logger.warn({ error: asError(thrown) }, 'failed to shrink the log file');
    } finally {
      stopListening();
    }
  }
}
