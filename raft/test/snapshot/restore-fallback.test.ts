import { expect, it } from 'vitest';
import { backupMeta, TestCluster } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { isHeartbeat } from '../../ports/messages.ts';

it('restores without a snapshot to roll back to, even if no entry can be committed', async () => {
  const nodes = await new TestCluster().start(3, () => ({
    config: { noSnapshotRestoreOnStart: true },
  }));
  const { time } = nodes;
  const first = await nodes.leader();
  await time.result(first.raft.apply(utf8('old')));
  await nodes.waitForConvergence(1);
  await time.result(first.stop());
  const others = nodes.nodes.filter((node) => node !== first);
  // Like a follower that has diverged in an interrupted restore, each accepts only a snapshot.
  for (const { transport, raft } of others) {
    const send = transport.appendEntries.bind(transport);
    transport.appendEntries = (id, address, request) =>
      isHeartbeat(request) || raft.stats()['last_snapshot_index'] !== '0'
        ? send(id, address, request)
        : Promise.reject(new Error('conflict'));
  }
  const { raft } = await nodes.leader(others);
  async function* backup(): AsyncIterable<Uint8Array> {
    yield utf8('["backup"]');
  }
  await time.result(raft.restore(backupMeta('["backup"]'.length), backup()));
  await time.until(() => others.every(({ applied }) => applied[0] === 'backup'));
  expect(others.map(({ applied }) => applied)).toEqual([['backup'], ['backup']]);
  await nodes.close();
});
