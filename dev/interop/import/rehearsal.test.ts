/** Follows "Rehearse the migration" in docs/migration/mixed-clusters.md. */
import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import {
  defaultConfig,
  type FSMSnapshot,
  type Log,
  loadOrCreateServerID,
  silentLogger as logger,
  newLog,
  newRaft,
  RaftState,
} from '../../../index.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newTCPTransport } from '../../../transport/index.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../fixtures/real-world.ts';
import { readText } from '../../lint/source-tree.ts';
import {
  closeClusters,
  makeCluster,
  startCluster,
} from '../../processes/cluster/steady-cluster.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { State } from '../../processes/peer/state.ts';
import { node, QUORATE } from './programs.ts';

afterEach(closeClusters);

const FAST = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };
const PAGE = readText('docs/migration/mixed-clusters.md');
const SECTION = /^## Rehearse the migration\n.*?^##/ms.exec(PAGE)?.[0] ?? '';
const COMMANDS = SECTION.match(/(?<=npx --no-install quorate ).*/g) ?? [];

class MangledBytes extends State {
  override apply(log: Log): unknown {
    const text = Buffer.from(log.data ?? []).toString('latin1');
    return super.apply({ ...log, data: Buffer.from(text) });
  }
}

/** Its snapshot has every key, but no values. */
class OmittedField extends State {
  override snapshot(): FSMSnapshot {
    const partial = new State();
    for (const key of Object.keys(this.dump())) {
      partial.apply(newLog({ data: Buffer.from(JSON.stringify({ op: 'set', key, value: '' })) }));
    }
    return partial.snapshot();
  }
}

/**
 * Starts the port under the follower's ID at a new address, and dumps its state. Then takes a
 * snapshot, and deletes the older ones.
 */
async function runPort(directory: string, fsm: State): Promise<object> {
  const store = await newLMDBStore(join(directory, 'raft'));
  const snapshots = await newFileSnapshotStore(directory, 2, logger);
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, GENEROUS_MS);
  const localID = await loadOrCreateServerID(store, 'n3');
  const config = { ...defaultConfig(), ...FAST, localID, logger };
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  try {
    await waitFor('the port to lead', async () => raft.state() === RaftState.Leader);
    const dump = fsm.dump();
    await raft.barrier();
    await raft.snapshot();
    const [, ...older] = await snapshots.list();
    for (const { id } of older) await rm(join(directory, 'snapshots', id), { recursive: true });
    return dump;
  } finally {
    await raft.shutdown();
    await store.close();
  }
}

/**
 * Starts a separate Go server on the port's snapshots, under the port's ID, and dumps its state.
 * Checks that it then accepts writes, which the comparison of client requests needs.
 */
async function restoreInGo(directory: string): Promise<unknown> {
  const isolated = await makeCluster([{ id: 'n3', kind: 'go' }]);
  const copy = join(isolated.node('n3').directory, 'snapshots');
  await cp(join(directory, 'snapshots'), copy, { recursive: true });
  await isolated.start('n3');
  const { data } = await isolated.request('n3', 'dump');
  await isolated.requestLeader('apply', { cmd: { op: 'set', key: 'only in the copy', value: '' } });
  return data;
}

it('passes only a correct port, and leaves the Go cluster unchanged', async () => {
  const root = await temporaryDirectory(onTestFinished);
  const [copy, target] = [join(root, 'go-copy'), join(root, 'rehearsal')];
  const cluster = await startCluster(['n1', 'n2', 'n3'].map((id) => ({ id, kind: 'go' })));
  await cluster.makeLeader('n1');
  const write = async (key: string) => {
    await cluster.requestLeader('apply', { cmd: { op: 'set', key, value: `é😀 ${key}` } });
    await cluster.waitForConvergence();
  };
  await write('in the snapshot');
  const { meta } = await cluster.request('n3', 'snapshot');
  await write('in the log');
  const { appliedIndex } = await cluster.request('n3', 'state');
  const { data } = await cluster.request('n3', 'dump');
  const { servers } = await cluster.request('n3', 'configuration');
  await cluster.stop('n3');
  await cp(cluster.node('n3').directory, copy, { recursive: true });
  await cluster.start('n3');

  /** Returns whether each of the three dumps equals the follower's. */
  async function rehearse(Port: typeof State): Promise<boolean[]> {
    await rm(target, { recursive: true, force: true });
    let output = '';
    for (const command of COMMANDS) {
      const args = command.split(' ').map((arg) => arg.replace('/srv', root));
      output = (await node(QUORATE, ...args)).stdout;
    }
    expect(output).toContain(`last entry ${appliedIndex} `);
    const dumps = [
      await runPort(target, new Port()),
      await runPort(target, new Port()),
      await restoreInGo(target),
    ];
    return dumps.map((dump) => isDeepStrictEqual(dump, data));
  }

  expect(await rehearse(State)).toEqual([true, true, true]);
  expect(await rehearse(MangledBytes)).toEqual([false, false, false]);
  expect(await rehearse(OmittedField)).toEqual([true, false, false]);

  // Leave the files of a Persist method that writes nothing.
  const snapshot = join(copy, 'snapshots', Object(meta).id);
  const stored = JSON.parse(await readFile(join(snapshot, 'meta.json'), 'utf8'));
  const empty = { ...stored, Size: 0, CRC: 'AAAAAAAAAAA=' };
  await writeFile(join(snapshot, 'meta.json'), JSON.stringify(empty));
  await writeFile(join(snapshot, 'state.bin'), '');
  await expect(rehearse(State)).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--allow-empty-snapshot'),
  });

  await cluster.waitForConvergence();
  for (const id of cluster.running()) {
    expect(await cluster.request(id, 'dump')).toHaveProperty('data', data);
    expect(await cluster.request(id, 'configuration')).toHaveProperty('servers', servers);
  }
});
