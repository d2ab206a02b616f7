import { declareCapabilities } from '../fsm-capabilities.ts';
import type { DurableFSM, DurableStorage, Position } from '../ports/durable-fsm.ts';
import type { FSMSnapshot } from '../ports/fsm.ts';
import type { Log, MaybePromise } from '../ports/log.ts';
import type { Codec } from './item-frames.ts';
import type { SnapshotItems } from './snapshot-items.ts';
import type { StateItem } from './state-item.ts';
import { INITIAL_VERSION, type TypedLog, TypedValues } from './typed-values.ts';

/**
 * A typed state machine that keeps its state in an on-disk database. Pass it to `startReplica` or
 * `typedFSM`. Each method follows the contract in `DurableFSM`. Its snapshots are interchangeable
 * with those of an in-memory state machine that uses the same items. No Go equivalent.
 *
 * @experimental
 */
export interface DurableMachine<Command = unknown, Response = unknown, Item = unknown>
  extends DurableStorage {
  /** The state machine's version, used only by replicas. See `StateMachine.version`. */
  readonly version?: number;
  /**
   * Applies commands and stores `position` in one transaction. Returns one response per command, in
   * order.
   *
   * @param version the active version; always 1 outside a replica
   */
  applyBatch(
    commands: readonly TypedLog<Command>[],
    position: Position,
    version: number,
  ): MaybePromise<readonly Response[]>;
  /**
   * Returns the state's items in a deterministic order, from a read transaction that must be opened
   * before this method returns. Close the transaction in the result's `release`, which is called
   * even if no item was read.
   */
  snapshot(version: number): MaybePromise<SnapshotItems<Item>>;
  /** Builds a new database from all the items, alongside the live one. */
  stage(items: AsyncIterable<Item>, version: number): MaybePromise<void>;
  /** Validates a decoded command. See `TypedStateMachine.parseCommand`. */
  parseCommand?(value: unknown, version: number): Command;
  /** Validates a decoded snapshot item. See `TypedStateMachine.parseItem`. */
  parseItem?(value: unknown, version: number): Item;
}

/**
 * The FSM that `typedFSM` returns for a {@link DurableMachine}. Pass it to `newRaft` and `typed`.
 *
 * @experimental
 */
export class TypedDurableFSM<Command, Response, Item = unknown> implements DurableFSM {
  readonly #machine: DurableMachine<Command, Response, Item>;
  readonly #values: TypedValues<Command, Item>;

  /** @internal Use `typedFSM`. */
  constructor(machine: DurableMachine<Command, Response, Item>, codec: Codec) {
    this.#values = new TypedValues(machine, codec);
    declareCapabilities(this, { slicer: this.#values.slicer });
    this.#machine = machine;
  }

  /** Encodes a command. See `TypedFSM.encode`. */
  encode(command: Command): Uint8Array {
    return this.#values.encode(command);
  }

  /** Throws unless the bytes decode to a valid command. See `CheckingFSM`. */
  checkCommand(data: Uint8Array | null): void {
    this.#values.parse(data);
  }

  /** Decodes and applies commands. A malformed one stops the node with `ERR_MALFORMED_COMMAND`. */
  applyBatch(logs: readonly Log[], position: Position): Promise<readonly Response[]> {
    return this.#values.applyAll(logs, (all) =>
      this.#machine.applyBatch(all, position, INITIAL_VERSION),
    );
  }

  /** Returns the state machine's stored position. */
  position(): MaybePromise<Position | null> {
    return this.#machine.position();
  }

  /** Flushes the state machine's database to disk. */
  sync(): MaybePromise<void> {
    return this.#machine.sync();
  }

  /** Takes a snapshot of the state machine. */
  snapshot(): Promise<FSMSnapshot> {
    return this.#values.capture(() => this.#machine.snapshot(INITIAL_VERSION), true);
  }

  /** Passes the items of a snapshot to the state machine. See `TypedFSM.restore`. */
  stage(reader: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#values.read(
      reader,
      (items) => this.#machine.stage(items, INITIAL_VERSION),
      'stage',
    );
  }

  /** Replaces the live database with the staged one. */
  swap(position: Position): MaybePromise<void> {
    return this.#machine.swap(position);
  }

  /** @internal The items of a snapshot, for `quorate compare`. */
  stateItemsIn(reader: AsyncIterable<Uint8Array>): AsyncIterable<StateItem> {
    return this.#values.stateItemsIn(reader);
  }
}
