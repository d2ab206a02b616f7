import { describe, expect, it } from 'vitest';
import { setUp, snapshotsOf } from '../../../dev/fixtures/startup.ts';
import { RESTORING, writeRecord } from '../../ports/stable.ts';

const OWN_STATE = { noSnapshotRestoreOnStart: true };

describe('startup with noSnapshotRestoreOnStart after an interrupted restore', () => {
  it('restores the newest snapshot on the first startup only', async () => {
    const snaps = snapshotsOf({ index: 10, term: 1, words: ['x'] });
    const { inner, read, fsm } = setUp({ snaps });
    writeRecord(inner, RESTORING, 'restoring');
    await read(OWN_STATE);
    await read(OWN_STATE);
    expect([fsm.applied, fsm.restores]).toEqual([['x'], 1]);
  });

  it('fails without a snapshot until the node is started once without the option', async () => {
    const { inner, read } = setUp();
    writeRecord(inner, RESTORING, 'restoring');
    for (let start = 0; start < 2; start += 1) {
      await expect(read(OWN_STATE)).rejects.toMatchObject({ code: 'ERR_STATE_CORRUPT' });
    }
    await read();
    await read(OWN_STATE);
  });
});
