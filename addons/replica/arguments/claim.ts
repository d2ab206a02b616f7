import { RaftError } from '../../../internal/raft-error.ts';
import type { StreamLayer } from '../../../transport/index.ts';
import { BuiltInMachine } from '../commands/built-in.ts';
import { type AnyMachine, isDurableMachine } from '../commands/state-machine.ts';

const inUse = new WeakSet<object>();
/** State machines that a replica has started with, and stream layers that a replica has closed. */
const used = new WeakSet<object>();

function reuseError(name: string, got: string, advice: string): RaftError {
  const text = `${name} must not be shared or reused, got one that ${got}: ${advice}`;
  return new RaftError('ERR_INVALID_ARGUMENT', text);
}

/** Returns the option name for a state machine, for use in error messages. */
export function machineOptionName(name: string): string {
  return name === '' ? 'machine' : `machines.${name}`;
}

/** Reserves objects for one replica, so that no other replica in this process can use them. */
export class Claim {
  readonly #objects: object[] = [];

  /**
   * Reserves objects, each labeled with its option name. If any is already in use, throws
   * `ERR_INVALID_ARGUMENT` and reserves none.
   */
  reserve(objects: readonly (readonly [name: string, object: object])[]): void {
    for (const [position, [name, object]] of objects.entries()) {
      const isDuplicate = objects.findIndex(([, other]) => other === object) < position;
      if (!isDuplicate && !inUse.has(object)) continue;
      throw reuseError(
        name,
        isDuplicate ? 'was passed twice' : 'a replica is using',
        'create a new one',
      );
    }
    for (const [, object] of objects) {
      inUse.add(object);
      this.#objects.push(object);
    }
  }

  /** Releases the objects for use by other replicas. Idempotent. */
  release(): void {
    for (const object of this.#objects.splice(0)) inUse.delete(object);
  }
}

/** Marks a state machine as used, or a stream layer as closed, by a replica. */
export function markUsed(object: AnyMachine | StreamLayer): void {
  used.add(object);
}

/** Throws `ERR_INVALID_ARGUMENT` for a stream layer that a replica has closed. */
export function assertUnusedStream(stream: StreamLayer): void {
  if (used.has(stream)) throw reuseError('stream', 'a replica has closed', 'create a new one');
}

/**
 * Rejects with `ERR_INVALID_ARGUMENT` if a state machine still holds an earlier replica's state,
 * because log replay would apply every command twice. Calling `restore()` with no items would not
 * help: a machine whose state is a single item would keep it. Durable machines are exempt because
 * they are meant to keep their state, and in-memory maps because they reset themselves.
 */
export async function assertUnusedMachine(name: string, machine: AnyMachine): Promise<void> {
  if (!used.has(machine) || isDurableMachine(machine) || machine instanceof BuiltInMachine) return;
  const items = await machine.snapshot(machine.version ?? 1);
  try {
    for await (const _item of items) {
      const advice = 'create a new one, or clear it so that snapshot() returns no items';
      throw reuseError(machineOptionName(name), 'a replica has used', advice);
    }
  } finally {
    await items.release?.();
  }
}
