import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

const POLL_MS = 250;

/** Liveness checks that apply during the fault phase. Progress does not extend their limits. */
export class Deadlines {
  readonly #cluster: SupervisedCluster;
  readonly #situation: string;
  /** The sequence numbers of the latest client call, and of the latest write that succeeded. */
  #lastCall = 0;
  #lastWrite = 0;

  /** @param situation describes the run in a violation */
  constructor(cluster: SupervisedCluster, situation: string) {
    this.#cluster = cluster;
    this.#situation = situation;
    cluster.world.checker.watch({
      asked: ({ number }) => {
        this.#lastCall = number;
      },
      completed: ({ kind, number }, result) => {
        if (kind === 'apply' && result.startsWith('ok')) this.#lastWrite = number;
      },
    });
  }

  /** Calls `then` once `holds` returns true, unless the fault phase ends first. */
  when(holds: () => boolean, then: () => void): void {
    if (holds()) then();
    else this.#cluster.later(POLL_MS, () => this.when(holds, then));
  }

  /** Checks that there is a leader within `limitMs`. */
  expectLeader(limitMs: number): void {
    this.#expect(limitMs, () => null);
  }

  /** Checks that a new write succeeds and every running server applies it within `limitMs`. */
  expectRecovery(limitMs: number, then: (leader: SimNode) => void): void {
    const { nodes, world } = this.#cluster;
    const earlierCalls = this.#lastCall;
    let writtenIndex = 0;
    const findProblem = (): string | null => {
      if (this.#lastWrite <= earlierCalls) return 'writes did not resume';
      writtenIndex ||= world.checker.facts.acknowledgedUpTo;
      const behind = nodes.find(({ isUp, fsm }) => isUp && (fsm?.state.index ?? 0) < writtenIndex);
      return behind === undefined ? null : `${behind.id} did not catch up`;
    };
    this.#expect(limitMs, findProblem, then);
  }

  /** Waits until there is a leader and `findProblem` returns `null`. */
  #expect(limitMs: number, findProblem: () => string | null, then?: (leader: SimNode) => void) {
    const { scheduler, checker } = this.#cluster.world;
    const endMs = scheduler.nowMs + limitMs;
    const check = (): void => {
      const leader = this.#cluster.newestLeader();
      const problem = findProblem();
      if (leader !== undefined && problem === null) return then?.(leader);
      if (scheduler.nowMs < endMs) return this.#cluster.later(POLL_MS, check);
      const text = `${problem ?? 'no leader was elected'} in ${limitMs} ms: ${this.#situation}`;
      checker.violated('liveness-under-congestion', text);
    };
    check();
  }
}
