import { describe, expect, it } from 'vitest';
import { applyMany, firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import type { TestNode } from '../../../dev/fixtures/runtime.ts';
import { TestBuilder } from '../../../dev/fixtures/snapshot/test-builder.ts';

/** Four times the election timeout. */
const PAUSE_MS = 200;

/** Three voters whose state is too large to verify cheaply, and blocks them while it is encoded. */
async function largeCluster(maxInputBytes = 0) {
  const pauses: string[] = [];
  const newFSM = (node: () => TestNode | undefined) => {
    const { fsm } = Object.assign(new TestBuilder(), { verification: { maxInputBytes } });
    fsm.onPersist = async () => {
      pauses.push(node()?.id ?? '');
      if (maxInputBytes === 0) await node()?.clock.block(PAUSE_MS);
    };
    return fsm;
  };
  const all: TestNode[] = [];
  const cluster = await startWithLeader(3, (id) => ({ fsm: newFSM(() => all[id]) }));
  const { nodes, time } = cluster;
  all.push(...nodes.nodes);
  async function restart(...restarted: TestNode[]): Promise<void> {
    await time.result(Promise.all(restarted.map((node) => node.stop())));
    for (const node of restarted) node.prepareRestart(newFSM(() => node));
    nodes.connect();
    for (const node of restarted) await node.start();
  }
  async function expectSameTerm(act: () => Promise<unknown>): Promise<void> {
    const { raft } = await nodes.leader();
    const term = raft.currentTerm();
    await act();
    await time.pass(3 * PAUSE_MS);
    expect(all.map((node) => node.raft.currentTerm())).toEqual([term, term, term]);
  }
  return { ...cluster, all, pauses, newFSM, restart, expectSameTerm };
}

describe('the check of a large state after 100 commands', () => {
  it('causes no election after an idle rolling restart', async () => {
    const { nodes, time, all, pauses, restart, expectSameTerm } = await largeCluster();
    await applyMany({ time }, await nodes.leader(), 10);
    for (const node of all) {
      await restart(node);
      await nodes.waitForConvergence(10);
    }
    await expectSameTerm(async () => applyMany({ time }, await nodes.leader(), 100));
    expect(pauses).toEqual([]);
  });

  it('causes no election while all servers replay their logs', async () => {
    const { time, leader, all, pauses, restart, expectSameTerm } = await largeCluster();
    await applyMany({ time }, leader, 100);
    await restart(...all);
    await expectSameTerm(async () => {});
    expect(all.map(({ applied }) => applied.length)).toEqual([100, 100, 100]);
    expect(pauses).toEqual([]);
  });

  it('runs on a follower that catches up', async () => {
    const { time, leader, others, pauses, restart, expectSameTerm } = await largeCluster();
    const [follower] = firstOf(others, 1);
    await applyMany({ time }, leader, 100);
    await expectSameTerm(() => restart(follower));
    expect(pauses).toEqual([follower.id]);
  });

  it('runs on a nonvoter', async () => {
    const { nodes, time, leader, raft, pauses, newFSM } = await largeCluster();
    const nonvoter: TestNode = nodes.add({ fsm: newFSM(() => nonvoter) });
    nodes.connect();
    await nonvoter.start();
    await time.result(raft.addNonvoter(nonvoter.id, nonvoter.address));
    await applyMany({ time }, leader, 100);
    await time.pass(3 * PAUSE_MS);
    expect(pauses).toEqual([nonvoter.id]);
  });

  it('is left to the first snapshot on the other servers', async () => {
    const { time, leader, others, pauses } = await largeCluster();
    const [follower] = firstOf(others, 1);
    await applyMany({ time }, leader, 100);
    await time.pass(20);
    expect(pauses).toEqual([]);
    await time.result(follower.raft.snapshot());
    expect(pauses).toEqual([follower.id]);
  });
});

it('checks a small state on every server after 100 commands', async () => {
  const { time, leader, pauses } = await largeCluster(1024 * 1024);
  await applyMany({ time }, leader, 100);
  await time.pass(20);
  expect(pauses.sort()).toEqual(['a', 'b', 'c']);
});
