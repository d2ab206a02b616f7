import { describe, expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { delay, startServers } from '../../../dev/fixtures/durable/servers.ts';
import {
  backupMeta,
  type TestCluster,
  type TestNode,
  type TestNodeOptions,
} from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { Future } from '../../future.ts';
import { AppendEntriesRequest } from '../../ports/messages.ts';

const BACKUP = ['from', 'backup'];
/** Eight heartbeat timeouts. */
const BLOCK_MS = 400;
const INTERRUPTED = { code: 'ERR_RESTORE_INTERRUPTED' };

function restore({ raft }: TestNode, backup = BACKUP): Future<void> {
  const bytes = utf8(JSON.stringify(backup));
  async function* read(): AsyncIterable<Uint8Array> {
    yield bytes;
  }
  return raft.restore(backupMeta(bytes.length), read());
}

function hasBackup({ applied }: TestNode): boolean {
  return applied[0] === BACKUP[0];
}

/** Runs `after` once, when the FSM has loaded a snapshot but before its `restore` returns. */
function afterRestore({ fsm }: TestNode, after: () => Promise<void> | void): void {
  const restoreState = fsm.restore.bind(fsm);
  fsm.restore = async (reader) => {
    fsm.restore = restoreState;
    await restoreState(reader);
    await after();
  };
}

/** Makes the next restore block the event loop: no timer fires, and no request is handled. */
function blockInRestore(cluster: TestCluster, node: TestNode): void {
  afterRestore(node, async () => {
    node.clock.pause();
    cluster.isolate(node);
    await new Promise<void>((resume) => cluster.time.clock.setTimer(BLOCK_MS, resume));
    node.clock.resume();
    cluster.connect(cluster.nodes.filter(({ clock }) => !clock.isPaused));
  });
}

/** Hides the flag from these followers, as Go's decoder does. */
function hideFlag({ transport }: TestNode, followers: readonly TestNode[]): void {
  const send = transport.appendEntries.bind(transport);
  transport.appendEntries = (id, address, request) => {
    const restoring = request.restoring === true && !followers.some((node) => node.id === id);
    return send(id, address, new AppendEntriesRequest({ ...request, restoring }));
  };
}

function makeSinksUnreadable({ snaps }: TestNode): void {
  const create = snaps.create.bind(snaps);
  snaps.create = async (...args) => Object.assign(await create(...args), { read: null });
}

describe('a restore that blocks every server for many heartbeat timeouts', () => {
  it.each([0, 1])('succeeds in the same term if %i followers miss the flag', async (missing) => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    await time.result(raft.barrier());
    const term = raft.currentTerm();
    hideFlag(leader, others.slice(0, missing));
    for (const node of nodes.nodes) blockInRestore(nodes, node);
    await time.result(restore(leader));
    await nodes.waitForConvergence(BACKUP.length);
    expect(nodes.nodes.map((node) => node.raft.currentTerm())).toEqual([term, term, term]);
    await nodes.close();
  });

  it('succeeds in the same term if the sinks cannot be read', async () => {
    const { nodes, time, leader, raft } = await startWithLeader(3);
    await time.result(raft.barrier());
    const term = raft.currentTerm();
    for (const node of nodes.nodes) {
      makeSinksUnreadable(node);
      blockInRestore(nodes, node);
    }
    await time.result(restore(leader));
    await nodes.waitForConvergence(BACKUP.length);
    expect(nodes.nodes.map((node) => node.raft.currentTerm())).toEqual([term, term, term]);
    await nodes.close();
  });
});

