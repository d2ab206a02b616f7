import { describe, expect, it } from 'vitest';
import { setUp, snapshotsOf } from '../../../dev/fixtures/startup.ts';
import { RESTORING, writeRecord } from '../../ports/stable.ts';

const OWN_STATE = { noSnapshotRestoreOnStart: true };

describe('after a run that ended during a restore, an FSM that keeps its own state', () => {
  it('is restored from the newest snapshot, once', async () => {
    const snaps = snapshotsOf({ index: 10, term: 1, words: ['x'] });
    const { inner, read, fsm } = setUp({ snaps });
    writeRecord(inner, RESTORING, 'restoring');
    await read(OWN_STATE);
    await read(OWN_STATE);
    expect([fsm.applied, fsm.restores]).toEqual([['x'], 1]);
  });

  it('is refused if there is no snapshot, until it has started as an empty one', async () => {
    const { inner, read } = setUp();
    writeRecord(inner, RESTORING, 'restoring');
    for (let start = 0; start < 2; start += 1) {
      await expect(read(OWN_STATE)).rejects.toMatchObject({ code: 'ERR_STATE_DAMAGED' });
    }
    await read();
    await read(OWN_STATE);
  });
});
