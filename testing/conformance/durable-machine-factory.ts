import { requireSync } from '../../internal/callbacks.ts';
import { checkMethods } from '../../internal/checks.ts';
import { msgpackCodec } from '../../internal/codec/msgpack-codec.ts';
import { DURABLE_METHODS, type DurableFSM, type Position } from '../../raft/ports/durable-fsm.ts';
import { checkResponses, type FSMSnapshot } from '../../raft/ports/fsm.ts';
import { copyCommand, type Log, type MaybePromise } from '../../raft/ports/log.ts';
import { type DurableMachine, TypedDurableFSM } from '../../raft/typed/durable-machine.ts';
import { FrameWriter } from '../../raft/typed/item-frames.ts';
import { checkItems } from '../../raft/typed/snapshot-items.ts';
import { TypedValues } from '../../raft/typed/typed-values.ts';

/**
 * Opens the `DurableMachine` under test and generates its commands.
 *
 * @experimental
 */
export interface DurableMachineFactory<Machine, Command> {
  /**
   * Opens a database that keeps all its files in `directory`. The directory exists, and is empty or
   * contains an earlier instance's files. Several databases may be open at once.
   */
  open(directory: string): MaybePromise<Machine>;
  /** Closes the database without deleting its files. */
  close(machine: Machine): MaybePromise<void>;
  /**
   * Returns command `n` (0 to 11), deterministically. The commands are applied in order to a new
   * database, and each must change the state. Include every command type.
   */
  command(n: number): Command;
}

/**
 * Opens the `DurableFSM` under test and generates its commands.
 *
 * @experimental
 */
export interface DurableFSMFactory<FSM> extends Omit<DurableMachineFactory<FSM, never>, 'command'> {
  /** Returns the encoded command `n`; see `DurableMachineFactory.command`. */
  data(n: number): Uint8Array;
}

/** An open `DurableMachine` or `DurableFSM`. */
export interface Connection {
  readonly fsm: DurableFSM;
  dataOf(n: number): Uint8Array;
  /** Like `fsm.applyBatch`, but calls `onLast` when the state machine reads the last command. */
  applyBatch(logs: Log[], position: Position, onLast: () => void): Promise<readonly unknown[]>;
  close(): MaybePromise<void>;
}

/** Opens a state machine in a directory. */
export type Connect = (directory: string) => Promise<Connection>;

/** Produces the normal snapshot format, one write per item, so a check can act between items. */
async function snapshotItemByItem(machine: DurableMachine): Promise<FSMSnapshot> {
  const items = await machine.snapshot(1);
  checkItems(items);
  return {
    async persist(sink) {
      const frames = new FrameWriter(msgpackCodec);
      for await (const item of items) {
        frames.add(item);
        await sink.write(frames.take());
      }
      for (const chunk of frames.end()) await sink.write(chunk);
    },
    release: () => items.release?.(),
  };
}

/** Copies a list so that reading `key` on its last element calls `onRead`. */
function watchLast<T extends object>(list: readonly T[], key: keyof T, onRead: () => void): T[] {
  return list.map((element, at) => {
    const get = (): unknown => {
      onRead();
      return element[key];
    };
    return at < list.length - 1 ? element : Object.defineProperty({ ...element }, key, { get });
  });
}

export function connectMachine(factory: DurableMachineFactory<DurableMachine, unknown>): Connect {
  checkMethods('factory', factory, ['open', 'close', 'command']);
  return async (directory) => {
    const machine = await factory.open(directory);
    checkMethods('the result of open()', machine, DURABLE_METHODS);
    const values = new TypedValues(machine, msgpackCodec);
    const fsm = new TypedDurableFSM(machine, msgpackCodec);
    fsm.snapshot = () => snapshotItemByItem(machine);
    return {
      fsm,
      dataOf: (n) => copyCommand(values.encode(requireSync('factory.command', factory.command(n)))),
      applyBatch: (logs, position, onLast) =>
        values.applyAll(logs, (commands) =>
          machine.applyBatch(watchLast(commands, 'command', onLast), position, 1),
        ),
      close: () => factory.close(machine),
    };
  };
}

export function connectFSM(factory: DurableFSMFactory<DurableFSM>): Connect {
  checkMethods('factory', factory, ['open', 'close', 'data']);
  return async (directory) => {
    const fsm = await factory.open(directory);
    checkMethods('the result of open()', fsm, DURABLE_METHODS);
    return {
      fsm,
      dataOf: (n) => copyCommand(requireSync('factory.data', factory.data(n))),
      async applyBatch(logs, position, onLast) {
        const responses = await fsm.applyBatch(watchLast(logs, 'data', onLast), position);
        checkResponses(logs, responses);
        return responses;
      },
      close: () => factory.close(fsm),
    };
  };
}