describe('a leader that is deposed while its FSM restores', () => {
  const keepsOwnState = { config: { noSnapshotRestoreOnStart: true } };

  it.each<[string, TestNodeOptions, readonly string[]]>([
    ['an in-memory FSM', {}, ['before']],
    ['noSnapshotRestoreOnStart', keepsOwnState, ['before']],
    ['noSnapshotRestoreOnStart and no commands yet', keepsOwnState, []],
  ])('stops, and rolls back at restart, with %s', async (_, options, before) => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3, options);
    for (const command of before) await time.result(raft.apply(utf8(command)));
    hideFlag(leader, others);
    blockInRestore(nodes, leader);
    expect(await time.error(restore(leader))).toMatchObject(INTERRUPTED);
    expect(raft.fatal).toMatchObject(INTERRUPTED);

    await time.result(leader.stop());
    leader.prepareRestart(options === keepsOwnState ? leader.fsm : undefined);
    await time.result(leader.start());
    nodes.connect();
    const next = await nodes.leader();
    await time.result(next.raft.apply(utf8('after')));
    await nodes.waitForConvergence(before.length + 1);
    expect(leader.applied).toEqual([...before, 'after']);

    await time.result(restore(next));
    await time.until(() => nodes.nodes.every(hasBackup));
    await nodes.close();
  });

  it('stays diverged until the next restore if its sinks cannot be read', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    await time.result(raft.apply(utf8('before')));
    makeSinksUnreadable(leader);
    hideFlag(leader, others);
    blockInRestore(nodes, leader);
    expect(await time.error(restore(leader))).toMatchObject({ code: 'ERR_LEADERSHIP_LOST' });
    expect(raft.fatal).toBeNull();

    const next = await nodes.leader(others);
    await time.result(next.raft.apply(utf8('after')));
    await time.pass(BLOCK_MS);
    expect([leader.applied, next.applied]).toEqual([BACKUP, ['before', 'after']]);

    await time.result(restore(next, ['again']));
    await time.until(() => nodes.nodes.every(({ applied }) => applied.join() === 'again'));
    await nodes.close();
  });

  it('keeps its database', async () => {
    const { servers, leader } = await startServers(3);
    hideFlag(leader.node, servers.cluster.nodes);
    leader.at('after stage', async () => {
      servers.cluster.isolate(leader.node);
      await delay(servers, BLOCK_MS);
      servers.cluster.connect();
    });
    await expect(servers.restore(leader, BACKUP)).rejects.toMatchObject(INTERRUPTED);
    await leader.restart();
    await servers.expectAppliedExactlyOnce();
    expect(leader.count('swap')).toBe(0);
    await servers.cluster.close();
  });
});

describe('a leader that is partitioned while its FSM restores', () => {
  it('stops after the grace period, when the followers elect another', async () => {
    const config = { restoreGracePeriod: 500 };
    const { nodes, time, leader, raft, others } = await startWithLeader(3, { config });
    afterRestore(leader, () => nodes.isolate(leader));
    const restoring = restore(leader);
    await time.pass(480);
    expect(nodes.nodes.filter(({ isLeader }) => isLeader)).toEqual([leader]);
    expect(await time.error(restoring, 40)).toMatchObject(INTERRUPTED);
    await time.result(raft.stopped);
    expect(await leader.snaps.list()).toEqual([]);
    await time.until(() => others.some(({ isLeader }) => isLeader), 'another leads', 300);
    await nodes.close();
  });

  it('shuts down without waiting for its quorum check', async () => {
    const { nodes, time, leader, raft } = await startWithLeader(3);
    afterRestore(leader, () => nodes.isolate(leader));
    const restoring = restore(leader);
    await time.pass(100);
    await time.result(raft.shutdown(), 100);
    expect(await time.error(restoring)).toMatchObject({ code: 'ERR_RAFT_SHUTDOWN' });
    expect([raft.fatal, await leader.snaps.list()]).toEqual([null, []]);
    await nodes.close();
  });
});

describe('a leader that is deposed during the second of two overlapping restores', () => {
  it('tells the first caller that its backup may take effect', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    await time.result(raft.barrier());
    hideFlag(leader, others);
    // The followers install the first backup, but the no-op that completes the restore is lost.
    const send = leader.transport.appendEntries.bind(leader.transport);
    leader.transport.appendEntries = (id, address, request) =>
      (request.entries?.length ?? 0) > 0 && others.some((node) => node.id === id && hasBackup(node))
        ? Promise.reject(new Error('lost'))
        : send(id, address, request);
    const first = restore(leader);
    await time.until(() => others.every(hasBackup));

    blockInRestore(nodes, leader);
    expect(await time.error(restore(leader, ['second']))).toMatchObject(INTERRUPTED);
    const error = await time.error(first);
    expect((await nodes.leader(others)).applied).toEqual(BACKUP);
    expect(error?.message).toContain('an earlier restore that was still pending may take effect');
    await nodes.close();
  });
});
