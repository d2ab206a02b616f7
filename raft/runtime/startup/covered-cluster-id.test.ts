import { describe, expect, it } from 'vitest';
import { entry } from '../../../dev/fixtures/core.ts';
import { CLUSTER } from '../../../dev/fixtures/new-server.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import { TermIndex } from '../../core/shared/term-index.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { findCoveredClusterID } from './covered-cluster-id.ts';

/** Entry 2 is corrupt, and entry 3 proposes an ID. */
class Store extends InmemStore {
  constructor() {
    super();
    const noop = { type: LogType.LogNoop, data: utf8(`cluster-id=${CLUSTER}`) };
    this.storeLogs([1, 2, 3, 4, 5, 6].map((at) => ({ ...entry(at, 1), ...(at === 3 && noop) })));
  }

  override getLog(index: number): Log {
    if (index === 2) throw new RaftError('ERR_STORE_CORRUPT', 'checksum mismatch');
    return super.getLog(index);
  }
}

class TrackingStore extends Store {
  getTrackedIndexes(): number[] {
    return [2, 3];
  }
}

const termsOf = (...runs: [number, number][]) =>
  new TermIndex(runs.map(([first, last]) => ({ first, last, term: 1 })));

describe.each([Store, TrackingStore])('with a $name', (Logs) => {
  const find = (terms: TermIndex, snapshotIndex: number) =>
    findCoveredClusterID({ logs: new Logs() }, terms, snapshotIndex);

  it('finds an ID that the snapshot covers, past a corrupt entry', async () => {
    expect(await find(termsOf([1, 6]), 5)).toEqual({ index: 3, clusterID: CLUSTER });
  });

  it('ignores an entry that may be uncommitted', async () => {
    expect(await find(termsOf([1, 6]), 2)).toBeNull();
    expect(await find(termsOf([1, 3], [5, 6]), 5)).toBeNull();
    expect(await find(termsOf([1, 3], [5, 6]), 4)).toBeNull();
  });
});
