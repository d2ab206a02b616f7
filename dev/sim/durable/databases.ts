import { randomInteger } from '../../../internal/random.ts';
import { isCheckpoint } from '../../../raft/durable/checkpoint-format.ts';
import { indexOf } from '../../../raft/durable/position.ts';
import type { Transport } from '../../../raft/ports/transport.ts';
import type { FaultKind } from '../../../testing/sim/faults/fault-kinds.ts';
import {
  type FaultContext,
  injectFault,
  type ProgramFault,
} from '../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import { randomStreams, type World } from '../../../testing/sim/world/world.ts';
import { SimulatedDatabase, type Step, type StepHook } from './simulated-database.ts';

type StepPhase = Parameters<StepHook>[1];

/** Steps that write to disk are listed twice, so that faults target them more often. */
const STEPS = [
  ...(['applyBatch', 'sync', 'stage', 'swap'] as const).flatMap((step) => [step, step]),
  ...(['position', 'snapshot', 'read'] as const),
];
const CRASHES = ['kill', 'power-loss', 'power-loss', 'kill-then-power-loss', 'blackout'] as const;
/** A checkpoint is stored and the log compacted within this many syncs after a step. */
const MAX_SYNCS = 8;
/** Probability that a server switches from an in-memory to a durable state machine on restart. */
const MIGRATION_PROBABILITY = 0.15;
/** Fraction of snapshot items whose read is delayed. */
const SLOW_READ_SHARE = 0.03;

/** A pending fault, triggered when any database reaches the given step. */
interface PendingFault {
  readonly step: Step;
  readonly moment: StepPhase;
  readonly kind: (typeof CRASHES)[number] | 'slow' | 'failure';
  readonly how: FaultContext;
}

/** Picks the fraction of servers with a durable state machine; 0 in most runs. */
export function drawDurableShare(seed: number): number {
  return oneOf(randomStreams(seed)('durable share'), [0, 0, 0, 0, 0.5, 1]);
}

/** Manages a run's databases: their latency, faults and invariants. */
export class Databases<Item> {
  readonly #world: World;
  readonly #share: number;
  readonly #isDurable = new Map<SimNode, boolean>();
  /** Each node's most recently opened database, and its handle on the simulated disk. */
  readonly #opened = new Map<SimNode, { database: SimulatedDatabase<Item>; onDisk: object }>();
  #pendingFaults: PendingFault[] = [];

  /** @param share the fraction of servers that start with a database, from 0 to 1 */
  constructor(world: World, share: number) {
    this.#world = world;
    this.#share = share;
    if (share === 0) return;
    world.checker.watch({
      stepped: ({ id }) => {
        for (const [node, { database }] of this.#opened) {
          const [misuse] = node.id === id ? database.misuses : [];
          if (misuse !== undefined) world.checker.violated('database-contract', `${id}: ${misuse}`);
        }
      },
      ended: () => this.expectReleased(),
    });
  }

  /** True while no database has an open snapshot. */
  get areReleased(): boolean {
    return [...this.#opened.values()].every(({ database }) => database.openSnapshots === 0);
  }

  /** Called when all nodes have shut down. */
  expectReleased(): void {
    if (this.areReleased) return;
    this.#world.checker.violated(
      'snapshots-are-released',
      'a snapshot is still open after shutdown',
    );
  }

  /** The database on the disk of a node; `null` if it has none. */
  of(node: SimNode): SimulatedDatabase<Item> | null {
    const opened = this.#opened.get(node);
    return opened?.onDisk === node.disk.database ? opened.database : null;
  }

