import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { CapturingLogger } from '../../../dev/fixtures/observer/capturing-logger.ts';
import { logAt } from '../../../dev/fixtures/replica/lock-cluster.ts';
import { Register } from '../../../dev/sim/replica/register.ts';
import {
  type SimulatedReplica,
  SimulatedReplicas,
} from '../../../dev/sim/replica/simulated-replicas.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { RaftState } from '../../../raft/state.ts';
import { Scheduler, SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { ReplicaEvents } from './listeners.ts';
import { NodeEvents } from './node-events.ts';

setFlagsFromString('--expose-gc');
const collectGarbage: unknown = runInNewContext('gc');

const IDS = ['a', 'b', 'c'];

type Replicas = SimulatedReplicas<Register>;
type Replica = SimulatedReplica<Register>;

async function startCluster(ids = IDS): Promise<Replicas> {
  const replicas = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register() });
  replicas.start();
  await replicas.allReady();
  return replicas;
}

/** Records the replica's future events of the given types. */
function record(replica: Replica, ...types: (keyof ReplicaEvents)[]): unknown[][] {
  const events: unknown[][] = [];
  for (const type of types) {
    replica.node?.events.on(type, (event: unknown) => {
      events.push(event === undefined ? [type] : [type, event]);
    });
  }
  return events;
}

const isLeader = ({ node }: Replica) => node?.raft?.state() === RaftState.Leader;

function leaderOf(replicas: Replicas): Replica {
  const leader = replicas.replicas.find(isLeader);
  if (leader === undefined) throw new Error('expected a leader');
  return leader;
}

describe('replica events', () => {
  it('emits election events in order', async () => {
    const replicas = await startCluster(['a', 'b']);
    const leader = leaderOf(replicas);
    const [follower] = replicas.replicas.filter((replica) => replica !== leader);
    if (follower === undefined) throw new Error('expected a follower');
    const term = follower.node?.raft?.currentTerm() ?? 0;
    const roles = ['stateChanged', 'candidate', 'follower', 'leader'] as const;
    const events = record(follower, ...roles, 'heartbeatTimeout', 'startElection');
    replicas.isolate(leader);
    await replicas.until('a candidate', () => events.some(([type]) => type === 'candidate'));
    replicas.network.heal();
    await replicas.until('a leader', () => events.some(([type]) => type === 'leader'), 60_000);
    expect(events.slice(0, 3)).toEqual([
      ['heartbeatTimeout'],
      ['stateChanged', 'Candidate'],
      ['candidate'],
    ]);
    expect(events.slice(-3)).toEqual([
      ['startElection', { term: expect.any(Number) }],
      ['stateChanged', 'Leader'],
      ['leader'],
    ]);
    expect(follower.node?.raft?.currentTerm()).toBeGreaterThan(term);
    await replicas.call(follower, (node) => node.close());
    expect(events.at(-1)).toEqual(['stateChanged', 'Shutdown']);
  });

  it('emits join and leave, even if the change arrives in a snapshot', async () => {
    const replicas = await startCluster();
    const leader = leaderOf(replicas);
    const lagging = replicas.replicas.find((replica) => replica !== leader) ?? leader;
    const logs = [leader, lagging].map((replica) => record(replica, 'join', 'leave'));
    const d = replicas.add('d', [leader.address]);
    replicas.start();
    await replicas.allReady();
    replicas.isolate(lagging);
    await replicas.call(leader, async (node) => node.raft?.removeServer('d'));
    for (let i = 0; i < 60; i += 1) {
      await replicas.call(leader, (node) => node.apply('', i, 10_000));
    }
    await replicas.run(500);
    replicas.network.heal();
    await replicas.until('both events on both replicas', () =>
      logs.every((events) => events.length === 2),
    );
    const server = expect.objectContaining({ id: 'd', address: d.address });
    const expected = [
      ['join', server],
      ['leave', server],
    ];
    expect(logs).toEqual([expected, expected]);
  });

  it('keeps emitting after a listener throws', async () => {
    const replicas = await startCluster(['a']);
    const a = replicas.get('a');
    a.node?.events.on('apply', () => {
      throw new Error('a bug');
    });
    a.node?.events.on('apply', () => Promise.reject(new Error('another one')));
    const events = record(a, 'apply', 'updated');
    await replicas.call(a, (node) => node.apply('', 'x', 1000));
    await replicas.call(a, (node) => node.apply('', 'y', 1000));
    await replicas.run(10);
    expect(events.filter(([type]) => type === 'apply')).toHaveLength(2);
  });

  it('stops calling a listener once it is removed', async () => {
    const replicas = await startCluster(['a']);
    const a = replicas.get('a');
    const seen: unknown[] = [];
    const remove = a.node?.events.on('apply', ({ command }) => void seen.push(command));
    await replicas.call(a, (node) => node.apply('', 'x', 1000));
    remove?.();
    await replicas.call(a, (node) => node.apply('', 'y', 1000));
    expect(seen).toEqual(['x']);
  });
});

it('passes each listener its own copy of an event', async () => {
  const replicas = await startCluster(['a']);
  const a = replicas.get('a');
  const machine = a.machine ?? new Register();
  Object.assign(machine, { parseCommand: (value: unknown) => value });
  a.node?.events.on('apply', ({ command }) => Object.assign(Object(command), { key: 'changed' }));
  a.node?.events.on('join', (server) => Object.assign(server, { id: 'changed' }));
  const events = record(a, 'apply', 'join');
  await replicas.call(a, (node) => node.apply('', { key: 'k' }, 1000));
  replicas.add('b', [a.address]).isVoter = false;
  replicas.start();
  await replicas.allReady();
  expect(events).toMatchObject([
    ['apply', { command: { key: 'k' } }],
    ['join', { id: 'b' }],
  ]);
});

