import { type Random, randomInteger } from '../../../../internal/random.ts';
import { SLICE_MS } from '../../../../internal/time/time-slicer.ts';
import { asError, hasCode } from '../../../../raft/errors.ts';
import { type BatchingFSM, type FSM, isBatchingFSM } from '../../../../raft/ports/fsm.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import type { SimFSM } from '../../../../testing/sim/world/sim-fsm.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import {
  RESTART_GRACE_MS,
  type SupervisedCluster,
} from '../../../../testing/sim/world/supervised-cluster.ts';
import { SimWorkerFSM } from './sim-worker-fsm.ts';
import { CALL_MS, SLOW_COMMAND_MS, type ThreadMonitor } from './thread-monitor.ts';

/** The share of commands that take longer than a turn. One is drawn for each process. */
const SLOW_SHARES = [0, 0.03, 0.3] as const;
/** Per slow command, behind which others tend to wait, and per burst of calls. */
const STOP_PROBABILITY = 0.01;
const MAX_CALL_INTERVAL_MS = 200;
/** The largest burst takes several turns. */
const CALL_BURSTS = [1, 1, 3, 20] as const;

/** What a {@link ThreadedApplication} runs in and on. */
interface ApplicationParts {
  readonly cluster: SupervisedCluster;
  readonly node: SimNode;
  readonly process: SimProcess;
  readonly fsm: SimFSM;
  readonly random: Random;
  readonly monitor: ThreadMonitor;
}

/**
 * The application of one process with a worker FSM. Until the faults end, it makes calls, has slow
 * commands, and may shut its node down or throw an uncaught error in the thread.
 */
export class ThreadedApplication {
  readonly worker: SimWorkerFSM;
  readonly #parts: ApplicationParts;
  readonly #slowShare: number;
  #acknowledgedIndex = 0;
  #restoresStarted = 0;
  #hasThrown = false;

  constructor(parts: ApplicationParts) {
    const { process, random, monitor } = parts;
    this.#parts = parts;
    this.#slowShare = oneOf(random, SLOW_SHARES);
    this.worker = new SimWorkerFSM(this.#newThreadFSM(), process, random, monitor);
    // Restores are too rare to meet a backlog of calls by chance.
    this.worker.beforeRestore = () => {
      if (this.#makesCalls) void this.#callInBurst();
    };
    this.#scheduleCalls();
  }

  /** Records that the future of the command at `index` has resolved in this process. */
  acknowledged(index: number): void {
    this.#acknowledgedIndex = Math.max(this.#acknowledgedIndex, index);
  }

  #newThreadFSM(): FSM | BatchingFSM {
    const { fsm, monitor } = this.#parts;
    const watched: FSM & { close(): Promise<void> } = {
      apply: (log) => this.#runCommand('apply()', () => fsm.apply(log)),
      snapshot: () => {
        monitor.snapshotStarts();
        return monitor.exclusively('snapshot()', () => fsm.snapshot());
      },
      checkRestore: () => fsm.checkRestore(),
      restore: (reader) => {
        this.#restoresStarted += 1;
        return monitor.exclusively('restore()', () => fsm.restore(reader));
      },
      close: () => monitor.exclusively('close()', () => monitor.closed()),
    };
    if (!isBatchingFSM(fsm)) return watched;
    return {
      ...watched,
      applyBatch: (logs) => this.#runCommand('applyBatch()', () => fsm.applyBatch(logs)),
    };
  }

  #runCommand<T>(method: string, apply: () => T | PromiseLike<T>): Promise<T> {
    const { cluster, process, random, monitor } = this.#parts;
    const isSlow = !cluster.faultsHaveEnded && random.next() < this.#slowShare;
    monitor.commandStarts(isSlow);
    return monitor.exclusively<T>(method, async () => {
      if (isSlow) {
        this.#maybeStop();
        await process.sleep(randomInteger(random, SLOW_COMMAND_MS, 3 * SLICE_MS));
      }
      return await apply();
    });
  }

  get #makesCalls(): boolean {
    const { cluster, node } = this.#parts;
    return !cluster.faultsHaveEnded && !node.hasStopped;
  }

  #scheduleCalls(): void {
    const { process, random } = this.#parts;
    process.deliver(random.next() * MAX_CALL_INTERVAL_MS, () => {
      if (!this.#makesCalls) return;
      void this.#callInBurst().then(() => this.#scheduleCalls());
      this.#maybeStop();
    });
  }

  async #callInBurst(): Promise<void> {
    const length = oneOf(this.#parts.random, CALL_BURSTS);
    await Promise.all(Array.from({ length }, () => this.#call()));
  }

  async #call(): Promise<void> {
    const { fsm, process, monitor } = this.#parts;
    const floor = this.#acknowledgedIndex;
    const { restoresSent, isClosed } = this.worker;
    const read = (): Promise<void> => {
      monitor.callStarts();
      if (this.#hasThrown) monitor.violated('threads-stop', 'runs a call after an uncaught error');
      if (fsm.state.index < floor) {
        monitor.violated('calls-are-ordered', `runs a call that misses the command at ${floor}`);
      }
      if (this.#restoresStarted !== restoresSent) {
        monitor.violated('calls-are-ordered', 'reorders a call and a restore');
      }
      return process.sleep(CALL_MS);
    };
    try {
      await this.worker.call(() => monitor.exclusively('a call', read));
    } catch (error) {
      // A restore fails if its snapshot cannot be read, and later calls then fail too.
      const mayFail = this.#hasThrown || isClosed || restoresSent > 0;
      if (mayFail && hasCode(error, 'ERR_FSM_WORKER')) return;
      monitor.violated('calls-succeed', `fails a call: ${asError(error).message}`);
    }
  }

  #maybeStop(): void {
    const { process, random } = this.#parts;
    if (random.next() < STOP_PROBABILITY)
      process.deliver(random.next() * SLICE_MS, () => this.#stop());
  }

  #stop(): void {
    const { cluster, node, process, random, monitor } = this.#parts;
    const { running } = node;
    if (cluster.faultsHaveEnded || !this.worker.isClaimed) return;
    if (running === null || running.hasStopped) return;
    if (random.next() < 0.5) this.#throwUncaught();
    else monitor.record('graceful shutdown');
    void running.close().then(() => monitor.shutDown());
    // Restart the node before the supervisor reports that it stopped without a cause.
    cluster.world.scheduler.schedule(RESTART_GRACE_MS - 1, () => {
      if (node.process === process) cluster.crash(node, 'kill', 1);
    });
  }

  #throwUncaught(): void {
    const { node, monitor } = this.#parts;
    monitor.record('uncaught error');
    this.#hasThrown = true;
    this.worker.throwUncaught(new Error('injected fault'));
    if (hasCode(node.stopCause, 'ERR_FSM_WORKER')) return;
    monitor.violated('threads-stop', 'keeps running after an uncaught error');
  }
}
