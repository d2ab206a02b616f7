import type { ExemptionCounts } from '../../../testing/sim/checker/exemptions.ts';
import type { Violation } from '../../../testing/sim/checker/invariant-checker.ts';
import type { FaultInjector } from '../../../testing/sim/faults/fault-injector.ts';
import { triggerKinds } from '../../../testing/sim/faults/triggers.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { TracedWorld } from '../../../testing/sim/world/world.ts';
import type { RunningReplica } from './running-replica.ts';

/** Options for a replica run. The same options produce the same run. */
export interface RunOptions {
  readonly seed: number;
  /** The sequence numbers (from 1) of the faults to inject; others are skipped. Default: all. */
  readonly faultNumbers?: readonly number[];
  /** Number of trailing trace lines to keep. Default: 0, which is faster. */
  readonly traceLines?: number;
}

/** The result of a replica run. */
export interface RunResult {
  /** The first violation of a Raft invariant or client guarantee, or `null`. */
  readonly violation: Violation | null;
  /** The last lines of the trace. */
  readonly trace: readonly string[];
  /** A hash of the full trace, if enabled. Identical runs have identical hashes. */
  readonly traceHash: string;
  /** The sequence numbers of the injected faults. */
  readonly faultNumbers: readonly number[];
  /** Event counters, by name. */
  readonly counts: Readonly<Record<string, number>>;
  /** The exemptions that the checks used. */
  readonly exemptions: ExemptionCounts;
  /** The longest client wait in milliseconds, by operator procedure. */
  readonly longestWaitsMs?: ReadonlyMap<string, number>;
}

/** Builds the result of a finished run. */
export function buildRunResult(
  { scheduler, checker, trace }: TracedWorld,
  { faultNumbers, injected }: Pick<FaultInjector, 'faultNumbers' | 'injected'>,
  counts: RunResult['counts'],
): RunResult {
  const triggers = new Set<string>(triggerKinds);
  const faults = [...injected].reduce((sum, [what, n]) => (triggers.has(what) ? sum : sum + n), 0);
  return {
    violation: checker.violation,
    trace: trace.tail(),
    traceHash: trace.hash,
    faultNumbers,
    exemptions: checker.facts.exemptions,
    counts: {
      steps: scheduler.eventsRun,
      'virtual seconds': Math.round(scheduler.nowMs / 1000),
      faults,
      entries: checker.facts.committedUpTo,
      ...counts,
    },
  };
}

/** Describes a replica's current state, for timeout messages. */
export function describeReplica({ id, isUp, running, stopCause }: SimNode<RunningReplica>): string {
  if (stopCause !== null) return `${id} has stopped: ${stopCause.message}`;
  if (running === null) return `${id} ${isUp ? 'is starting' : 'is down'}`;
  const { role, term, ready, waitingFor, commitIndex, fsmIndex } = running.replica.status();
  const state = running.isClosing ? 'closing' : (waitingFor ?? (ready ? 'ready' : 'not ready'));
  return `${id}: ${state}; ${role} in term ${term}, committed ${commitIndex}, applied ${fsmIndex}`;
}
