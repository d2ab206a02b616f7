import { RaftError } from '../../../internal/raft-error.ts';
import { asError, throwIfError } from '../../errors.ts';
import type { FSMSnapshot } from '../../ports/fsm.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';

/** The writes of an FSM into a sink. The FSM may not await them, or may ignore their errors. */
class Writes {
  /** Never rejects; `#failure` has the error. */
  #settled: Promise<unknown> = Promise.resolve();
  #failure: Error | null = null;
  #hasEnded = false;

  watch(write: () => unknown): unknown {
    // The sink refuses a later write, and only its caller can still report that.
    if (this.#hasEnded) return write();
    const fail = (thrown: unknown): void => {
      this.#failure ??= asError(thrown);
    };
    try {
      const result = write();
      const settled = Promise.resolve(result).catch(fail);
      this.#settled = this.#settled.then(() => settled);
      return result;
    } catch (thrown) {
      fail(thrown);
      throw thrown;
    }
  }

  /** Waits for all writes, and rejects if one has failed. */
  async end(): Promise<void> {
    this.#hasEnded = true;
    await this.#settled;
    if (this.#failure !== null) throw this.#failure;
  }
}

/**
 * Lets an FSM write its snapshot. Also rejects if a write has failed, or if the FSM cancels the
 * sink or returns an error, as code ported from Go does. Otherwise the log would be compacted
 * without a complete snapshot, because `close()` of a cancelled sink succeeds.
 */
export async function persistInto(sink: SnapshotSink, snapshot: FSMSnapshot): Promise<void> {
  const ends: string[] = [];
  const writes = new Writes();
  let closed: Promise<unknown> | null = null;
  // A proxy also passes on methods that `SnapshotSink` does not name, such as `writeInWorker`.
  // Its target inherits from the sink: a proxy cannot replace the methods of a frozen target.
  const watched = new Proxy<SnapshotSink>(Object.create(sink), {
    set: (_, name, value) => Reflect.set(sink, name, value),
    get(_, name) {
      const value: unknown = Reflect.get(sink, name);
      if (typeof value !== 'function' || name === 'constructor') return value;
      return (...args: unknown[]): unknown => {
        const call = (): unknown => Reflect.apply(value, sink, args);
        if (name === 'write') return writes.watch(call);
        if (name === 'close' || name === 'cancel') ends.push(name);
        if (name === 'close') {
          closed ??= writes.end().then(call);
          return closed;
        }
        // A cancel must not overtake the close before it.
        return name === 'cancel' && closed !== null ? closed.then(call, call) : call();
      };
    },
  });
  throwIfError(await snapshot.persist(watched));
  if (ends[0] === 'cancel') {
    const text = 'expected persist() of the FSM to throw after it has cancelled the sink';
    throw new RaftError('ERR_SNAPSHOT_CANCELLED', text);
  }
  await (closed ?? writes.end());
}
