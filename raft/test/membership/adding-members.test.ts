import { expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { utf8 } from '../../../internal/bytes.ts';

it('rejects a voter with an unreachable address, keeping a single-server cluster available', async () => {
  const { nodes, time, raft } = await startWithLeader(1);
  const error = await time.error(raft.addVoter('b', 'no-such-host:7400'));
  expect(error).toMatchObject({ code: 'ERR_SERVER_NOT_READY' });
  expect(error?.message).toContain('b at no-such-host:7400 did not become a voter');
  await time.result(raft.apply(utf8('still here')));
  expect(raft.getConfiguration().configuration().servers).toHaveLength(1);
  await nodes.close();
});

it('catches up a follower with one snapshot despite a slow restore and constant writes', async () => {
  const config = { snapshotInterval: 200, snapshotThreshold: 50, trailingLogs: 50 };
  const { nodes, time, raft, others } = await startWithLeader(3, { config });
  const [slow] = others;
  if (slow === undefined) expect.fail('expected a follower');
  let restores = 0;
  const { fsm } = slow;
  const restore = fsm.restore.bind(fsm);
  fsm.restore = async (state) => {
    restores += 1;
    await restore(state);
    await slow.clock.sleep(1000);
  };
  nodes.isolate(slow);
  let writes = 0;
  const write = async (ms: number): Promise<void> => {
    for (const endMs = time.scheduler.nowMs + ms; time.scheduler.nowMs < endMs; writes += 1) {
      await time.result(raft.apply(utf8('x')));
      await time.pass(4);
    }
  };
  await write(3000);
  nodes.connect();
  await write(4000);
  await nodes.waitForConvergence(writes);
  expect(restores).toBe(1);
  await nodes.close();
});
