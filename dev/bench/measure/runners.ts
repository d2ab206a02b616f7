import type { Contender } from '../plan/contenders.ts';
import type { Row } from '../plan/rows.ts';
import { limitRunner } from './limit.ts';
import { nodeLoadRunner, nodeTaskRunner } from './nodes.ts';
import { largeStateRunner, replicaRunner } from './replicas.ts';
import type { Runner } from './round.ts';

/** Starts one of a row's contenders. */
export function newRunner(row: Row, who: Contender): Promise<Runner> {
  if (row.kind === 'load') {
    if (who.kind === 'replica') return replicaRunner(row, who);
    if (who.kind === 'limit') return limitRunner(row);
    return nodeLoadRunner(row, who);
  }
  if (row.kind === 'large' && who.kind === 'replica') return largeStateRunner(row, who);
  if (row.kind !== 'large' && 'store' in who) return nodeTaskRunner(row, who);
  throw new Error(`${who.name} cannot run ${row.id}`);
}