  /** Opens the database of a new process; `null` if its state machine is in memory. */
  open(node: SimNode, process: SimProcess): SimulatedDatabase<Item> | null {
    if (this.#share === 0) return null;
    const before = this.#isDurable.get(node);
    const share = before === undefined ? this.#share : MIGRATION_PROBABILITY;
    const isDurable = before === true || node.random.next() < share;
    this.#isDurable.set(node, isDurable);
    if (!isDurable) return null;
    const database = this.of(node) ?? this.#create(node);
    database.hook = async (step, moment) => {
      if (step !== 'read') this.#world.write?.(node.id, `database: ${moment} ${step}`);
      if (moment === 'after') this.#compareWithLog(node, database, step);
      const delayMs = this.#triggerFault(node, step, moment) ?? drawDelayMs(node, step, moment);
      if (delayMs !== null) await process.sleep(delayMs);
    };
    return database;
  }

  /** Wraps a transport to report a violation if it sends a checkpoint. */
  watch({ id }: SimNode, trans: Transport): void {
    const { checker } = this.#world;
    const send = trans.installSnapshot.bind(trans);
    async function* watched(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
      for await (const chunk of chunks) {
        if (isCheckpoint(chunk))
          checker.violated('no-checkpoint-is-sent', `${id} sent a checkpoint`);
        yield chunk;
      }
    }
    trans.installSnapshot = (peer, to, request, data) => send(peer, to, request, watched(data));
  }

  /** Adds faults triggered by database steps, if this run allows crashes. */
  withFaults(kinds: readonly (FaultKind | ProgramFault)[]): (FaultKind | ProgramFault)[] {
    const mayCrash = CRASHES.some((crash) => kinds.includes(crash));
    const count = this.#share > 0 && mayCrash ? Math.ceil(kinds.length / 2) : 0;
    const fault = { name: 'database-step', inject: (how: FaultContext) => this.armFault(how) };
    return [...kinds, ...Array.from({ length: count }, () => fault)];
  }

  /** Picks a step, and a fault for the next server whose database reaches it. */
  armFault(how: FaultContext): void {
    const { random } = how;
    const step = oneOf(random, STEPS) ?? 'sync';
    const kind = oneOf<PendingFault['kind']>(random, [
      ...CRASHES,
      'slow',
      'slow',
      'failure',
      'failure',
    ]);
    // A transaction that fails must change nothing, and a snapshot that fails must not stay open.
    const isAtomic = kind === 'failure' && (step === 'applyBatch' || step === 'snapshot');
    const moment = isAtomic || random.next() < 0.5 ? 'before' : 'after';
    this.#pendingFaults.push({ step, moment, kind, how });
  }

  /** Cancels all pending faults. */
  clearFaults(): void {
    this.#pendingFaults = [];
  }

  #create(node: SimNode): SimulatedDatabase<Item> {
    const { disk, random } = node;
    const database = new SimulatedDatabase<Item>();
    disk.database = {
      crash(hasLostPower) {
        const kept = random.next() < 0.5 ? 0 : randomInteger(random, 0, database.unsyncedCount);
        if (hasLostPower) database.losePower(kept);
        else database.crash();
      },
    };
    this.#opened.set(node, { database, onDisk: disk.database });
    return database;
  }

  /** Any change may survive a power loss, so its entry or snapshot must already be durable. */
  #compareWithLog({ id, disk }: SimNode, database: SimulatedDatabase<Item>, step: Step): void {
    if (disk.isCorrupt || (step !== 'applyBatch' && step !== 'swap')) return;
    const { durable, issued } = disk;
    const index = indexOf(database.position);
    const isInLog = durable.entry(index) && durable.termAt(index) === issued.termAt(index);
    // A leader's snapshot may have replaced the log while a transaction ran.
    const isInSnapshot = durable.snapshots.some(({ meta }) =>
      step === 'swap' ? meta.index === index : meta.index >= index,
    );
    if (isInSnapshot || (isInLog && step === 'applyBatch')) return;
    const text = `the database of ${id} is at ${index} after ${step}(), which is not durable`;
    this.#world.checker.violated('database-behind-its-log', text);
  }

  /** Triggers this step's pending fault, if any. Returns the step's delay, or throws. */
  #triggerFault(node: SimNode, step: Step, moment: StepPhase): number | null {
    const pending = this.#pendingFaults.find((one) => one.step === step && one.moment === moment);
    if (pending === undefined) return null;
    this.#pendingFaults = this.#pendingFaults.filter((one) => one !== pending);
    const { kind, how } = pending;
    this.#world.write?.('--', `${kind} strikes ${node.id} ${moment} ${step}`);
    if (kind === 'slow') return how.durationMs;
    if (kind === 'failure') fail(node, step, this.#isFatal(node, step));
    const isImmediate = how.random.next() < 0.5;
    const delayMs = isImmediate ? 0 : how.random.next() * MAX_SYNCS * node.disk.nextSyncMs();
    how.later(delayMs, () => injectFault(kind, { ...how, node }));
    return 0;
  }

  /** True if the contract requires the node to stop when this step fails. */
  #isFatal(node: SimNode, step: Step): boolean {
    if (node.raft === null) return true;
    if (step !== 'stage') return step !== 'snapshot' && step !== 'read';
    // If the sink is not readable, the snapshot is already stored and can no longer be rejected.
    const index = indexOf(this.of(node)?.position ?? null);
    return !this.#world.profile.readableSinks && node.disk.visible.snapshotIndex > index;
  }
}

/** Picks the delay before or after a step takes effect; `null` for none. */
function drawDelayMs({ disk, random }: SimNode, step: Step, moment: StepPhase): number | null {
  const isSynced = step === 'sync' || step === 'stage' || step === 'swap';
  if (isSynced && moment === 'before') return disk.nextSyncMs();
  return random.next() < (step === 'read' ? SLOW_READ_SHARE : 0.3) ? disk.nextChangeMs() : null;
}

/** Fails a step. Marking the disk as failed makes the invariants expect the node to stop. */
function fail({ disk }: SimNode, step: Step, isFatal: boolean): never {
  if (isFatal) {
    disk.nextFault = step === 'sync' ? 'sync-fails' : 'refuse';
    disk.takeFault();
  }
  throw new Error(`EIO: i/o error, ${step}`);
}
