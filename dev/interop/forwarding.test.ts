import { afterEach, expect, it, onTestFinished } from 'vitest';
import { serveCluster } from '../../addons/cluster/index.ts';
import { defaultConfig, newRaft, silentLogger } from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import { MockFSM } from '../../testing/index.ts';
import { newTCPTransport } from '../../transport/index.ts';
import { GENEROUS_MS } from '../fixtures/real-world.ts';
import { closeClusters, makeCluster } from '../processes/cluster/steady-cluster.ts';

afterEach(closeClusters);

const POLL_OPTIONS = { timeout: GENEROUS_MS };
const COMMAND = utf8(JSON.stringify({ op: 'set', key: 'k', value: 'forwarded' }));

async function start(localID: string) {
  const [fsm, store] = [new MockFSM(), newInmemStore()];
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, 10_000);
  const config = { ...defaultConfig(), localID, logger: silentLogger };
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  onTestFinished(() => raft.shutdown({ transferLeadership: false }));
  return { raft, cluster: serveCluster(raft), address: transport.localAddr() };
}

it('forwards while a Go server follows, and says why it cannot while one leads', async () => {
  const theirs = await makeCluster([{ id: 'go', kind: 'go' }]);
  await theirs.start('go');
  const { address } = theirs.node('go');
  const [a, b] = [await start('a'), await start('b')];
  await a.cluster.init([b.address], 0);
  await b.cluster.join([address, a.address], { nonvoter: true });
  await a.raft.addVoter('go', address);
  await b.cluster.apply(COMMAND, 0);
  await expect
    .poll(() => theirs.request('go', 'get', { key: 'k', mode: 'stale' }), POLL_OPTIONS)
    .toMatchObject({ value: 'forwarded' });

  await a.raft.leadershipTransferToServer('go', address);
  await expect.poll(() => b.raft.leaderWithID().id, POLL_OPTIONS).toBe('go');
  const cause = { code: 'ERR_UNSUPPORTED_PROTOCOL', message: expect.stringMatching('Go server') };
  await expect(b.cluster.apply(COMMAND, 0)).rejects.toMatchObject({
    code: 'ERR_NOT_APPLIED',
    cause,
  });
  await expect(b.cluster.readIndex(0)).rejects.toMatchObject(cause);
  await b.cluster.join([a.address], { nonvoter: true });
});
