import { describe, expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrLeadershipLost } from '../../errors.ts';

const unchecked = { unchecked: true };

/** Starts a one-node cluster, and creates a second server that is not running yet. */
async function startAlone() {
  const store = new HookedStore();
  const cluster = await startWithLeader(1, { store });
  await cluster.time.result(cluster.raft.barrier());
  const joiner = cluster.nodes.add();
  const join = () => cluster.raft.addVoter(joiner.id, joiner.address, 0, unchecked);
  return { ...cluster, store, joiner, join };
}

describe('an unchecked addVoter on a sole voter', () => {
  it.each([false, true])('succeeds before the new voter starts (restart: %s)', async (restarts) => {
    const { nodes, time, leader, joiner, join } = await startAlone();
    expect(await time.error(join())).toBeNull();
    if (restarts) {
      await time.result(leader.stop());
      leader.prepareRestart();
      await leader.start();
    }
    await time.pass(1000);
    expect(leader.isLeader).toBe(false);
    nodes.connect();
    await joiner.start();
    expect(await nodes.leader()).toBe(leader);
    await time.result(leader.raft.apply(utf8('after')));
    await nodes.waitForConvergence(1);
    await nodes.close();
  });

  it('waits for its own disk, however long the write takes', async () => {
    const { nodes, time, raft, store, join } = await startAlone();
    const gate = new Gate();
    store.onWrite = gate.pass;
    const before = raft.commitIndex();
    const future = join();
    await time.pass(500);
    expect(raft.commitIndex()).toBe(before);
    gate.open();
    expect(await time.error(future)).toBeNull();
    await nodes.close();
  });

  it('commits earlier entries with the change, but no later ones', async () => {
    const { nodes, time, raft, join } = await startAlone();
    const futures = [raft.apply(utf8('before')), join(), raft.apply(utf8('after'))];
    const errors = await time.result(Promise.all(futures.map((future) => future.error())));
    expect(errors).toEqual([null, null, ErrLeadershipLost]);
    await nodes.close();
  });

  it('does not commit a third voter alone', async () => {
    const { nodes, time, raft, join } = await startAlone();
    await time.result(join());
    expect(await time.error(raft.addVoter('c', 'c:1', 0, unchecked))).toEqual(ErrLeadershipLost);
    await nodes.close();
  });

  it('also promotes an unreachable nonvoter', async () => {
    const { nodes, time, raft, joiner, join } = await startAlone();
    await time.result(raft.addNonvoter(joiner.id, joiner.address, 0, unchecked));
    await time.pass(1000);
    expect(await time.error(join())).toBeNull();
    await nodes.close();
  });
});
