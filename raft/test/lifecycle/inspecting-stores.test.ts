import { describe, expect, it } from 'vitest';
import { configurationEntry, voters } from '../../../dev/fixtures/core.ts';
import { stoppedNode, storeSnapshot } from '../../../dev/fixtures/recovery.ts';
import { ListFSM, TestCluster } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { hasExistingState } from '../../bootstrap.ts';
import { Configuration } from '../../configuration.ts';
import { getConfiguration } from '../../read-configuration.ts';

describe('the standalone getConfiguration', () => {
  // Go: TestRaft_GetConfigurationNoBootstrap
  it('returns the same configuration as the running node', async () => {
    const cluster = await new TestCluster().start(3);
    const leader = await cluster.leader();
    await cluster.time.result(leader.raft.apply(utf8('x')));
    const { config, store, snaps, transport, raft } = leader;
    const live = raft.getConfiguration().configuration();
    const read = await getConfiguration(config, new ListFSM(), store, store, snaps, transport);
    expect(read).toEqual(live);
    await cluster.close();
  });

  it('returns the latest configuration from the log or the snapshot', async () => {
    const { node, store, snaps } = await stoppedNode();
    const { config, transport } = node;
    const read = () => getConfiguration(config, new ListFSM(), store, store, snaps, transport);
    expect(await read()).toEqual(voters('a', 'b'));
    await storeSnapshot(snaps, 4, 2, []);
    expect(await read()).toEqual(voters('a'));
    store.inner.storeLogs([configurationEntry(5, 2, voters('a', 'd'))]);
    expect(await read()).toEqual(voters('a', 'd'));
    expect(await getConfiguration(config, node.fsm, ...(await empty()))).toEqual(
      new Configuration(),
    );
  });

  it('fails if the latest snapshot cannot be read', async () => {
    const { node, store, snaps } = await stoppedNode();
    const { config, fsm, transport } = node;
    Object.assign(snaps, { newestByName: () => ({ id: '2-90', index: 90, term: 2 }) });
    const reading = getConfiguration(config, fsm, store, store, snaps, transport);
    await expect(reading).rejects.toThrow('snapshot 2-90 cannot be read');
  });

  it('does not modify the config, stores, FSM or transport', async () => {
    const { node, store, snaps } = await stoppedNode();
    await storeSnapshot(snaps, 3, 2, ['three']);
    const { config, transport } = node;
    const before = { ...config };
    const fsm = new ListFSM();
    let handlers = 0;
    transport.setHeartbeatHandler = () => {
      handlers += 1;
    };
    await getConfiguration(config, fsm, store, store, snaps, transport);
    expect(config).toEqual(before);
    expect([store.writes, fsm.restores, handlers]).toEqual([[], 0, 0]);
  });

  it('rejects an invalid config', async () => {
    const { node } = await stoppedNode();
    const config = { ...node.config, localID: '' };
    const reading = getConfiguration(config, node.fsm, ...(await empty()));
    await expect(reading).rejects.toThrow('LocalID cannot be empty');
  });
});

async function empty() {
  const { store, snaps, transport } = new TestCluster().add();
  return [store, store, snaps, transport] as const;
}

describe('hasExistingState', () => {
  // Go: TestRaft_HasExistingState
  it('returns true once a new node has joined and caught up', async () => {
    const cluster = await new TestCluster().start(1);
    const leader = await cluster.leader();
    const added = cluster.add();
    const exists = () => hasExistingState(added.store, added.store, added.snaps);
    expect(await exists()).toBe(false);
    await added.start();
    cluster.connect();
    await cluster.time.result(leader.raft.addVoter(added.id, added.address));
    await cluster.time.result(leader.raft.apply(utf8('x')));
    await cluster.waitForConvergence(1);
    expect(await exists()).toBe(true);
    await cluster.close();
  });
});
