import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it, type TestContext } from 'vitest';
import { needs } from '../../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../../dev/processes/cluster/ports.ts';

const HANG_LIMIT_MS = 240_000;

/** A command of one byte sets the size of the state, in MiB. */
const FSM = `export default (mib = 0) => ({
  apply({ data }) { if (data.length === 1) mib = data[0]; },
  snapshot: (size = mib) => ({
    async persist(sink) {
      for (let at = 0; at < size; at += 1) await sink.write(new Uint8Array(2 ** 20));
      await sink.close();
    },
    release() {},
  }),
  async restore(reader) {
    mib = 0;
    for await (const chunk of reader) mib += chunk.length / 2 ** 20;
  },
})`;

const PROGRAM = `
import { statfsSync, statSync, writeFileSync } from 'node:fs';
import { Configuration, defaultConfig, newRaft, silentLogger as logger } from 'quorate';
import { durableMap, replicatedMap, startReplica } from 'quorate/replica';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { newLMDBStore } from 'quorate/store/lmdb';
import { newWALStore } from 'quorate/store/wal';
import { newInmemTransport } from 'quorate/transport';
import { withSnapshotWorker } from 'quorate/worker';

const [disk, scenario, kind, address] = process.argv.slice(2);
const fsmURL = 'data:text/javascript,' + encodeURIComponent(${JSON.stringify(FSM)});

async function startNode() {
  const store = await (kind === 'LMDB' ? newLMDBStore : newWALStore)(disk + '/raft');
  const fsm = kind === 'worker' ? await withSnapshotWorker(fsmURL, null, { verify: false }) : (await import(fsmURL)).default();
  const [, transport] = newInmemTransport('a');
  const config = { ...defaultConfig(), localID: 'a', logger, ...(scenario === 'off' && { maxLogBytes: Infinity }) };
  const raft = await newRaft(config, fsm, store, store, await newFileSnapshotStore(disk, 2), transport);
  await raft.bootstrapCluster(new Configuration([{ id: 'a', address: 'a' }]));
  await raft.leaderCh().receive();
  return raft;
}

async function startWriter() {
  if (!kind.endsWith('Map')) {
    const raft = await startNode();
    await raft.apply(Uint8Array.of(4));
    return (bytes) => raft.apply(bytes);
  }
  const machine = kind === 'durableMap' ? durableMap(disk + '/map') : replicatedMap();
  const replica = await startReplica({ cluster: 'c', id: 'a', peers: { a: address }, data: disk + '/data', logger, machine });
  await replica.init();
  return (bytes) => replica.apply({ set: ['key', bytes] }, 0);
}

if (scenario === 'rewrite') {
  const write = await startWriter();
  const bytes = new Uint8Array(2 ** 18);
  for (let round = 0; round < 100; round += 1) await Promise.all([1, 2, 3, 4].map(() => write(bytes)));
  console.log('applied');
} else if (scenario === 'grow') {
  const raft = await startNode();
  for (let at = 0; at < 600; at += 1) await raft.apply(new Uint8Array(2 ** 18));
  console.log(statSync(disk + '/raft/data.mdb').size / 2 ** 20);
} else if (scenario === 'off') {
  const raft = await startNode();
  await raft.apply(Uint8Array.of(1));
  const { bavail, bsize } = statfsSync(disk);
  writeFileSync(disk + '/other', new Uint8Array(bavail * bsize - 1_250_000));
  await raft.snapshot();
  console.log('stored');
} else {
  const raft = await startNode();
  await raft.apply(Uint8Array.of(60));
  const error = await raft.snapshot().error();
  await raft.apply(Uint8Array.of(1));
  await raft.snapshot();
  console.log(error.message);
}
process.exit();
`;

/** Runs a scenario with the built package, on a private file system. */
async function run(
  context: TestContext,
  scenario: string,
  kind: string,
  mib = 48,
): Promise<string> {
  needs(context, 'mount namespaces');
  const disk = await temporaryDirectory(context.onTestFinished);
  const script = `mount -t tmpfs -o size=${mib}m small "$3" && exec "$@"`;
  const command = [process.execPath, '-', disk, scenario, kind, await freeAddress()];
  const args = ['-rm', 'sh', '-c', script, 'sh', ...command];
  const running = promisify(execFile)('unshare', args, { timeout: HANG_LIMIT_MS });
  running.child.stdin?.end(PROGRAM);
  return (await running).stdout.trim();
}

it.for(['LMDB', 'WAL', 'worker', 'replicatedMap', 'durableMap'])(
  'passes 100 MiB of commands through a disk of half that size (%s)',
  { timeout: HANG_LIMIT_MS },
  async (kind, context) => {
    expect(await run(context, 'rewrite', kind)).toBe('applied');
  },
);

it.for(['WAL', 'worker'])(
  'fails a snapshot that is too large before the disk is full (%s)',
  { timeout: HANG_LIMIT_MS },
  async (kind, context) => {
    expect(await run(context, 'outgrow', kind)).toContain('not enough disk space for a snapshot');
  },
);

it.for(['WAL', 'worker'])(
  'lets a snapshot take the reserve with maxLogBytes at Infinity (%s)',
  { timeout: HANG_LIMIT_MS },
  async (kind, context) => {
    expect(await run(context, 'off', kind)).toBe('stored');
  },
);

it('keeps the file of an LMDB log from taking the space of a later state', {
  timeout: HANG_LIMIT_MS,
}, async (context) => {
  expect(Number(await run(context, 'grow', 'LMDB', 256))).toBeLessThan(56);
});
