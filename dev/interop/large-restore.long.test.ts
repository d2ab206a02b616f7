import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { writeArchive } from '../../addons/admin/archive/archive.ts';
import { Configuration } from '../../raft/configuration.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { addressTransport } from '../../testing/conformance/snapshot-store.ts';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import type { Kind } from '../processes/cluster/peer-process.ts';
import { ProcessCluster } from '../processes/cluster/process-cluster.ts';
import { runProgram } from '../processes/cluster/program.ts';
import { customerEntry } from '../processes/peer/customers.ts';
import { persistLines } from '../processes/peer/snapshot-lines.ts';

const OBJECTS = 1_000_000;
const HEADER = { index: 1, count: 1, hash: '0'.repeat(64), fold: 0, bulk: 0 };

const quorate = (...args: string[]) => runProgram('dist/bundle/addons/cli/main.js', args);

function* customers(): Generator<[string, string]> {
  for (let id = 0; id < OBJECTS; id += 1) {
    const [key, customer] = customerEntry(id);
    yield [key, JSON.stringify(customer)];
  }
}

const directory = await temporaryDirectory(afterAll);
let backup: string;

beforeAll(async () => {
  backup = join(directory, 'backup.tar.gz');
  const store = newInmemSnapshotStore();
  const sink = await store.create(1, 1, 1, new Configuration([]), 1, addressTransport);
  await persistLines(sink, HEADER, OBJECTS, customers());
  await sink.close();
  const { meta, reader } = await store.open(sink.id());
  await writeFile(backup, writeArchive({ meta, state: reader, cluster: '', time: new Date() }));
});

// The plain FSM parses each chunk as it arrives. Go followers do not wait for a blocked leader.
it.each<{ fsm: string; followers: Kind }>([
  { fsm: 'blocking', followers: 'ts' },
  { fsm: 'plain', followers: 'ts' },
  { fsm: 'plain', followers: 'go' },
])(
  'restores a million objects at the first attempt: $fsm FSM, $followers followers',
  async ({ fsm, followers }) => {
    const args = ['--fsm', fsm];
    await using cluster = await ProcessCluster.make([
      { id: 'a', kind: 'ts', args },
      { id: 'b', kind: followers, args },
      { id: 'c', kind: followers, args },
    ]);
    cluster.config = {}; // the default timeouts
    await cluster.startAll();
    await cluster.makeLeader('a');
    const set = (key: string) => ({ cmd: { op: 'set', key, value: 'value' } });
    await cluster.requestLeader('apply', set('mistake'));

    const flags = [
      '--yes',
      '--from-cluster',
      'unknown',
      '--save-to',
      join(cluster.directory, 'before.tar.gz'),
    ];
    const { code, out, err } = await quorate(
      'restore',
      backup,
      cluster.node('a').address,
      ...flags,
    );
    const logs = cluster.processes.map(({ log }) => log);
    expect(code, [out, err, ...logs].join('\n')).toBe(0);

    await cluster.requestLeader('apply', set('afterward'));
    expect(await cluster.waitForConvergence()).toMatchObject({ size: OBJECTS + 1 });
    for (const id of cluster.running()) {
      expect(await cluster.request(id, 'get', { key: 'mistake' })).toMatchObject({ value: null });
    }
  },
);
