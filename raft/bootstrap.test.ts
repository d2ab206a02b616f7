import { describe, expect, it } from 'vitest';
import { server, voters } from '../dev/fixtures/core.ts';
import { HookedStore } from '../dev/fixtures/hooked-store.ts';
import { TestCluster, type TestNode } from '../dev/fixtures/runtime.ts';
import { utf8ToString } from '../internal/bytes.ts';
import { Timestamp } from '../internal/time/timestamp.ts';
import { bootstrapCluster, hasExistingState } from './bootstrap.ts';
import { Configuration, ServerSuffrage } from './configuration.ts';
import { decodeConfiguration, decodePeers } from './configuration-codec.ts';
import { ErrCantBootstrap } from './errors.ts';
import { LogType } from './ports/log.ts';
import { KEY_CURRENT_TERM } from './ports/stable.ts';

function bootstrap(node: TestNode, configuration = voters('a', 'b'), config = node.config) {
  const { store, snaps, transport } = node;
  return bootstrapCluster(config, store, store, snaps, transport, configuration);
}

function emptyNode(): { readonly node: TestNode; readonly store: HookedStore } {
  const store = new HookedStore();
  return { node: new TestCluster().add({ store }), store };
}

describe('bootstrapCluster', () => {
  it('writes term 1, then the configuration as entry 1', async () => {
    const { node, store } = emptyNode();
    await bootstrap(node);
    expect(store.writes).toEqual(['CurrentTerm=1', 'store 1-1']);
    const entry = store.inner.getLog(1);
    expect([entry.index, entry.term, entry.type]).toEqual([1, 1, LogType.LogConfiguration]);
    expect(entry.extensions).toBeNull();
    expect(Timestamp.from(entry.appendedAt).isZero).toBe(true);
    expect(decodeConfiguration(entry.data ?? new Uint8Array())).toEqual(voters('a', 'b'));
  });

  it('lets a node start and become leader', async () => {
    const cluster = new TestCluster();
    const node = cluster.add();
    await bootstrap(node, voters('a'));
    const raft = await node.start();
    expect(raft.getConfiguration().configuration()).toEqual(voters('a'));
    await cluster.leader();
    await cluster.close();
  });

  it('writes the legacy form for protocol versions below 3', async () => {
    const { node, store } = emptyNode();
    const config = { ...node.config, protocolVersion: 2, localID: 'a:1' };
    const configuration = new Configuration([{ ...server('a'), id: 'a:1' }]);
    await bootstrap(node, configuration, config);
    const entry = store.inner.getLog(1);
    expect(entry.type).toBe(LogType.LogRemovePeerDeprecated);
    const decodePeer = utf8ToString;
    expect(decodePeers(entry.data ?? new Uint8Array(), { decodePeer })).toEqual(configuration);
  });

  it('rejects without writing when state already exists', async () => {
    const { node, store } = emptyNode();
    await bootstrap(node);
    const { writes } = store;
    await expect(bootstrap(node, voters('a'))).rejects.toEqual(ErrCantBootstrap);
    expect(store.writes).toEqual(writes);
  });

  it.each([
    ['no servers', new Configuration(), 'need at least one voter'],
    ['no voter', new Configuration([server('a', ServerSuffrage.Nonvoter)]), 'at least one voter'],
    ['a duplicate ID', voters('a', 'a'), 'duplicate ID'],
  ])('rejects a configuration with %s before writing', async (_, configuration, text) => {
    const { node, store } = emptyNode();
    await expect(bootstrap(node, configuration)).rejects.toThrow(text);
    expect(store.writes).toEqual([]);
  });

  it('rejects an invalid config', async () => {
    const { node, store } = emptyNode();
    const config = { ...node.config, localID: '' };
    await expect(bootstrap(node, voters('a', 'a'), config)).rejects.toThrow(
      'LocalID cannot be empty',
    );
    expect(store.writes).toEqual([]);
  });

  it.each([
    ['CurrentTerm=1', 'failed to save current term: disk is full'],
    ['store 1-1', 'failed to append configuration entry to log: disk is full'],
  ])('reports which step failed: %s', async (step, text) => {
    const { node, store } = emptyNode();
    store.onWrite = (what) => {
      if (what === step) throw new Error('disk is full');
    };
    await expect(bootstrap(node)).rejects.toThrow(text);
  });

  it('reports a failure to check for existing state', async () => {
    const { node, store } = emptyNode();
    store.getUint64 = () => {
      throw new Error('corrupt page');
    };
    await expect(bootstrap(node)).rejects.toThrow(
      'failed to check for existing state: failed to read current term: corrupt page',
    );
  });

  it('can be retried after a crash between its two writes', async () => {
    const { node, store } = emptyNode();
    store.onWrite = (what) =>
      what === 'store 1-1' ? Promise.reject(new Error('crash')) : undefined;
    await expect(bootstrap(node)).rejects.toThrow('crash');
    expect(store.inner.getUint64(KEY_CURRENT_TERM)).toBe(1);
    store.onWrite = () => {};
    await bootstrap(node);
    expect(store.inner.lastIndex()).toBe(1);
  });
});

it('reports existing state once a node is bootstrapped', async () => {
  const { node } = emptyNode();
  const exists = () => hasExistingState(node.store, node.store, node.snaps);
  expect(await exists()).toBe(false);
  await bootstrap(node);
  expect(await exists()).toBe(true);
});
