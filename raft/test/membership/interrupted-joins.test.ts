import { describe, expect, it, onTestFinished } from 'vitest';
import { voters } from '../../../dev/fixtures/core.ts';
import { TestCluster } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { bootstrapCluster } from '../../bootstrap.ts';
import { hasVote } from '../../configuration.ts';
import { newLog } from '../../ports/log.ts';
import { KEY_CURRENT_TERM } from '../../ports/stable.ts';

const IMPORTED_COMMANDS = 100;

/** Starts a leader whose cluster ID follows an imported log, and an empty server with a slow disk. */
async function startAfterImport() {
  const nodes = new TestCluster();
  onTestFinished(() => nodes.close());
  const { time } = nodes;
  const [a, b] = [nodes.add({ config: { maxAppendEntries: 1 } }), nodes.add()];
  await bootstrapCluster(a.config, a.store, a.store, a.snaps, a.transport, voters('a'));
  await a.store.storeLogs(
    Array.from({ length: IMPORTED_COMMANDS }, (_, i) =>
      newLog({ index: i + 2, term: 1, data: utf8('x') }),
    ),
  );
  const storeLogs = b.store.storeLogs.bind(b.store);
  b.store.storeLogs = (logs) => time.clock.sleep(20).then(() => storeLogs(logs));

  async function startLeader(): Promise<void> {
    nodes.connect();
    await a.start();
    await nodes.leader([a]);
    await time.result(a.raft.barrier());
  }

  async function interruptAddVoter(): Promise<void> {
    const error = a.raft.addVoter(b.id, b.address).error();
    await time.until(() => b.raft.lastIndex() > 0);
    await time.result(a.stop());
    expect(await error).not.toBeNull();
    a.prepareRestart();
    await startLeader();
  }

  await b.start();
  await startLeader();
  return { nodes, time, a, b, interruptAddVoter };
}

describe('a join that is interrupted before the entry with the cluster ID', () => {
  it('resumes if the server was added as a nonvoter first', async () => {
    const { time, a, b, interruptAddVoter } = await startAfterImport();
    const isVoter = () => hasVote(a.raft.getConfiguration().configuration(), b.id);
    await time.result(a.raft.addNonvoter(b.id, b.address));
    await interruptAddVoter();
    expect(isVoter()).toBe(false);

    await time.result(a.raft.addVoter(b.id, b.address));
    await time.until(() => b.applied.length === IMPORTED_COMMANDS);
    // A late repetition of the first step must not demote the server.
    await time.result(a.raft.addNonvoter(b.id, b.address));
    expect([isVoter(), b.raft.clusterID()]).toEqual([true, a.raft.clusterID()]);
  });

  it('resumes otherwise too, because the ID came with the first entries', async () => {
    const { time, a, b, interruptAddVoter } = await startAfterImport();
    await interruptAddVoter();
    expect(b.raft.lastIndex()).toBeLessThan(IMPORTED_COMMANDS);
    await time.result(a.raft.addVoter(b.id, b.address));
    await time.until(() => b.applied.length === IMPORTED_COMMANDS);
    expect(b.raft.clusterID()).toBe(a.raft.clusterID());
  });

  it('fails with advice for both quorate and Go servers if only the entries were stored', async () => {
    const { nodes, time, a, b } = await startAfterImport();
    await time.result(b.stop());
    await b.store.setUint64(KEY_CURRENT_TERM, 1);
    await time.result(Promise.resolve(b.store.storeLogs([await a.store.getLog(1)])));
    b.prepareRestart();
    nodes.connect();
    await b.start();
    const error = await time.error(a.raft.addVoter(b.id, b.address));
    expect(error?.message).toMatch(
      /expected an empty server.*leader change.*start it empty.*new ID.*new address if Go/,
    );
    expect(a.raft.getConfiguration().configuration().servers).toHaveLength(1);
  });
});
