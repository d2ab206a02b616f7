import { describe, expect, it } from 'vitest';
import {
  CONNECTION_REFUSED,
  clusterFixture,
  LAST,
  type StatusOverrides,
  withFollowers,
} from '../../../dev/documentation/status-fixtures.ts';
import { diagnoseCluster } from '../../admin/diagnosis/diagnose.ts';
import { offersFor } from './offers.ts';

const GO = { kind: 'raft', id: '', term: 4, lastIndex: LAST } as const;

/** Returns the offers for a, which leads, b and c. */
function offers(changes: StatusOverrides): string[] {
  const diagnosis = diagnoseCluster(clusterFixture(changes));
  return diagnosis.servers.map((row) => offersFor(row, diagnosis).join(' '));
}

describe('offersFor', () => {
  it('offers leadership to a healthy follower, and removal for a dead one', () => {
    expect(offers({ c: CONNECTION_REFUSED })).toEqual(['snapshot', 'transfer snapshot', 'remove']);
  });

  it.each([
    ['full', { missingDiskBytes: 1000 }],
    ['stalled', { diskStall: { operation: 'append', durationMs: 20_000 } }],
  ])('does not offer leadership to a server whose disk is %s', (_, c) => {
    expect(offers({ c })).toEqual(['snapshot', 'transfer snapshot', 'snapshot']);
  });

  it('does not offer to remove a server that may be starting', () => {
    const c = { kind: 'rejected', error: '', isTLS: false, mayBeStarting: true } as const;
    const a = withFollowers({ failure: { code: 'ERR_DIAL', summary: '', detail: '', entry: '' } });
    expect(offers({ a, c })).toEqual(['snapshot', 'transfer snapshot', '']);
  });

  it('does not offer a snapshot on a Go server', () => {
    expect(offers({ c: GO })).toEqual(['snapshot', 'transfer snapshot', 'transfer']);
  });

  it('offers only snapshots while a Go server leads', () => {
    expect(offers({ a: GO, c: CONNECTION_REFUSED })).toEqual(['', 'snapshot', '']);
  });
});
