import { expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { backupMeta, ListFSM } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { RestoreReader } from '../../ports/snapshot.ts';

class MetaFSM extends ListFSM {
  meta: RestoreReader['meta'];

  override restore(reader: RestoreReader): Promise<void> {
    this.meta = reader.meta;
    return super.restore(reader);
  }
}

async function* emptyList(): AsyncGenerator<Uint8Array> {
  yield utf8('[]');
}

it('gives restore the index and term of an installed snapshot and of a backup', async () => {
  const { nodes, time, raft } = await startWithLeader(1, { config: { trailingLogs: 1 } });
  await time.result(raft.apply(utf8('x')));
  await time.result(raft.snapshot());
  const snapshot = { index: raft.lastIndex(), term: raft.currentTerm() };
  const fsm = new MetaFSM();
  const joiner = nodes.add({ fsm });
  nodes.connect();
  await joiner.start();
  await time.result(raft.addVoter(joiner.id, joiner.address));
  expect(fsm.meta).toEqual(snapshot);

  await time.result(raft.leadershipTransfer());
  await time.pass(1000);
  await time.result(joiner.raft.restore({ ...backupMeta(2), index: 100 }, emptyList()));
  expect(fsm.meta).toEqual({ index: 101, term: joiner.raft.currentTerm() });
  await nodes.close();
});