describe('the "updated" event', () => {
  it('coalesces commands that are applied together', async () => {
    const replicas = await startCluster(['a']);
    const a = replicas.get('a');
    const events = record(a, 'updated');
    await replicas.call(a, (node) =>
      Promise.all([1, 2, 3, 4, 5].map((i) => node.apply('', i, 1000))),
    );
    await replicas.run(10);
    expect(events.length).toBeGreaterThan(0);
    expect(events.length).toBeLessThan(5);
  });
});

describe('the "apply" event', () => {
  it('awaits listeners in order before resolving apply()', async () => {
    const replicas = await startCluster();
    for (const replica of replicas.replicas) {
      const stored: unknown[] = [];
      const remove = replica.node?.events.on('apply', async ({ index, machine, command }) => {
        expect(replica.machine?.commands.at(-1)).toBe(command);
        await new Promise<void>((done) => void replica.process?.setTimer(50, done));
        stored.push([index, machine, command]);
      });
      const writing = [1, 2, 3].map((i) => `${replica.id}${i}`);
      await replicas.call(replica, (node) =>
        Promise.all(
          writing.map(async (command, i) => {
            await node.apply('', command, 10_000);
            expect(stored).toHaveLength(i + 1);
          }),
        ),
      );
      expect(stored.map((entry) => Object(entry)[2])).toEqual(writing);
      remove?.();
    }
  });

  it('fires only once the entry is on the local disk, even if it is already committed', async () => {
    const replicas = await startCluster();
    for (let round = 0; round < 5; round += 1) {
      const leader = leaderOf(replicas);
      leader.disk.speed = { minSyncMs: 30, maxSyncMs: 40 };
      let last = 0;
      leader.node?.events.on('apply', ({ index }) => {
        last = index;
      });
      leader.process?.deliver(0, () => {
        leader.node?.apply('', round, 10_000).catch(() => {});
      });
      await replicas.until('an event', () => last > 0);
      for (const replica of replicas.replicas) replicas.crash(replica, 'power-loss');
      leader.disk.speed = { minSyncMs: 0.2, maxSyncMs: 3 };
      replicas.start([leader]);
      await replicas.until('its start', () => leader.node !== null);
      expect(leader.node?.raft?.lastIndex()).toBeGreaterThanOrEqual(last);
      replicas.start();
      await replicas.allReady();
    }
  });

  it('does not fire while the previous listener call is pending, even during close', async () => {
    const replicas = await startCluster(['a']);
    const a = replicas.get('a');
    const seen: unknown[] = [];
    a.node?.events.on('apply', ({ command }) => {
      seen.push(command);
      return new Promise(() => {});
    });
    a.process?.deliver(0, () => {
      for (const command of ['x', 'y', 'z']) a.node?.apply('', command, 10_000).catch(() => {});
    });
    await replicas.until('an event', () => seen.length > 0);
    await replicas.call(a, (node) => node.close());
    expect(seen).toEqual(['x']);
  });

  it('does not retain applied commands in memory', async () => {
    if (typeof collectGarbage !== 'function') throw new Error('no garbage collector to call');
    const events = new NodeEvents({
      machines: { '': new Register() },
      listeners: { apply: () => {} },
      logger: silentLogger,
      clock: systemClock,
      closing: new AbortController().signal,
    });
    const waits: WeakRef<Promise<void>>[] = [];
    const apply = async (index: number): Promise<void> => {
      const data = msgpackCodec.encode(index);
      const stored = events.applied('', { index, data }, 1);
      if (stored === undefined) throw new Error('expected a promise');
      waits.push(new WeakRef(stored));
      await stored;
    };
    for (let index = 1; index <= 100; index += 1) await apply(index);
    await new Promise(setImmediate);
    collectGarbage();
    expect(waits.filter((wait) => wait.deref() !== undefined).length).toBeLessThan(5);
  });

  it('fires again after a restart for commands that are not in a snapshot', async () => {
    const replicas = await startCluster(['a']);
    const a = replicas.get('a');
    await replicas.call(a, (node) => node.apply('', 'x', 1000));
    replicas.crash(a);
    replicas.start();
    await replicas.until('the start', () => a.node !== null);
    const events = record(a, 'apply');
    await replicas.allReady();
    expect(events).toEqual([['apply', { index: expect.any(Number), machine: '', command: 'x' }]]);
  });
});

it('logs a warning when an "apply" listener blocks the replica', async () => {
  const scheduler = new Scheduler();
  const logger = new CapturingLogger();
  const events = new NodeEvents({
    machines: { '': new Register() },
    listeners: { apply: ({ index }) => (index === 1 ? undefined : new Promise(() => {})) },
    logger,
    clock: new SimProcess(scheduler, 'a'),
    closing: new AbortController().signal,
  });
  const data = msgpackCodec.encode('command');
  await events.applied('', { ...logAt(1), data }, 1);
  void events.applied('', { ...logAt(2), data }, 1);
  await scheduler.run(
    () => false,
    6000,
    () => {},
  );
  expect(logger.lines).toMatchObject([{ level: 'warn', fields: { index: 2 } }]);
});
