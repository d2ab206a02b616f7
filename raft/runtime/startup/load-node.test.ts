import { expect, it, onTestFinished, vi } from 'vitest';
import { diskSnapshots, stoppedNode, storeSnapshot } from '../../../dev/fixtures/recovery.ts';
import { hasExistingState } from '../../bootstrap.ts';

const UNFINISHED = ['2-3-1000.tmp', '2-4-2000.tmp'];

/** Creates a node that was killed twice while it wrote a snapshot. */
async function killedNode() {
  const stopped = await stoppedNode();
  const { node, files } = stopped;
  onTestFinished(() => node.stop());
  await storeSnapshot(await diskSnapshots(files), 2, 2, ['kept']);
  for (const name of UNFINISHED) await files.makeDirectory(`base/snapshots/${name}`);
  const unfinished = async () =>
    (await files.list('base/snapshots'))
      .map(({ name }) => name)
      .filter((name) => name.endsWith('.tmp'));
  return { ...stopped, unfinished };
}

it('deletes unfinished snapshots before its first write to a store', async () => {
  const { node, store, snaps, unfinished } = await killedNode();
  const write = vi.spyOn(store, 'setUint64').mockImplementation(async (key, value) => {
    if ((await unfinished()).length > 0) throw new Error('ENOSPC');
    store.inner.setUint64(key, value);
  });
  await node.start();
  expect(write).toHaveBeenCalled();
  expect(await snaps.list()).toMatchObject([{ index: 2 }]);
});

it('starts and deletes the others if one unfinished snapshot cannot be deleted', async () => {
  const { node, files, unfinished } = await killedNode();
  vi.spyOn(files, 'remove').mockRejectedValueOnce(new Error('EACCES'));
  await node.start();
  expect(await unfinished()).toHaveLength(1);
});

it('opens the snapshot store on a disk that has no room for an empty file', async () => {
  const { files } = await killedNode();
  vi.spyOn(files, 'create').mockRejectedValue(Object.assign(new Error('full'), { code: 'ENOSPC' }));
  expect(await (await diskSnapshots(files)).list()).toMatchObject([{ index: 2 }]);
});

it('keeps unfinished snapshots when the stores are only inspected', async () => {
  const { store, files, unfinished } = await killedNode();
  const snaps = await diskSnapshots(files);
  await snaps.list();
  await hasExistingState(store, store, snaps);
  expect(await unfinished()).toEqual(UNFINISHED);
});
