import { expect, it, onTestFinished } from 'vitest';
import { silentLogger } from '../../../index.ts';
import { IDENTITY, readRecord, writeRecord } from '../../../raft/ports/stable.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { replicatedMap, startReplica } from '../index.ts';
import { trimNewIDs } from './replica-ids.ts';
import { readReplicaOptions } from './replica-options.ts';

const newStore = () => Object.assign(newInmemStore(), { snapshots: newInmemSnapshotStore() });
const read = (options: object) =>
  readReplicaOptions({ cluster: 'test', machine: replicatedMap(), ...options });

async function start(id: string, peer: string, store = newStore()) {
  const replica = await startReplica({
    cluster: 'test\n',
    id,
    peers: { [peer]: ' 127.0.0.1:0\n' },
    store,
    machine: replicatedMap(),
    logger: silentLogger,
    config: { heartbeatTimeout: 20, electionTimeout: 20, leaderLeaseTimeout: 20 },
  });
  onTestFinished(() => replica.close());
  await replica.init(0);
  return replica.raft?.getConfiguration().configuration().servers;
}

it('creates a cluster from values that were read from files', async () => {
  expect(await start('a\n', ' a')).toMatchObject([{ id: 'a', address: '127.0.0.1:0' }]);
});

it('keeps the IDs that are stored, and trims the others', async () => {
  const store = newStore();
  await writeRecord(store, IDENTITY, { ...(await readRecord(store, IDENTITY)), serverID: 'a\n' });
  const options = read({ id: 'a\n', peers: { 'a\n': 'a:1', ' b': 'b:1' } });
  const { id, peers } = await trimNewIDs(options, store);
  expect({ id, peers }).toEqual({ id: 'a\n', peers: { 'a\n': 'a:1', b: 'b:1' } });
});

it.each([{ 'a\nb': 'a:1' }, { a: 'a:1', 'a ': 'b:1' }])('rejects the peers %j', async (peers) => {
  await expect(trimNewIDs(read({ peers }), newStore())).rejects.toThrow('has a line break');
});

it('trims the items of a list that was split at commas', () => {
  const list = 'a:1, b:1\n'.split(',');
  expect(read({ join: list }).join).toEqual(['a:1', 'b:1']);
  expect(read({ discover: { seeds: list } }).discover?.seeds).toEqual(['a:1', 'b:1']);
});
