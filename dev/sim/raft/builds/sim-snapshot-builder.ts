import type { Random } from '../../../../internal/random.ts';
import { hasCode } from '../../../../raft/errors.ts';
import { type Log, LogType } from '../../../../raft/ports/log.ts';
import type {
  SnapshotBuild,
  SnapshotBuilder,
  VerificationLimits,
} from '../../../../raft/ports/snapshot-builder.ts';
import { rebuildSnapshot } from '../../../../raft/runtime/fsm/rebuild-snapshot.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import { BatchingSimFSM, SimFSM } from '../../../../testing/sim/world/sim-fsm.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import { type BuildMonitor, isVerified } from './build-monitor.ts';

/** Upper bounds for the delay before and after a replay. One is drawn for each delay. */
const MAX_DELAYS_MS = [1, 20, 60] as const;
const MAX_BATCH_DELAY_MS = 1;
/** Probabilities per step of a build. */
const FAILURE_PROBABILITY = 0.03;
const THREAD_DEATH_PROBABILITY = 0.003;
/** Per verified build. Nothing can detect a wrong build that is not verified. */
const WRONG_BUILD_PROBABILITY = 0.05;
/** A process finds no builds cheap to verify, only its early ones, or all of them. */
const MAX_VERIFIED_BYTES = [0, 0, 500, 1_000_000] as const;
const FIRST_CHECK_COMMANDS = [1, 10, 40] as const;

/** A snapshot worker without a thread. Each step takes virtual time and can fail. */
export class SimSnapshotBuilder implements SnapshotBuilder {
  readonly verification: VerificationLimits;
  readonly #node: SimNode;
  readonly #process: SimProcess;
  readonly #random: Random;
  readonly #monitor: BuildMonitor;
  #failure: Error | null = null;
  /** Ends the current delay early. */
  #wake = (): void => {};

  constructor(node: SimNode, process: SimProcess, random: Random, monitor: BuildMonitor) {
    this.#node = node;
    this.#process = process;
    this.#random = random;
    this.#monitor = monitor;
    this.verification = {
      maxInputBytes: oneOf(random, MAX_VERIFIED_BYTES),
      firstCheckCommands: oneOf(random, FIRST_CHECK_COMMANDS),
      verifyLargeState: random.next() < 0.5,
    };
  }

  get failure(): Error | null {
    return this.#failure;
  }

  build(build: SnapshotBuild): Promise<void> {
    if (this.verification.verifyLargeState) this.#monitor.requireVerification(build);
    return this.#monitor.watch(build, async () => {
      const FSM = this.#node.profile.batchingFSM ? BatchingSimFSM : SimFSM;
      // The checker must not see these states, or it would accept them as the result of the log.
      const fsm = new FSM({ applied() {}, restored() {} }, null);
      const isFaulty = isVerified(build.sink) && this.#random.next() < WRONG_BUILD_PROBABILITY;
      let omitted: Log | undefined;
      const entries = this.#delayed(build.entries, (batch) => {
        if (isFaulty) omitted ??= batch.find(({ type }) => type === LogType.LogCommand);
        return batch.filter((log) => log !== omitted);
      });
      await this.#step(oneOf(this.#random, MAX_DELAYS_MS));
      await rebuildSnapshot(fsm, { ...build, entries }, this.#process);
      // Like a thread whose result is already on its way, this step ignores cancellation.
      await this.#step(oneOf(this.#random, MAX_DELAYS_MS));
      if (omitted !== undefined) this.#monitor.returnsWrongSnapshot(build);
    });
  }

  async close(): Promise<void> {
    this.#failure ??= new Error('the thread was terminated');
    this.#wake();
  }

  async *#delayed(
    batches: SnapshotBuild['entries'],
    alter: (batch: readonly Log[]) => readonly Log[],
  ): AsyncGenerator<readonly Log[]> {
    try {
      for await (const batch of batches) {
        await this.#step(MAX_BATCH_DELAY_MS);
        yield alter(batch);
      }
    } catch (error) {
      // The live FSM has applied a build's entries, so the node need not stop at a corrupt one.
      // Any other reader that needs the entry detects the corruption again.
      if (hasCode(error, 'ERR_STORE_CORRUPT')) this.#node.disk.corruptionSeenMs = null;
      throw error;
    }
  }

  async #step(maxDelayMs: number): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      this.#process.deliver(this.#random.next() * maxDelayMs, resolve);
    });
    if (this.#random.next() < THREAD_DEATH_PROBABILITY) {
      this.#failure ??= this.#monitor.inject('snapshot thread dies');
    }
    if (this.#failure !== null) throw this.#failure;
    if (this.#random.next() < FAILURE_PROBABILITY) throw this.#monitor.inject('build fails');
  }
}
