import { expect, it } from 'vitest';
import { TestCluster, TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { newInmemTransportWithTimeout } from '../../../transport/inmem-transport.ts';
import { LogType } from '../../ports/log.ts';
import { KEY_CURRENT_TERM } from '../../ports/stable.ts';

const COMMANDS = 200;

/**
 * Copies a follower's log, commits more entries with that follower, and stops it. Then changes the
 * leader, and starts the copy at a new address.
 */
async function withStaleCopy(copyTerm: number) {
  const nodes = await new TestCluster().start(3);
  const { time } = nodes;
  const first = await nodes.leader();
  await time.pass(100);
  const voter = nodes.nodes.find((node) => node !== first) ?? first;
  const third = nodes.nodes.find((node) => node !== first && node !== voter) ?? first;
  const copy = new TestNode(time, voter.id, 7, { config: { maxAppendEntries: 4 } });
  await copy.logs.storeLogs([await voter.logs.getLog(1), await voter.logs.getLog(2)]);
  await copy.store.setUint64(KEY_CURRENT_TERM, copyTerm || voter.raft.currentTerm());
  await time.result(
    Promise.all(Array.from({ length: COMMANDS }, () => first.raft.apply(utf8('x')))),
  );
  await nodes.waitForConvergence(COMMANDS);
  await time.result(voter.stop());
  await time.result(first.raft.leadershipTransferToServer(third.id, third.address));
  const leader = await nodes.leader(nodes.nodes.filter((node) => node !== voter));
  copy.transport = newInmemTransportWithTimeout('new:1', 500, { clock: copy.clock })[1];
  leader.transport.connect('new:1', copy.transport);
  nodes.nodes.push(copy);
  await copy.start();
  return { nodes, time, leader, copy };
}

it('moves a vote to a stale copy only once it has the entries of the earlier leader', async () => {
  const { nodes, time, leader, copy } = await withStaleCopy(0);
  const copyIndexes: number[] = [];
  const storeLogs = leader.logs.storeLogs.bind(leader.logs);
  leader.logs.storeLogs = (logs) => {
    if (logs.some(({ type }) => type === LogType.LogConfiguration))
      copyIndexes.push(copy.raft.lastIndex());
    return storeLogs(logs);
  };
  await time.result(leader.raft.addVoter(copy.id, 'new:1'));
  expect(copyIndexes[0]).toBeGreaterThan(COMMANDS);
  await nodes.close();
});

it('refuses a stale copy whose newer term keeps it from catching up', async () => {
  const { nodes, time, leader, copy } = await withStaleCopy(99);
  const error = await time.error(leader.raft.addVoter(copy.id, 'new:1'));
  expect(error?.message).toMatch(/its log ends at 2, so it may lack entries/);
  await nodes.close();
});
