import type { Length } from '../plan/estimate.ts';
import type { Row } from '../plan/rows.ts';
import { etcdRunner } from './etcd.ts';
import { nodeLoadRunner, nodeTaskRunner } from './nodes.ts';
import { largeStateRunner, replicaRunner } from './replicas.ts';
import type { Runner } from './round.ts';

/** Makes a contender ready for the rounds of a row: ours is side 0, the other one side 1. */
export function newRunner(row: Row, side: 0 | 1, length: Length): Promise<Runner> {
  if (row.kind === 'large') return largeStateRunner(row, row.pair[side]);
  if (row.kind !== 'load') return nodeTaskRunner(row, row.pair[side], length);
  const who = row.pair[side];
  if (who.kind === 'etcd') return etcdRunner(row, length);
  if (who.kind === 'replica') return replicaRunner(row, who, length);
  return nodeLoadRunner(row, who, length);
}
