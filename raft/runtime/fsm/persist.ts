import { RaftError } from '../../../internal/raft-error.ts';
import { throwIfError } from '../../errors.ts';
import type { FSMSnapshot } from '../../ports/fsm.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';

/**
 * Lets an FSM write its snapshot. Also rejects if the FSM cancels the sink or returns an error, as
 * code ported from Go does. Otherwise the log would be compacted without a complete snapshot,
 * because `close()` of a cancelled sink succeeds.
 */
export async function persistInto(sink: SnapshotSink, snapshot: FSMSnapshot): Promise<void> {
  const ends: string[] = [];
  // A proxy also passes on methods that `SnapshotSink` does not name, such as `writeInWorker`.
  // Its target inherits from the sink: a proxy cannot replace the methods of a frozen target.
  const watched = new Proxy<SnapshotSink>(Object.create(sink), {
    set: (_, name, value) => Reflect.set(sink, name, value),
    get(_, name) {
      const value: unknown = Reflect.get(sink, name);
      if (typeof value !== 'function' || name === 'constructor') return value;
      return (...args: unknown[]): unknown => {
        if (name === 'close' || name === 'cancel') ends.push(name);
        return Reflect.apply(value, sink, args);
      };
    },
  });
  throwIfError(await snapshot.persist(watched));
  if (ends[0] !== 'cancel') return;
  const text = 'expected persist() of the FSM to throw after it has cancelled the sink';
  throw new RaftError('ERR_SNAPSHOT_CANCELLED', text);
}
