import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { failures, garbage, RejectionWatch, silence } from '../../../dev/fixtures/fault.ts';
import { ListFSM, TestCluster } from '../../../dev/fixtures/runtime.ts';
import { newRaft } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrRaftShutdown } from '../../errors.ts';
import type { FSM } from '../../ports/fsm.ts';
import { RaftState } from '../../state.ts';

const watch = new RejectionWatch();
beforeAll(watch.start);
afterAll(() => expect(watch.stop()).toEqual([]));

/** Creates a working state machine with the given methods overridden. */
function withFault(fault: Readonly<Record<string, unknown>>): FSM {
  return Object.assign(new ListFSM(), fault);
}

describe('a node with a faulty FSM', () => {
  const startSingleNode = async (fsm: FSM) => {
    const { nodes, time, leader, raft } = await startWithLeader(1, { fsm });
    return { cluster: nodes, time, node: leader, raft };
  };

  it.each(['checkRestore', 'applyBatch'])(
    'refuses to start if %s is not a function',
    async (method) => {
      const { cluster, node } = await startSingleNode(new ListFSM());
      await cluster.close();
      const { config, store, snaps, transport } = node;
      const fsm = withFault({ [method]: 'yes' });
      await expect(newRaft(config, fsm, store, store, snaps, transport)).rejects.toMatchObject({
        code: 'ERR_INVALID_ARGUMENT',
        message: expect.stringContaining(`fsm.${method}`),
      });
    },
  );

  it.each([
    ['throws', 'apply', failures.throws, 'on purpose'],
    ['rejects', 'apply', failures.rejects, 'on purpose'],
    ['throws for a batch', 'applyBatch', failures.throws, 'on purpose'],
    ['rejects for a batch', 'applyBatch', failures.rejects, 'on purpose'],
    ['returns too few results', 'applyBatch', () => [], 'invalid number of responses: expected'],
    [
      'returns too many results',
      'applyBatch',
      () => [1, 2, 3, 4],
      'invalid number of responses: expected',
    ],
    [
      'returns a non-array for a batch',
      'applyBatch',
      () => 7,
      'invalid number of responses: expected',
    ],
    [
      'returns undefined for a batch',
      'applyBatch',
      () => undefined,
      'invalid number of responses: expected',
    ],
    [
      'resolves to null for a batch',
      'applyBatch',
      async () => null,
      'invalid number of responses: expected',
    ],
  ])('stops and settles all futures if the FSM %s', async (_name, method, fault, text) => {
    const armed = { isOn: false };
    const validResults = (logs: readonly unknown[]) => logs.map(() => undefined);
    const faulty = (arg: readonly unknown[]) => {
      if (armed.isOn) return fault?.();
      return method === 'applyBatch' ? validResults(arg) : undefined;
    };
    const { cluster, time, node, raft } = await startSingleNode(withFault({ [method]: faulty }));
    await time.result(raft.apply(utf8('kept')));
    armed.isOn = true;
    const futures = ['x', 'y', 'z'].map((command) => raft.apply(utf8(command)));
    for (const future of futures) {
      expect(await time.error(future)).toBeInstanceOf(Error);
      expect(future.outcome()).toBe('unknown');
    }
    expect(raft.fatal?.message).toContain(text);
    expect(raft.state()).toBe(RaftState.Shutdown);
    expect(await time.error(raft.apply(utf8('late')))).toEqual(ErrRaftShutdown);
    await time.result(node.stop());
    node.prepareRestart();
    await node.start();
    await cluster.leader();
    await time.result(node.raft.barrier());
    expect(node.applied.slice(0, 2)).toEqual(['kept', 'x']);
    await cluster.close();
  });

  it.each(Object.entries(failures))('stops if storeConfiguration %s', async (_name, fault) => {
    const nodes = new TestCluster();
    await nodes.start(1, () => ({ fsm: withFault({ storeConfiguration: fault }) }));
    const [node] = nodes.nodes;
    await nodes.time.until(() => node?.raft.fatal !== null, 'the node has stopped');
    expect(node?.raft.fatal?.message).toContain('on purpose');
    await nodes.close();
  });

  it.each([...Object.entries(failures), ...Object.entries(garbage)])(
    'fails only the snapshot if snapshot() %s',
    async (_name, fault) => {
      const { cluster, time, raft } = await startSingleNode(withFault({ snapshot: fault }));
      await time.result(raft.apply(utf8('x')));
      const error = await time.error(raft.snapshot());
      expect(error?.message).toMatch(
        /^failed to start snapshot: (on purpose|FSM\.snapshot\(\) must return .*, got)/,
      );
      expect(await time.error(raft.apply(utf8('y')))).toBeNull();
      await cluster.close();
    },
  );

  it.each(Object.entries(failures))(
    'fails only the snapshot if persist() %s',
    async (_name, fault) => {
      let released = 0;
      const release = () => {
        released += 1;
      };
      const snapshot = () => ({ persist: fault, release });
      const { cluster, time, raft } = await startSingleNode(withFault({ snapshot }));
      await time.result(raft.apply(utf8('x')));
      const error = await time.error(raft.snapshot());
      expect(error?.message).toBe('failed to persist snapshot: on purpose');
      expect(released).toBe(1);
      expect(await time.error(raft.apply(utf8('y')))).toBeNull();
      await cluster.close();
    },
  );

  it.each(Object.entries(failures))('refuses to start if restore() %s', async (_name, fault) => {
    const { cluster, time, node, raft } = await startSingleNode(new ListFSM());
    await time.result(raft.apply(utf8('x')));
    await time.result(raft.snapshot());
    await time.result(node.stop());
    node.prepareRestart(withFault({ restore: fault }));
    await expect(time.result(node.start())).rejects.toMatchObject({
      code: 'ERR_STARTUP',
      message: 'failed to load any existing snapshots',
    });
    expect(node.lines).toContain('error: failed to restore snapshot');
    node.prepareRestart();
    await node.start();
    expect(node.applied).toEqual(['x']);
    await cluster.close();
  });

  it('reports a full disk, not corruption, if restore() hits ENOSPC on startup', async () => {
    const { time, cluster, node, raft } = await startSingleNode(withFault({}));
    await time.result(raft.apply(utf8('x')));
    await time.result(raft.snapshot());
    await node.stop();
    const full = Object.assign(new Error('full'), { code: 'ENOSPC' });
    node.prepareRestart(withFault({ restore: () => Promise.reject(full) }));
    await expect(time.result(node.start())).rejects.toMatchObject({ code: 'ERR_STORE_FULL' });
    await cluster.close();
  });

  it('names the FSM in the shutdown error if apply() hangs', async () => {
    const { time, raft } = await startSingleNode(withFault({ apply: silence['never settles'] }));
    const future = raft.apply(utf8('x'));
    await time.pass(100);
    const shutdown = raft.shutdown();
    expect((await time.error(shutdown))?.message).toMatch(/FSM|state machine|apply/i);
    expect(await time.error(future)).toEqual(ErrRaftShutdown);
    expect(future.outcome()).toBe('unknown');
  });
});
