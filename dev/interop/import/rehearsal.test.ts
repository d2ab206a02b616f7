/** Follows "Rehearse the migration" in docs/migration/mixed-clusters.md. */
import { execFile } from 'node:child_process';
import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual, promisify } from 'node:util';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { stringifyGoJSON } from '../../../examples/go-json/codec.ts';
import {
  defaultConfig,
  type FSMSnapshot,
  type Log,
  loadOrCreateServerID,
  silentLogger as logger,
  newLog,
  newRaft,
  type Raft,
  RaftState,
  type Transport,
} from '../../../index.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newTCPTransport } from '../../../transport/index.ts';
import { codeBlocks } from '../../documentation/code-blocks.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../fixtures/real-world.ts';
import { readText } from '../../lint/source-tree.ts';
import {
  closeClusters,
  makeCluster,
  startCluster,
} from '../../processes/cluster/steady-cluster.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { asDurable, State } from '../../processes/peer/state.ts';
import { ROOT } from '../../root.ts';
import { node, QUORATE } from './programs.ts';

afterEach(closeClusters);

const FAST = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };
const PAGE = 'docs/migration/mixed-clusters.md';
const SECTION = /^## Rehearse the migration\n.*?^## /ms.exec(readText(PAGE))?.[0] ?? '';
const COMMANDS = SECTION.match(/(?<=npx --no-install quorate ).*/g) ?? [];
const REPLACE_SNAPSHOTS = /rm -r .*/.exec(SECTION)?.[0] ?? '';
const REQUEST = { op: 'setNumber', key: 'balance', value: 70 };

interface Port {
  readonly State: typeof State;
  readonly isDurable?: boolean;
  /** How the request handler encodes a command. The default is `stringifyGoJSON`. */
  readonly encode?: (command: object) => string;
}

/** The usual workaround for the error that `JSON.stringify` throws on a bigint. */
function withBigintsAsStrings(command: object): string {
  return JSON.stringify(command, (_, value) => (typeof value === 'bigint' ? `${value}` : value));
}

/** Like `BigInt(value)`, accepts a number in a string, which Go rejects. */
class LenientNumbers extends State {
  override apply(log: Log): unknown {
    const command = JSON.parse(Buffer.from(log.data ?? []).toString());
    if (command.op === 'setNumber') command.value = Number(command.value);
    return super.apply({ ...log, data: Buffer.from(JSON.stringify(command)) });
  }
}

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

/** Its snapshot omits the key that only the client request writes. */
class OmittedNumber extends State {
  override snapshot(): FSMSnapshot {
    const partial = new State();
    for (const [key, value] of Object.entries(this.dump())) {
      if (key === REQUEST.key) continue;
      partial.apply(newLog({ data: Buffer.from(JSON.stringify({ op: 'set', key, value })) }));
    }
    return partial.snapshot();
  }
}

type SaveFullSnapshot = (raft: Raft, transport: Transport, directory: string) => Promise<void>;

/** Loads the page's function, with its imports pointed at the sources. */
async function loadSaveFullSnapshot(directory: string): Promise<SaveFullSnapshot> {
  const source = codeBlocks(PAGE, SECTION).find(({ language }) => language === 'ts')?.text ?? '';
  const file = join(directory, 'save-full-snapshot.ts');
  const specifier = JSON.stringify(join(ROOT, 'snapshot/index.ts'));
  await writeFile(file, source.replace("'quorate/snapshot'", specifier));
  return (await import(file)).saveFullSnapshot;
}

/** Runs the port under the follower's ID at a new address, and calls `use` once it leads. */
async function withPort(
  directory: string,
  port: Port,
  use: (raft: Raft, state: State, transport: Transport) => Promise<void>,
): Promise<void> {
  const state = new port.State();
  const fsm = port.isDurable ? asDurable(state) : state;
  const store = await newLMDBStore(join(directory, 'raft'));
  const snapshots = await newFileSnapshotStore(directory, 2, logger);
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, GENEROUS_MS);
  const localID = await loadOrCreateServerID(store, 'n3');
  const config = { ...defaultConfig(), ...FAST, localID, logger };
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  try {
    await waitFor('the port to lead', async () => raft.state() === RaftState.Leader);
    await raft.barrier();
    await use(raft, state, transport);
  } finally {
    await raft.shutdown();
    await store.close();
  }
}

/**
 * Starts a separate Go server on the port's snapshot, under the port's ID. Returns its dumps from
 * before and after the client request.
 */
async function runGoCopy(directory: string): Promise<{ restored: unknown; written: unknown }> {
  const isolated = await makeCluster([{ id: 'n3', kind: 'go' }]);
  const copy = join(isolated.node('n3').directory, 'snapshots');
  await cp(join(directory, 'snapshots'), copy, { recursive: true });
  await isolated.start('n3');
  const { data: restored } = await isolated.request('n3', 'dump');
  await isolated.requestLeader('apply', { cmd: REQUEST });
  const { data: written } = await isolated.request('n3', 'dump');
  await isolated.stop('n3');
  return { restored, written };
}

