import { invalidArgument } from '../internal/checks.ts';
import { otherCopyError } from '../internal/package-copies.ts';
import type { TimeSlicer } from '../internal/time/time-slicer.ts';
import type { Databases } from './durable/database.ts';
import type { FSM } from './ports/fsm.ts';
import type { FSMThread } from './ports/fsm-thread.ts';
import type { SnapshotBuilder } from './ports/snapshot-builder.ts';

/**
 * What a node knows about one of the library's own FSMs, beyond the public interfaces. The node
 * looks this up once at startup, and its components read `NodeContext.capabilities`.
 */
export interface FSMCapabilities {
  /** The thread in which the FSM runs; see `newWorkerFSM`. */
  readonly thread: FSMThread | null;
  /** Builds the FSM's snapshots; see `withSnapshotWorker`. */
  readonly builder: SnapshotBuilder | null;
  /** Divides the work of a typed FSM or a replica into time slices. */
  readonly slicer: TimeSlicer | null;
  /** The databases of durable state machines. */
  readonly databases: Databases | null;
  /**
   * True if the node may skip its defensive copies. The FSM must not modify entries or depend on
   * anything that `copyLog` normalizes, and must copy what it passes to user code.
   */
  readonly sharesEntries: boolean;
  /** True for a batching adapter around a state machine that receives only commands. */
  readonly dropsConfigurations: boolean;
}

/** The description of an application's FSM, and of any wrapper. It is safe for every FSM. */
const DEFAULTS: FSMCapabilities = {
  thread: null,
  builder: null,
  slicer: null,
  databases: null,
  sharesEntries: false,
  dropsConfigurations: false,
};

/**
 * Capabilities belong to one object. A copy or a proxy deliberately inherits none, because a wrapper
 * may modify entries, or change the state in ways that a builder would not reproduce.
 */
const declared = new WeakMap<object, FSMCapabilities>();

/**
 * Grants nothing. Copies and proxies keep this mark, so {@link assertNotWrapped} can detect them.
 * Every copy of quorate uses the same key, and its own value.
 */
const HAS_BUILDER = Symbol.for('quorate.hasSnapshotBuilder');
const THIS_COPY = Symbol('this copy of quorate');

/** Adds to the capabilities of `fsm`. Call it before a node starts with that FSM. */
export function declareCapabilities(fsm: object, added: Partial<FSMCapabilities>): void {
  declared.set(fsm, { ...capabilitiesOf(fsm), ...added });
  if (added.builder)
    Reflect.defineProperty(fsm, HAS_BUILDER, { value: THIS_COPY, enumerable: true });
}

/** Returns what was declared for exactly this object, or else the safe defaults. */
export function capabilitiesOf(fsm: unknown): FSMCapabilities {
  return declared.get(Object(fsm)) ?? DEFAULTS;
}

/** Makes `fsm` measure its time slices on a node's clock, which keeps virtual time deterministic. */
export function setSliceClock(fsm: object, clock: TimeSlicer['clock']): void {
  const { slicer } = capabilitiesOf(fsm);
  if (slicer !== null) slicer.clock = clock;
}

/** Throws if `machine`, which is about to be wrapped in another FSM, uses a worker thread. */
export function assertNoWorkerThread(name: string, machine: unknown): void {
  assertNoForeignBuilder(name, Object(machine));
  const { thread, builder } = capabilitiesOf(machine);
  if (thread !== null) {
    throw invalidArgument(
      `${name} was created by newWorkerFSM(), whose result must be passed directly to newRaft(). ` +
        'Typed state machines and replicas cannot run in a worker thread',
    );
  }
  if (builder === null) return;
  throw invalidArgument(
    `${name} was created by withSnapshotWorker(), whose result must be passed directly to ` +
      "newRaft(). Call typedFSM() inside the module's factory; replicas do not support " +
      'snapshot workers',
  );
}

/**
 * Throws if `fsm` is a copy or proxy of an FSM with a builder. The copy has no builder, but its
 * snapshots may be correct only if no commands are applied while they are written.
 */
export function assertNotWrapped(fsm: FSM): void {
  assertNoForeignBuilder('fsm', fsm);
  if (!(HAS_BUILDER in fsm) || capabilitiesOf(fsm).builder !== null) return;
  throw invalidArgument(
    'fsm is a copy or proxy of the result of withSnapshotWorker(), which must be passed directly ' +
      "to newRaft(). Add wrappers inside the module's factory",
  );
}

/** Throws if another copy of quorate gave `fsm` its builder, which this copy cannot see. */
function assertNoForeignBuilder(name: string, fsm: object): void {
  if (HAS_BUILDER in fsm && fsm[HAS_BUILDER] !== THIS_COPY) throw otherCopyError(name);
}
