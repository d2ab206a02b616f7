import { describe, expect, it, onTestFinished } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { hasVote } from '../../configuration.ts';
import { ErrEnqueueTimeout, ErrNotLeader } from '../../errors.ts';
import type { MembershipOptions } from '../../node.ts';

/** Starts a cluster, and a new server that cannot restore its snapshot until `gate` opens. */
async function startSlowJoiner() {
  const { nodes, time, raft } = await startWithLeader(3, { config: { trailingLogs: 1 } });
  await time.result(raft.apply(utf8('x')));
  await time.pass(500);
  await time.result(raft.snapshot());
  const joiner = nodes.add();
  nodes.connect();
  const gate = new Gate();
  joiner.fsm.restore = gate.pass;
  await joiner.start();
  onTestFinished(async () => {
    gate.open();
    await nodes.close();
  });
  return {
    time,
    raft,
    gate,
    joiner,
    join: (prevIndex = 0, options: MembershipOptions = {}) =>
      raft.addVoter(joiner.id, joiner.address, prevIndex, options),
    untilRestoring: () => time.until(() => gate.waiting > 0),
    isVoter: () => hasVote(raft.getConfiguration().configuration(), joiner.id),
  };
}

describe('a repeated addVoter', () => {
  it('shares the catch-up and its configuration entry', async () => {
    const { time, raft, gate, join, untilRestoring } = await startSlowJoiner();
    const first = join();
    await untilRestoring();
    const second = join();
    gate.open();
    await time.result(Promise.all([first, second]));
    expect(first.index()).toBe(raft.getConfiguration().index());
    expect(second.index()).toBe(first.index());
  });

  it.each([0, 1])('succeeds if call %i of two is aborted', async (position) => {
    const { time, gate, join, untilRestoring } = await startSlowJoiner();
    const controller = new AbortController();
    const calls = [0, 1].map((at) => join(0, at === position ? { signal: controller.signal } : {}));
    await untilRestoring();
    controller.abort();
    gate.open();
    const errors = await time.result(Promise.all(calls.map((call) => call.error())));
    expect(errors[position]).toMatchObject({ code: 'ERR_ABORTED' });
    expect(errors[1 - position]).toBeNull();
  });

  it('succeeds if the other call is aborted after the entry is appended', async () => {
    const { time, raft, gate, join } = await startSlowJoiner();
    const controller = new AbortController();
    raft.registerObserver({
      observe({ data }) {
        if (data.kind === 'PeerObservation') controller.abort();
        return undefined;
      },
    });
    const aborted = join(0, { signal: controller.signal });
    const other = join();
    gate.open();
    expect(await time.error(aborted)).toMatchObject({ code: 'ERR_ABORTED' });
    expect(await time.error(other)).toBeNull();
  });

  it('adds nothing if every call is aborted', async () => {
    const { time, gate, join, untilRestoring, isVoter } = await startSlowJoiner();
    const controller = new AbortController();
    void join(0, { signal: controller.signal });
    void join(0, { signal: controller.signal });
    await untilRestoring();
    controller.abort();
    gate.open();
    await time.pass(2000);
    expect(isVoter()).toBe(false);
  });

  it('checks the prevIndex of each call, before and after the catch-up', async () => {
    const { time, raft, gate, join, untilRestoring } = await startSlowJoiner();
    const changed = { code: 'ERR_CONFIGURATION_CHANGED' };
    const oldIndex = raft.getConfiguration().index();
    const overtaken = join(oldIndex);
    await untilRestoring();
    await time.result(raft.addNonvoter('other', 'other:1', 0, { unchecked: true }));
    expect(await time.error(join(oldIndex))).toMatchObject(changed);
    const current = join(raft.getConfiguration().index());
    gate.open();
    expect(await time.error(overtaken)).toMatchObject(changed);
    expect(await time.error(current)).toBeNull();
  });

  it('shares a failure', async () => {
    const { time, raft, joiner, join, untilRestoring } = await startSlowJoiner();
    const calls = [join(), join()];
    await untilRestoring();
    await time.result(raft.removeServer(joiner.id));
    for (const call of calls) expect((await time.error(call))?.message).toContain('superseded');
  });

  it('limits the number of waiting calls, and fails them all at shutdown', async () => {
    const { time, raft, join } = await startSlowJoiner();
    const errors = Promise.all(Array.from({ length: 1024 }, () => join().error()));
    expect(await time.error(join())).toEqual(ErrEnqueueTimeout);
    await time.result(raft.shutdown({ transferLeadership: false }));
    const codes = (await time.result(errors)).map((error) => error?.code);
    expect(new Set(codes)).toEqual(new Set([ErrNotLeader.code]));
  });
});