/** Adds an empty Go non-voter, has the port handle the client request, and returns Go's dump. */
async function runGoNonvoter(raft: Raft, { encode = stringifyGoJSON }: Port): Promise<unknown> {
  const isolated = await makeCluster([{ id: 'n4', kind: 'go' }]);
  const catchUp = () =>
    waitFor('Go to apply the last entry', async () => {
      const { appliedIndex } = await isolated.request('n4', 'state');
      return appliedIndex === raft.lastIndex();
    });
  await isolated.start('n4');
  await raft.addNonvoter('n4', isolated.node('n4').address);
  await catchUp();
  const future = raft.apply(Buffer.from(encode({ ...REQUEST, value: BigInt(REQUEST.value) })));
  await future;
  // Go raises its applied index before its FSM has run, so ask the FSM.
  await waitFor('Go to apply the command', async () => {
    const { index } = await isolated.request('n4', 'fsm');
    return index === future.index();
  });
  const { data } = await isolated.request('n4', 'dump');
  await isolated.stop('n4');
  return data;
}

it('passes only a correct port, and leaves the Go cluster unchanged', async () => {
  const root = await temporaryDirectory(onTestFinished);
  const [copy, target] = [join(root, 'go-copy'), join(root, 'rehearsal')];
  const saved = join(root, 'port-snapshot');
  const saveFullSnapshot = await loadSaveFullSnapshot(root);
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

  async function importCopy(): Promise<void> {
    await rm(target, { recursive: true, force: true });
    let output = '';
    for (const command of COMMANDS) {
      const args = command.split(' ').map((arg) => arg.replace('/srv', root));
      output = (await node(QUORATE, ...args)).stdout;
    }
    expect(output).toContain(`last entry ${appliedIndex} `);
  }

  // The CLI is slow to start, so every port gets a copy of one import.
  const imported = join(root, 'imported');
  await importCopy();
  await cp(target, imported, { recursive: true });

  const replaceSnapshots = () =>
    promisify(execFile)('sh', ['-c', REPLACE_SNAPSHOTS.replaceAll('/srv', root)]);

  /** Returns the numbers of the steps whose dumps differ. */
  async function rehearse(port: Port): Promise<number[]> {
    for (const directory of [target, saved]) await rm(directory, { recursive: true, force: true });
    await cp(imported, target, { recursive: true });
    const failed: number[] = [];
    const compare = (step: number, dump: unknown, expected: unknown) => {
      expect(SECTION).toMatch(new RegExp(`^${step}\\. .*compare .* dump`, 'im'));
      if (!isDeepStrictEqual(dump, expected)) failed.push(step);
    };
    await withPort(target, port, async (raft, state, transport) => {
      compare(18, state.dump(), data);
      await saveFullSnapshot(raft, transport, saved);
    });
    await replaceSnapshots();
    let reference: unknown;
    await withPort(target, port, async (raft, state, transport) => {
      compare(24, state.dump(), data);
      const { restored, written } = await runGoCopy(saved);
      compare(27, restored, data);
      // A port that has already failed is fixed before the rehearsal continues.
      if (failed.length > 0) return;
      const replicated = await runGoNonvoter(raft, port);
      compare(36, state.dump(), written);
      compare(38, state.dump(), replicated);
      reference = state.dump();
      await rm(saved, { recursive: true });
      await saveFullSnapshot(raft, transport, saved);
    });
    if (failed.length > 0) return failed;
    await replaceSnapshots();
    await withPort(target, port, async (_, state) => {
      const { restored } = await runGoCopy(saved);
      compare(44, [state.dump(), restored], [reference, reference]);
    });
    return failed;
  }

  expect(await rehearse({ State })).toEqual([]);
  expect(await rehearse({ State, isDurable: true })).toEqual([]);
  expect(await rehearse({ State: MangledBytes })).toEqual([18, 24, 27]);
  expect(await rehearse({ State: OmittedField })).toEqual([24, 27]);
  expect(await rehearse({ State: LenientNumbers, encode: withBigintsAsStrings })).toEqual([38]);
  expect(await rehearse({ State: OmittedNumber })).toEqual([44]);

  // Leave the files of a Persist method that writes nothing.
  const snapshot = join(copy, 'snapshots', Object(meta).id);
  const stored = JSON.parse(await readFile(join(snapshot, 'meta.json'), 'utf8'));
  const empty = { ...stored, Size: 0, CRC: 'AAAAAAAAAAA=' };
  await writeFile(join(snapshot, 'meta.json'), JSON.stringify(empty));
  await writeFile(join(snapshot, 'state.bin'), '');
  await expect(importCopy()).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--allow-empty-snapshot'),
  });

  await cluster.waitForConvergence();
  for (const id of cluster.running()) {
    expect(await cluster.request(id, 'dump')).toHaveProperty('data', data);
    expect(await cluster.request(id, 'configuration')).toHaveProperty('servers', servers);
  }
});
