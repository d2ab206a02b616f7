import { expect, it } from 'vitest';
import { Channel } from '../internal/channel.ts';
import type { Observation } from '../raft/node.ts';
import type { ObservationData } from '../raft/observation.ts';
import { Observers } from '../raft/runtime/observers.ts';
import { RaftState } from '../raft/state.ts';
import { FakeRaft } from '../testing/fake/fake-raft.ts';
import { MockFSM } from '../testing/kit/mock-fsm.ts';
import { newObserver } from './observer.ts';

const raft = new FakeRaft(new MockFSM());

function stateChange(state: RaftState): Observation {
  return { raft, data: { kind: 'RaftState', state } };
}

function registryWith(...observers: ReturnType<typeof newObserver>[]): Observers {
  const registry = new Observers();
  for (const observer of observers) registry.register(observer);
  return registry;
}

it('delivers and counts only observations that pass the filter', () => {
  const channel = new Channel<Observation>(4);
  const observer = newObserver(channel, false, ({ data }) => data.kind === 'RaftState');
  const registry = registryWith(observer);
  const data: ObservationData = { kind: 'ResumedHeartbeatObservation', peerID: 'b' };
  expect(registry.notify({ raft, data })).toBeUndefined();
  expect(registry.notify(stateChange(RaftState.Leader))).toBeUndefined();
  expect(channel.tryReceive()?.value.data).toEqual({ kind: 'RaftState', state: 2 });
  expect(channel.length).toBe(0);
  expect([observer.getNumObserved(), observer.getNumDropped()]).toEqual([1, 0]);
});

it('runs the filter but counts nothing when there is no channel', () => {
  const seen: Observation[] = [];
  const observer = newObserver(null, true, (observation) => seen.push(observation) > 0);
  expect(registryWith(observer).notify(stateChange(RaftState.Follower))).toBeUndefined();
  expect(seen).toHaveLength(1);
  expect([observer.getNumObserved(), observer.getNumDropped()]).toEqual([0, 0]);
});

it('drops and counts observations when a non-blocking observer is full', () => {
  const channel = new Channel<Observation>(1);
  const observer = newObserver(channel, false, null);
  const registry = registryWith(observer);
  for (const state of [RaftState.Candidate, RaftState.Leader, RaftState.Follower]) {
    expect(registry.notify(stateChange(state))).toBeUndefined();
  }
  expect([observer.getNumObserved(), observer.getNumDropped()]).toEqual([1, 2]);
});

it('blocks the node until every blocking observer has the observation', async () => {
  const channels = [new Channel<Observation>(0), new Channel<Observation>(0)] as const;
  const observers = channels.map((channel) => newObserver(channel, true, null));
  const registry = registryWith(...observers);
  let isDelivered = false;
  const notified = registry.notify(stateChange(RaftState.Leader))?.then(() => {
    isDelivered = true;
  });
  expect(notified).toBeInstanceOf(Promise);
  await channels[0].receive();
  await new Promise((resolve) => setImmediate(resolve));
  expect(isDelivered).toBe(false);
  await channels[1].receive();
  await notified;
  expect(isDelivered).toBe(true);
  expect(observers.map((observer) => observer.getNumObserved())).toEqual([1, 1]);
});

it('unblocks the node when a blocking observer’s channel is closed', async () => {
  const channel = new Channel<Observation>(0);
  const observer = newObserver(channel, true, null);
  const registry = registryWith(observer);
  const waiting = registry.notify(stateChange(RaftState.Leader));
  channel.close();
  await waiting;
  expect(registry.notify(stateChange(RaftState.Follower))).toBeUndefined();
  expect([observer.getNumObserved(), observer.getNumDropped()]).toEqual([0, 2]);
});

it('registers an observer once and stops notifying it when it is removed', () => {
  const observer = newObserver(new Channel<Observation>(9), false, null);
  const registry = registryWith(observer, observer);
  registry.notify(stateChange(RaftState.Leader));
  registry.deregister(observer);
  registry.deregister(observer);
  registry.notify(stateChange(RaftState.Follower));
  expect(observer.getNumObserved()).toBe(1);
});

it('drops the observation when the filter throws', () => {
  const observer = newObserver(new Channel<Observation>(9), false, () => {
    throw new Error('mistake');
  });
  const other = newObserver(new Channel<Observation>(9), false, null);
  registryWith(observer, other).notify(stateChange(RaftState.Leader));
  expect([observer.getNumObserved(), observer.getNumDropped()]).toEqual([0, 1]);
  expect(other.getNumObserved()).toBe(1);
});

it('bounds the queue of a blocking observer that is never read', async () => {
  const channel = new Channel<Observation>(1);
  const observer = newObserver(channel, true, null);
  const registry = registryWith(observer);
  const waiting: (Promise<void> | undefined)[] = [];
  for (let i = 0; i < 1 + 1024 + 5; i += 1)
    waiting.push(registry.notify(stateChange(i % 2 ? 0 : 2)));
  expect(waiting.filter((one) => one !== undefined)).toHaveLength(1024);
  expect([observer.getNumObserved(), observer.getNumDropped()]).toEqual([1, 5]);
  for (let i = 0; i < 1 + 1024; i += 1) await channel.receive();
  await Promise.all(waiting);
  expect([observer.getNumObserved(), observer.getNumDropped()]).toEqual([1025, 5]);
});
