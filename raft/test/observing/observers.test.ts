import { describe, expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Channel } from '../../../internal/channel.ts';
import { newObserver } from '../../../observer/observer.ts';
import { ServerSuffrage } from '../../configuration.ts';
import type { Observation } from '../../node.ts';
import { Raft } from '../../raft.ts';
import { RaftState } from '../../state.ts';

describe('observers', () => {
  it('receive observations until they are deregistered', async () => {
    const { nodes, time, leader, others } = await startWithLeader(2);
    const received: string[] = [];
    const observer = newObserver(null, false, ({ data, raft }: Observation) => {
      expect(raft).toBe(leader.raft);
      received.push(data.kind === 'RaftState' ? `state ${data.state}` : data.kind);
      return true;
    });
    leader.raft.registerObserver(observer);
    nodes.isolate(leader);
    await time.until(() => received.includes('state 0'), 'it has stepped down');
    expect(received).toContain('FailedHeartbeatObservation');
    leader.raft.deregisterObserver(observer);
    const { length } = received;
    nodes.connect();
    await nodes.leader();
    expect(received).toHaveLength(length);
    expect(others).toHaveLength(1);
    await nodes.close();
  });

  it('do not affect the node if they throw or reject', async () => {
    const { nodes, time, raft } = await startWithLeader(3);
    raft.registerObserver({
      observe: () => {
        throw new Error('mine');
      },
    });
    raft.registerObserver({ observe: () => Promise.reject(new Error('mine too')) });
    expect(await time.error(raft.removeServer('nobody'))).toBeNull();
    expect(await time.error(raft.apply(utf8('x')))).toBeNull();
    await nodes.close();
    expect(raft.fatal).toBeNull();
  });

  it('receive every kind of observation with its fields', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    const [other] = others;
    if (other === undefined) throw new Error('no follower');
    const channel = new Channel<Observation>(10_000);
    for (const node of nodes.nodes) node.raft.registerObserver(newObserver(channel, true, null));
    await time.result(raft.addNonvoter('z', 'z:1'));
    await time.result(raft.removeServer('z'));
    nodes.isolate(other);
    await time.pass(60);
    nodes.connect();
    await time.pass(200);
    nodes.isolate(leader);
    const next = await nodes.leader(others);
    const request = { term: next.raft.currentTerm() };
    await nodes.close();
    channel.close();
    const received = new Map<string, Observation[]>();
    for await (const observation of channel) {
      const { kind } = observation.data;
      received.set(kind, [...(received.get(kind) ?? []), observation]);
    }
    const data = (kind: string) => received.get(kind)?.map((observation) => observation.data);
    const { id: leaderID, address } = next;
    expect(data('LeaderObservation')).toContainEqual({
      kind: 'LeaderObservation',
      leader: address,
      leaderAddr: address,
      leaderID,
    });
    const peer = { suffrage: ServerSuffrage.Nonvoter, id: 'z', address: 'z:1' };
    expect(data('PeerObservation')?.slice(0, 2)).toEqual([
      { kind: 'PeerObservation', removed: false, peer },
      { kind: 'PeerObservation', removed: true, peer },
    ]);
    expect(data('RaftState')).toContainEqual({ kind: 'RaftState', state: RaftState.Candidate });
    expect(data('RaftState')).toContainEqual({ kind: 'RaftState', state: RaftState.Shutdown });
    expect(data('FailedHeartbeatObservation')?.[0]).toMatchObject({
      peerID: expect.any(String),
      lastContact: expect.any(Date),
    });
    expect(data('ResumedHeartbeatObservation')).toContainEqual({
      kind: 'ResumedHeartbeatObservation',
      peerID: other.id,
    });
    const voteRequests = [
      data('RequestVoteRequest')?.at(-1),
      data('RequestPreVoteRequest')?.at(-1),
    ];
    expect(voteRequests).toMatchObject([{ request }, { request }]);
    expect(received.get('LeaderObservation')?.every(({ raft: by }) => by instanceof Raft)).toBe(
      true,
    );
  });

  it('can be read with for-await until their channel is closed', async () => {
    const { nodes, time, raft, leader } = await startWithLeader(1);
    const channel = new Channel<Observation>(16);
    raft.registerObserver(newObserver(channel, false, ({ data }) => data.kind === 'RaftState'));
    const states: unknown[] = [];
    const loop = (async () => {
      for await (const { data } of channel) states.push(data);
    })();
    expect(leader.isLeader).toBe(true);
    await nodes.close();
    channel.close();
    await time.result(loop);
    expect(states).toEqual([{ kind: 'RaftState', state: RaftState.Shutdown }]);
  });

  it('stall the node, including voting, while a blocking channel is full', async () => {
    const { nodes, time, leader, others } = await startWithLeader(3);
    const [blocked, other] = others;
    if (blocked === undefined || other === undefined) throw new Error('expected two followers');
    const channel = new Channel<Observation>(0);
    const observer = newObserver(channel, true, ({ data }) => data.kind === 'LeaderObservation');
    blocked.raft.registerObserver(observer);
    nodes.isolate(leader);
    await time.pass(2000);
    // The node is blocked on reporting the lost leader, so it neither votes nor campaigns.
    expect([other.isLeader, blocked.isLeader]).toEqual([false, false]);
    expect([observer.getNumObserved(), observer.getNumDropped()]).toEqual([0, 0]);
    const read = (async () => {
      for await (const _ of channel);
    })();
    const next = await nodes.leader(others);
    await time.result(next.raft.apply(utf8('x')));
    expect(observer.getNumObserved()).toBeGreaterThanOrEqual(2);
    await nodes.close();
    channel.close();
    await read;
  });

  it('drop observations without stalling the node if a non-blocking channel is full', async () => {
    const { nodes, time, leader, others } = await startWithLeader(3);
    const channel = new Channel<Observation>(1);
    const observers = others.map(({ raft }) => {
      const observer = newObserver(channel, false, null);
      raft.registerObserver(observer);
      return observer;
    });
    nodes.isolate(leader);
    const next = await nodes.leader(others);
    await time.result(next.raft.apply(utf8('x')));
    expect(observers.map((observer) => observer.getNumObserved()).sort()).toEqual([0, 1]);
    for (const observer of observers) expect(observer.getNumDropped()).toBeGreaterThan(1);
    await nodes.close();
  });

  it('each receive every observation once, even if registered twice', async () => {
    const { nodes, time, leader } = await startWithLeader(1);
    const channels = [new Channel<Observation>(9), new Channel<Observation>(9)];
    const observers = channels.map((channel) => newObserver(channel, true, null));
    for (const observer of [...observers, ...observers]) leader.raft.registerObserver(observer);
    await time.result(leader.raft.shutdown());
    const received = channels.map((channel) => {
      const kinds: string[] = [];
      for (let one = channel.tryReceive(); one !== undefined; one = channel.tryReceive()) {
        kinds.push(one.value.data.kind);
      }
      return kinds;
    });
    expect(received[0]).toEqual(['LeaderObservation', 'RaftState']);
    expect(received[1]).toEqual(received[0]);
    await nodes.close();
  });
});
