import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { quorateWithInput } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { loadOrCreateServerID, type StableStore } from '../../../index.ts';
import { KEY_CURRENT_TERM } from '../../../raft/internal.ts';
import { COPY_DIRECTORY, RESET_MARKER_FILE, UNSHRUNK_FILE } from '../../../store/internal.ts';
import { newWALStore } from '../../../store/wal/index.ts';

it('resumes a reset whose map has already moved, but rejects a mistyped --map', async () => {
  const root = await temporaryDirectory(onTestFinished);
  const store = join(root, 'data', 'raft');
  await mkdir(store, { recursive: true });
  const moves = [{ from: '../../map/map-1.mdb', to: '../../map/aside/1/map-1.mdb' }];
  await writeFile(join(store, RESET_MARKER_FILE), JSON.stringify(moves));
  const reset = (map: string) =>
    quorateWithInput([], 'reset', join(root, 'data'), '--map', join(root, map));
  expect((await reset('typo')).err).toContain('not a durableMap directory');
  expect((await reset('map')).code).toBe(0);
  expect(await readdir(store)).not.toContain(RESET_MARKER_FILE);
});

async function withStore<T>(
  directory: string,
  work: (store: StableStore) => T,
): Promise<Awaited<T>> {
  await using store = await newWALStore({ path: join(directory, 'raft') });
  return await work(store);
}

const loadID = (store: StableStore) => loadOrCreateServerID(store, 'a');

it.each<[string, (store: StableStore) => unknown]>([
  ['an ID', loadID],
  ['a term', (store) => store.setUint64(KEY_CURRENT_TERM, 3)],
])('clears a store that has only %s, so that the server gets a new ID', async (_, write) => {
  const directory = await temporaryDirectory(onTestFinished);
  await withStore(directory, write);
  const oldID = await withStore(directory, loadID);
  expect((await quorateWithInput([], 'reset', directory)).out).toContain('holds no writes');
  expect(await withStore(directory, loadID)).not.toBe(oldID);
});

it("leaves a state machine's own files in place, and says to move them", async () => {
  const directory = await temporaryDirectory(onTestFinished);
  await withStore(directory, loadID);
  await writeFile(join(directory, 'state.db'), 'rows');
  expect((await quorateWithInput([], 'reset', directory)).out).toContain('keeps its own files');
  expect(await readdir(directory)).toContain('state.db');
});

it('moves what is left of an attempt to shrink the store', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  await withStore(directory, loadID);
  const store = join(directory, 'raft');
  await mkdir(join(store, COPY_DIRECTORY));
  await writeFile(join(store, COPY_DIRECTORY, 'data.mdb'), 'half a copy');
  await writeFile(join(store, UNSHRUNK_FILE), '');
  expect((await quorateWithInput([], 'reset', directory)).code).toBe(0);
  expect(await readdir(store)).toEqual(['owner']);
});

it('moves nothing if the store is empty', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  await withStore(directory, () => {});
  const { out } = await quorateWithInput([], 'reset', directory);
  expect(out).toMatch(/nothing was reset.*rerun with --map/s);
});

it.each(['--yes', '-y'])('rejects %s, and says what to type instead', async (flag) => {
  const directory = await temporaryDirectory(onTestFinished);
  const oldID = await withStore(directory, loadID);
  const { code, err } = await quorateWithInput([], 'reset', directory, flag);
  expect(err).toMatch(/run it without --yes.*--accept-data-loss/s);
  expect(code).toBe(2);
  expect(await withStore(directory, loadID)).toBe(oldID);
});
