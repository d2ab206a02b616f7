import type { Log } from '../../../raft/ports/log.ts';
import type { InvariantChecker } from '../../../testing/sim/checker/invariant-checker.ts';

/** The committed entries of a run, in order. The array grows while the run goes on. */
export function watchCommitted(checker: InvariantChecker): readonly Log[] {
  const written = new Map<string, Log>();
  const committed: Log[] = [];
  checker.watch({
    writeIssued(_node, write) {
      if (write.kind !== 'store' && write.kind !== 'replace') return;
      for (const log of write.logs) written.set(`${log.index}:${log.term}`, log);
    },
    committed({ id }, index, { term }) {
      const log = written.get(`${index}:${term}`);
      if (log !== undefined) committed.push(log);
      else checker.violated('committed-is-written', `${id} commits ${index}, which nobody wrote`);
    },
  });
  return committed;
}
