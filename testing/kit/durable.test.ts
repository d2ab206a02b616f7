import { expect, it } from 'vitest';
import { SimulatedDatabase } from '../../dev/sim/durable/simulated-database.ts';
import { utf8 } from '../../internal/bytes.ts';
import { seededRandom } from '../../internal/random.ts';
import { FakeRaft } from '../fake/fake-raft.ts';
import { checkStateMachine } from '../sim/check-options.ts';
import { inmemConfig, makeClusterCustom } from './make-cluster.ts';
import { newVirtualClock } from './virtual-clock.ts';

it('reuses a durable state machine when a test cluster restarts a node', async () => {
  const databases: SimulatedDatabase[] = [];
  await using cluster = await makeClusterCustom({
    peers: 2,
    bootstrap: true,
    conf: { ...inmemConfig(), clock: newVirtualClock(), random: seededRandom(1) },
    makeFSMFunc() {
      const database = new SimulatedDatabase();
      databases.push(database);
      return database.fsm();
    },
  });
  const leader = await cluster.leader();
  await leader.apply(utf8('a'));
  await leader.snapshot();
  await cluster.restart(leader);
  await (await cluster.leader()).apply(utf8('b'));
  await cluster.ensureSame();
  expect(databases.map(({ items }) => items.join())).toEqual(['a,b', 'a,b']);
});

it('rejects a durable state machine in FakeRaft and the simulated cluster', () => {
  const fsm = new SimulatedDatabase().fsm();
  expect(() => Reflect.construct(FakeRaft, [fsm])).toThrow('got a durable one: use makeCluster');
  expect(() => checkStateMachine(fsm)).toThrow('got a durable one');
});
