import { type Random, seededRandom } from '../../../internal/random.ts';
import { type Invariant, InvariantChecker } from '../checker/invariant-checker.ts';
import { SimNetwork } from '../network/network.ts';
import type { Profile } from './profile.ts';
import { Scheduler } from './scheduler.ts';
import { hashText, Trace } from './trace.ts';
import { newTraceRecorder, traceWriter, type WriteLine } from './trace-recorder.ts';

/** Gives each purpose random numbers of its own: one that draws more does not change the others. */
export type RandomFor = (purpose: string) => Random;

/** What nodes share, whatever they run. */
export interface World {
  /** The scheduler of virtual time. */
  readonly scheduler: Scheduler;
  /** How nodes talk. */
  readonly network: SimNetwork;
  /** What their addresses begin with. Default: `sim`. */
  readonly site?: string;
  /** Who judges them. */
  readonly checker: InvariantChecker;
  /** What the run is like. */
  readonly profile: Profile;
  /** Where all chance comes from. */
  readonly randomFor: RandomFor;
  /** Writes a line into the trace; `null` if there is none. */
  readonly write: WriteLine | null;
}

/** A world with the last lines of what has happened in it. */
export interface TracedWorld extends World {
  readonly trace: Trace;
}

/** Options of {@link newWorld}. */
export interface WorldOptions {
  /** Any integer: the same one gives the same run. */
  readonly seed: number;
  readonly profile: Profile;
  /** What must hold after every event. */
  readonly rules: readonly Invariant[];
  /** How many last lines the trace keeps; 0 writes none, which is faster. */
  readonly traceLines: number;
  /** Default: a new one. */
  readonly scheduler?: Scheduler;
}

/** The random numbers of a seed. */
export function randomsOf(seed: number): RandomFor {
  return (purpose) => seededRandom(hashText(`${seed} ${purpose}`));
}

/** Makes a world without nodes, at virtual time 0. */
export function newWorld(options: WorldOptions): TracedWorld {
  const { seed, profile, rules, traceLines, scheduler = new Scheduler() } = options;
  const nowMs = (): number => scheduler.nowMs;
  const randomFor = randomsOf(seed);
  const trace = new Trace(traceLines);
  const write = traceLines === 0 ? null : traceWriter(trace, nowMs);
  const checker = new InvariantChecker(rules, write === null ? {} : newTraceRecorder(write), nowMs);
  const network = new SimNetwork(scheduler, randomFor('network'), checker);
  return { scheduler, network, checker, profile, randomFor, write, trace };
}
