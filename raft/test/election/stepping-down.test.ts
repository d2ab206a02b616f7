import { describe, expect, it } from 'vitest';
import {
  type ClusterWithLeader,
  firstOf,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import { voters } from '../../../dev/fixtures/core.ts';
import { Gate, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Channel } from '../../../internal/channel.ts';
import { AppendEntriesResponse } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';

/** Enough single-entry batches to overflow the FSM queue. */
const COMMANDS = 140;
const config = { maxAppendEntries: 1, shutdownOnRemove: false };

function fillQueue({ leader, raft, time }: ClusterWithLeader, gate: Gate): Promise<void> {
  leader.fsm.apply = gate.pass;
  for (let i = 0; i < COMMANDS; i += 1) raft.apply(utf8('x'));
  return time.until(() => raft.commitIndex() > 130, 'the queue is full');
}

function beginRestore({ leader, raft, time }: ClusterWithLeader, gate: Gate): Promise<void> {
  leader.fsm.restore = gate.pass;
  const members = { peers: null, configuration: voters('x'), configurationIndex: 1 };
  async function* read(): AsyncIterable<Uint8Array> {
    yield utf8('[]');
  }
  raft.restore({ version: 1, id: 'backup', index: 9, term: 1, size: 2, ...members }, read());
  return time.until(() => gate.waiting > 0, 'it restores');
}

function loseLease({ nodes, leader }: ClusterWithLeader): void {
  nodes.isolate(leader);
}

/** The other follower still responds normally, so the lease does not expire. */
function injectHigherTerm({ leader, others }: ClusterWithLeader): void {
  const [{ id }] = firstOf(others, 1);
  const { transport } = leader;
  const send = transport.appendEntries.bind(transport);
  transport.appendEntries = async (to, ...rest) => {
    const reply = await send(to, ...rest);
    return to === id ? new AppendEntriesResponse({ ...reply, term: reply.term + 1 }) : reply;
  };
}

/** Starts recording a node's state and leader notifications. */
function recordNotifications({ raft, config }: TestNode): () => unknown {
  const observed: unknown[] = [];
  raft.leaderCh().tryReceive();
  config.notifyCh?.tryReceive();
  raft.registerObserver({
    observe({ data }) {
      if (data.kind === 'RaftState') observed.push(data.state);
      if (data.kind === 'LeaderObservation') observed.push(data.leaderID);
      return undefined;
    },
  });
  return () => ({
    state: raft.state(),
    leader: raft.leaderWithID().id,
    leaderCh: raft.leaderCh().tryReceive()?.value,
    notifyCh: config.notifyCh?.tryReceive()?.value,
    observed: observed.splice(0),
  });
}

const FOLLOWER_STATE = { state: RaftState.Follower, leader: '' };
const STEP_DOWN_NOTIFICATIONS = {
  ...FOLLOWER_STATE,
  leaderCh: false,
  notifyCh: false,
  observed: ['', RaftState.Follower],
};

function start(): Promise<ClusterWithLeader> {
  return startWithLeader(3, () => ({ config: { ...config, notifyCh: new Channel<boolean>(8) } }));
}

describe('a leader that steps down', () => {
  it.each([
    ['has a full queue', 'loses its lease', fillQueue, loseLease],
    ['has a full queue', 'sees a higher term', fillQueue, injectHigherTerm],
    ['is restoring a backup', 'sees a higher term', beginRestore, injectHigherTerm],
  ])(
    'notifies immediately and only once if its FSM %s when the leader %s',
    async (_waits, _happens, blockFSM, depose) => {
      const cluster = await start();
      const { nodes, time, leader } = cluster;
      const gate = new Gate();
      await blockFSM(cluster, gate);
      await time.pass(200);
      expect(leader.isLeader).toBe(true);
      const notifications = recordNotifications(leader);
      depose(cluster);
      await time.pass(leader.config.leaderLeaseTimeout + 15);
      expect(notifications()).toEqual(STEP_DOWN_NOTIFICATIONS);

      nodes.isolate(leader);
      gate.open();
      await time.pass(20);
      // A deposed leader stops if its FSM holds a backup that it may no longer store.
      const stopped = { state: RaftState.Shutdown, leader: '', observed: [RaftState.Shutdown] };
      const unchanged = { ...FOLLOWER_STATE, observed: [] };
      expect(notifications()).toEqual(blockFSM === beginRestore ? stopped : unchanged);
      await nodes.close();
    },
  );
});

it('finishes a restore on a leader that is partitioned for longer than its lease', async () => {
  const cluster = await start();
  const { nodes, time, leader, raft } = cluster;
  const gate = new Gate();
  await beginRestore(cluster, gate);
  const term = raft.currentTerm();
  nodes.isolate(leader);
  await time.pass(leader.config.leaderLeaseTimeout + 15);
  expect(leader.isLeader).toBe(true);
  nodes.connect();
  await time.pass(leader.config.leaderLeaseTimeout);
  gate.open();
  await time.result(raft.barrier());
  expect(raft.currentTerm()).toBe(term);

  nodes.isolate(leader);
  await time.pass(leader.config.leaderLeaseTimeout + 15);
  expect(leader.isLeader).toBe(false);
  await nodes.close();
});

it('notifies immediately when the leader is removed, even if the FSM queue is full', async () => {
  const { nodes, time, leader, raft } = await start();
  const gate = new Gate();
  await time.result(raft.barrier());
  leader.fsm.apply = gate.pass;
  const fullIndex = raft.lastIndex() + 128;
  for (let i = 0; i < 128; i += 1) raft.apply(utf8('x'));
  await time.until(() => raft.commitIndex() === fullIndex, 'the queue is full');
  const notifications = recordNotifications(leader);
  raft.removeServer(leader.id);
  await time.until(() => !leader.isLeader, 'it is removed');
  expect(notifications()).toEqual(STEP_DOWN_NOTIFICATIONS);
  gate.open();
  await nodes.close();
});
