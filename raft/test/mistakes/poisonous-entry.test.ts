import { describe, expect, it } from 'vitest';
import { ListFSM, TestCluster, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import type { LogFields, Logger } from '../../../internal/log/logger.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { RaftState } from '../../state.ts';

/** A buggy state machine that throws on one command after partially updating its state. */
class BuggyFSM extends ListFSM {
  override apply(log: Log): unknown {
    if (utf8ToString(log.data) === 'poison') {
      this.applied.push('half');
      throw new TypeError("cannot read properties of undefined (reading 'owner')");
    }
    return super.apply(log);
  }
}

/** The fixed state machine, which deterministically returns an error for that command. */
class FixedFSM extends ListFSM {
  override apply(log: Log): unknown {
    return utf8ToString(log.data) === 'poison' ? new Error('no owner') : super.apply(log);
  }
}

class BatchingBuggyFSM extends BuggyFSM {
  applyBatch(logs: readonly Log[]): unknown[] {
    return logs.map((log) => (log.type === LogType.LogCommand ? this.apply(log) : undefined));
  }
}

interface Line {
  readonly fields: LogFields;
  readonly message: string;
}

/** Three servers that have all stopped at the same entry, and the errors that they logged. */
async function poisoned(newFSM: () => ListFSM = () => new BuggyFSM()) {
  const lines: Line[] = [];
  const error = (fields: LogFields, message: string) => lines.push({ fields, message });
  const noop = (): void => {};
  const logger: Logger = { trace: noop, debug: noop, info: noop, warn: noop, error };
  const cluster = new TestCluster();
  await cluster.start(3, () => ({ fsm: newFSM(), config: { logger, maxAppendEntries: 1 } }));
  const { time } = cluster;
  const { raft } = await cluster.leader();
  await time.result(raft.apply(utf8('before')));
  const stopped = cluster.nodes.map((node) => node.raft.stopped);
  const applyError = time.error(raft.apply(utf8('poison')));
  const followers = cluster.nodes.filter((node) => node.raft !== raft);
  await time.until(() => raft.fatal !== null, 'the leader has stopped');
  // The next leader commits the entry with its own first one.
  await time.until(
    () => followers.some((node) => node.raft.fatal !== null),
    'a second server has stopped',
  );
  return { cluster, time, lines, stopped, applyError, first: raft };
}

/** Returns the logged identifier of the entry that stopped the servers. */
function failedEntryIn(lines: readonly Line[]): string {
  const names = lines.map(({ fields }): unknown => Reflect.get(fields, 'entry'));
  return String(names.find((name) => name !== undefined));
}

async function restart(
  cluster: TestCluster,
  nodes: readonly TestNode[],
  newFSM: () => ListFSM,
  skipEntries: readonly string[] = [],
): Promise<void> {
  for (const node of nodes) {
    await cluster.time.result(node.stop());
    node.prepareRestart(newFSM());
    node.config = { ...node.config, skipEntries };
  }
  cluster.connect();
  for (const node of nodes) await node.start();
}

describe('a committed command for which the state machine throws', () => {
  it('stops the node with an error that identifies the state machine and the entry', async () => {
    const { cluster, time, lines, stopped, applyError, first } = await poisoned();
    const [line] = lines.filter(({ message }) => message.startsWith('the state machine failed'));
    expect(line).toMatchObject({
      message: expect.stringContaining('docs/operations/troubleshooting.md'),
      fields: {
        entry: expect.stringMatching(/^\d+@\d+:[0-9a-f]{8}$/),
        type: 'LogCommand',
        stack: expect.stringContaining('poisonous-entry.test.ts'),
      },
    });
    expect(first.fatal).toMatchObject({
      code: 'ERR_FSM_APPLY',
      message: expect.stringMatching(
        /^the state machine failed to apply entry \d+@\d+:\w{8} \(LogCommand, 6 bytes\): cannot/,
      ),
      cause: expect.any(TypeError),
    });
    expect(await applyError).toEqual(first.fatal);
    expect(await time.result(Promise.race(stopped))).toMatchObject({ code: 'ERR_FSM_APPLY' });
    await cluster.close();
    // Every `stopped` promise settles, however its node stopped.
    await time.result(Promise.all(stopped));
  });

  it('is applied after a restart with a fixed FSM that returns an error instead', async () => {
    const { cluster, time } = await poisoned();
    await restart(cluster, cluster.nodes, () => new FixedFSM());
    const { raft } = await cluster.leader();
    await time.result(raft.apply(utf8('after')));
    await cluster.waitForConvergence(2);
    expect(cluster.nodes[0]?.applied).toEqual(['before', 'after']);
    await cluster.close();
  });

  it('is skipped with skipEntries, including on servers that join later', async () => {
    const { cluster, time, lines } = await poisoned();
    const entry = failedEntryIn(lines);
    await restart(cluster, cluster.nodes, () => new BuggyFSM(), [entry]);
    const { raft } = await cluster.leader();
    await time.result(raft.apply(utf8('after')));
    await cluster.waitForConvergence(2);
    const config = { skipEntries: [entry] };
    const late = cluster.add({ fsm: new BuggyFSM(), config });
    cluster.connect();
    await late.start();
    await time.result(raft.addNonvoter(late.id, late.address));
    await cluster.waitForConvergence(2);
    expect(late.applied).toEqual(['before', 'after']);
    await cluster.close();
  });

  it('no longer needs skipEntries once a snapshot covers it', async () => {
    const { cluster, time, lines } = await poisoned();
    const entry = failedEntryIn(lines);
    await restart(cluster, cluster.nodes, () => new BuggyFSM(), [entry]);
    await cluster.leader();
    for (const { raft } of cluster.nodes) {
      await time.until(() => raft.appliedIndex() === raft.lastIndex(), 'all is applied');
      await time.result(raft.snapshot());
    }
    await restart(cluster, cluster.nodes, () => new BuggyFSM());
    const { raft } = await cluster.leader();
    await time.result(raft.apply(utf8('after')));
    await cluster.waitForConvergence(2);
    await cluster.close();
  });

  it('is not skipped if the checksum in skipEntries does not match', async () => {
    const { cluster, time, lines } = await poisoned();
    const entry = failedEntryIn(lines);
    const other = entry.replace(/.$/, (digit) => (digit === '0' ? '1' : '0'));
    await restart(cluster, cluster.nodes, () => new BuggyFSM(), [other]);
    const { nodes } = cluster;
    await time.until(
      () => nodes.some(({ raft }) => raft.state() === RaftState.Shutdown),
      'a node stops again',
    );
    await cluster.close();
  });

  it('can be identified and skipped with a batching FSM', async () => {
    const { cluster, time, lines } = await poisoned(() => new BatchingBuggyFSM());
    const entry = failedEntryIn(lines);
    await restart(cluster, cluster.nodes, () => new BatchingBuggyFSM(), [entry]);
    const { raft } = await cluster.leader();
    await time.result(raft.apply(utf8('after')));
    await cluster.waitForConvergence(2);
    await cluster.close();
  });
});
