import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../../../dev/fixtures/real-world.ts';
import { type Corruption, writeCorruptLMDB } from '../../../../dev/fixtures/store/corrupt-lmdb.ts';
import { openLMDBFile } from '../../../../store/lmdb/lmdb-environment.ts';
import { checksumOf, Records } from './records.ts';

// LMDB prints "excess cursor stack error" for the cycle, so this test is not part of `npm test`.
it.each<Corruption>(['cycle', 'shared leaf'])(
  'fails a range scan and reports corruption if the file has a %s',
  async (corruption) => {
    const directory = await temporaryDirectory(onTestFinished);
    const path = await writeCorruptLMDB(directory, corruption, (key, record) => {
      record.writeUInt32BE(checksumOf(key, record));
    });
    const failures: Error[] = [];
    const records = new Records(await openLMDBFile(path), {
      path: directory,
      checkOwner: () => {},
      checkFile: () => {},
      openScratch: () => Promise.reject(new Error('unused')),
      failed: (error) => failures.push(error),
    });
    onTestFinished(() => records.close());
    const scan = () => {
      const pairs = [];
      for (const pair of records.range(['a', 'z'])) {
        if (pairs.push(pair) > 1000) throw new Error('the scan does not terminate');
      }
    };
    const corrupt = expect.objectContaining({ code: 'ERR_STORE_CORRUPT' });
    expect(scan).toThrow(corrupt);
    expect(failures).toEqual([corrupt]);
  },
);
