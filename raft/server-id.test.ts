import { describe, expect, it } from 'vitest';
import { startWithLeader } from '../dev/fixtures/behavior.ts';
import { utf8 } from '../internal/bytes.ts';
import { newInmemSnapshotStore } from '../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../store/inmem-store.ts';
import { hasExistingState } from './bootstrap.ts';
import { IDENTITY, KEY_CURRENT_TERM } from './ports/stable.ts';
import { loadOrCreateServerID } from './server-id.ts';

describe('loadOrCreateServerID', () => {
  it('creates a different ID for each empty store', async () => {
    const id = await loadOrCreateServerID(newInmemStore(), 'node1');
    expect(id).toMatch(/^node1-[0-9a-f]{8}$/);
    expect(await loadOrCreateServerID(newInmemStore(), 'node1')).not.toBe(id);
  });

  it('records the ID without creating Raft state', async () => {
    const store = newInmemStore();
    const id = await loadOrCreateServerID(store, 'node1');
    expect(await loadOrCreateServerID(store, 'renamed')).toBe(id);
    expect(await hasExistingState(store, store, newInmemSnapshotStore())).toBe(false);
  });

  it('says that an empty name is empty', async () => {
    await expect(loadOrCreateServerID(newInmemStore(), '')).rejects.toThrow(
      'name must be a string that is not empty',
    );
  });

  it.each(['node1\n', '\ufeffnode1\r\n', ' node1 '])('trims the name %j', async (name) => {
    expect(await loadOrCreateServerID(newInmemStore(), name)).toMatch(/^node1-[0-9a-f]{8}$/);
  });

  it.each(['\n', 'two\nlines'])('rejects the name %j only if it needs a new ID', async (name) => {
    const store = newInmemStore();
    await expect(loadOrCreateServerID(store, name)).rejects.toMatchObject({
      code: 'ERR_INVALID_ARGUMENT',
    });
    const id = await loadOrCreateServerID(store, 'node1');
    expect(await loadOrCreateServerID(store, name)).toBe(id);
  });

  it('returns one ID to concurrent calls', async () => {
    const store = newInmemStore();
    const [one, other] = await Promise.all([1, 2].map(() => loadOrCreateServerID(store, 'node1')));
    expect([other, await loadOrCreateServerID(store, 'node1')]).toEqual([one, one]);
  });

  it('keeps the ID of a server that has run with a fixed localID', async () => {
    const { nodes, time, others } = await startWithLeader(3);
    await time.pass(1000);
    await nodes.close();
    const ids = await Promise.all(others.map(({ store }) => loadOrCreateServerID(store, 'other')));
    expect(ids).toEqual(others.map(({ id }) => id));
  });

  it('returns the name for a store that has a term but no ID', async () => {
    const store = newInmemStore();
    await store.setUint64(KEY_CURRENT_TERM, 1);
    expect(await loadOrCreateServerID(store, 'node1')).toBe('node1');
  });

  it('does not return an ID that it could not record', async () => {
    const cause = new Error('disk full');
    const store = Object.assign(newInmemStore(), { set: () => Promise.reject(cause) });
    const failure = { code: 'ERR_STARTUP', cause };
    await expect(loadOrCreateServerID(store, 'node1')).rejects.toMatchObject(failure);
  });

  it('does not replace a corrupt record', async () => {
    const store = newInmemStore();
    await store.set(IDENTITY.key, utf8('{'));
    await expect(loadOrCreateServerID(store, 'node1')).rejects.toThrow('failed to read ClusterID');
  });

  it.each([
    ['empty', ''],
    ['missing', undefined],
    ['too long for its suffix', 'x'.repeat(504)],
  ])('rejects a name that is %s', async (_, name) => {
    const loading = Reflect.apply(loadOrCreateServerID, undefined, [newInmemStore(), name]);
    await expect(loading).rejects.toMatchObject({ code: 'ERR_INVALID_ARGUMENT' });
  });
});
