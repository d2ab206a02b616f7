import { expect, it } from 'vitest';
import { firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { Gate, ListFSM } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { AppendEntriesRequest } from '../../ports/messages.ts';

it('reports a slow apply in applyLagMs and applyMs', async () => {
  const fsm = new ListFSM();
  const gate = new Gate();
  fsm.onApply = gate.pass;
  const { nodes, time, raft } = await startWithLeader(1, { fsm });
  const applying = raft.apply(utf8('x'), 0);
  await time.until(() => gate.waiting === 1);
  await time.pass(300);
  const waiting = raft.status();
  expect(waiting.commitIndex - waiting.fsmIndex).toBe(1);
  expect(waiting.applyLagMs).toBeCloseTo(300, -1);
  gate.open();
  await time.result(applying);
  await time.pass(1100);
  expect(raft.status()).toMatchObject({ applyLagMs: 0, fsmIndex: waiting.commitIndex });
  expect(raft.status().applyMs).toBeCloseTo(300, -1);
  await nodes.close();
});

it('reports a partitioned follower’s first replication error and its time without a leader', async () => {
  const { nodes, time, leader, raft, others } = await startWithLeader(3);
  const [partitioned] = firstOf(others, 1);
  const seen = () => raft.status().followers.find(({ id }) => id === partitioned.id);
  await time.result(raft.apply(utf8('x'), 0));
  await nodes.waitForConvergence(1);
  expect(seen()).toMatchObject({ matchIndex: raft.lastIndex(), failure: null });
  expect(raft.status().commitLatencyMs).not.toBeNull();
  const following = { leaderlessMs: null, commitLatencyMs: null, followers: [] };
  expect(partitioned.raft.status()).toMatchObject(following);

  nodes.isolate(partitioned);
  await time.pass(200);
  const first = seen()?.failure;
  const { leaderlessMs } = partitioned.raft.status();
  expect(first?.code).toBe('ERR_PEER_UNREACHABLE');
  expect(leaderlessMs).toBeLessThan(200);
  const { transport } = leader;
  const send = transport.appendEntries.bind(transport);
  transport.appendEntries = (id, ...rest) =>
    id === partitioned.id ? Promise.reject(new Error('a later error')) : send(id, ...rest);
  await time.pass(1000);
  expect(seen()?.failure).toEqual(first);
  expect(seen()?.sinceLastContactMs).toBeGreaterThanOrEqual(1200);
  expect(partitioned.raft.status().leaderlessMs).toBeCloseTo((leaderlessMs ?? 0) + 1000, -1);

  transport.appendEntries = send;
  nodes.connect();
  await time.until(() => seen()?.failure === null, 'the follower recovers');
  await nodes.close();
});

it('looks up the ID of a leader that sends only its address', async () => {
  const { nodes, time, leader, others } = await startWithLeader(3);
  const [{ id, address, raft }] = firstOf(others, 1);
  const heartbeat = new AppendEntriesRequest({
    rpcHeader: { protocolVersion: 3 },
    term: raft.currentTerm() + 1,
    leader: utf8(leader.address),
  });
  await time.result(leader.transport.appendEntries(id, address, heartbeat));
  expect(raft.leaderWithID()).toEqual({ id: '', address: leader.address });
  expect(raft.status().leader).toBe(leader.id);
  await nodes.close();
});
