import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { voters } from '../../dev/fixtures/core.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { newRaft } from '../../index.ts';
import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { nodeFileSystem } from '../../internal/files/node-file-system.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { bootstrapCluster } from '../../raft/bootstrap.ts';
import { defaultConfig } from '../../raft/config.ts';
import { codeOf } from '../../raft/errors.ts';
import type { FSM } from '../../raft/ports/fsm.ts';
import { KEY_CURRENT_TERM } from '../../raft/ports/stable.ts';
import { newFileSnapshotStoreWithLogger } from '../../snapshot/file/new-file-snapshot-store.ts';
import { LMDBEnvironment } from '../../store/lmdb/lmdb-environment.ts';
import { LMDBStore } from '../../store/lmdb/lmdb-store.ts';
import { openSegments, WALStore } from '../../store/wal/wal-store.ts';
import { newInmemTransport } from '../../transport/inmem-transport.ts';
import { REMEDIES } from '../admin/stored/findings.ts';
import { verify } from './verify.ts';

type Opener = 'newWALStore' | 'newLMDBStore';
type StopMode = 'close' | 'kill';
type Change = (file: string, older: string) => void;

const CONFIG = {
  ...defaultConfig(),
  localID: 'a',
  logger: silentLogger,
  heartbeatTimeout: 5,
  electionTimeout: 5,
  leaderLeaseTimeout: 5,
  trailingLogs: 8,
};
const TEST_MS = 120_000;

/** Returns a file's length without trailing zeros. */
const usedBytes = (file: string): number =>
  readFileSync(file).reduce((end, byte, at) => (byte === 0 ? end : at + 1), 0);

const CHANGES: Readonly<Record<string, Change>> = {
  deleted: (file) => rmSync(file, { recursive: true }),
  'truncated to 0': (file) => truncateSync(file, 0),
  'truncated in the middle': (file) => truncateSync(file, usedBytes(file) >> 1),
  'overwritten by an older copy': (file, older) => writeFileSync(file, readFileSync(older)),
  'replaced by an older copy': (file, older) => {
    cpSync(older, `${file}.older`);
    renameSync(`${file}.older`, file);
  },
};

/** Counts commands. */
class Counter implements FSM {
  count = 0;

  apply(): void {
    this.count += 1;
  }

  snapshot(): ReturnType<FSM['snapshot']> {
    const state = utf8(String(this.count));
    return {
      persist: async (sink) => {
        await sink.write(state);
        await sink.close();
      },
      release() {},
    };
  }

  async restore(reader: Parameters<FSM['restore']>[0]): Promise<void> {
    for await (const chunk of reader) this.count = Number(utf8ToString(chunk));
  }
}

/** The state that a server acknowledged, or recovered at startup. */
interface ObservedState {
  count: number;
  term: number;
}

/** Operations on a running server. */
interface Server {
  write(count: number): Promise<void>;
  snapshot(): Promise<unknown>;
}

async function openStore(environment: LMDBEnvironment, opener: Opener) {
  if (opener === 'newLMDBStore') return new LMDBStore(environment);
  const parts = { files: nodeFileSystem, database: environment, owner: environment.owner };
  return new WALStore(environment, await openSegments({ ...parts, segmentBytes: 2 ** 20 }));
}

/** Runs a single-server cluster and records its state in `held`. */
async function run(
  directory: string,
  opener: Opener,
  end: StopMode,
  held: ObservedState,
  work: (server: Server) => Promise<void>,
): Promise<void> {
  const isNew = !existsSync(directory);
  const environment = await LMDBEnvironment.open(join(directory, 'raft'), opener);
  // Simulate a kill: the manifest is missing the log's tail, but the watermark is up to date.
  let close = () => environment.close();
  try {
    const store = await openStore(environment, opener);
    if (end === 'close') close = () => store.close();
    const snapshots = await newFileSnapshotStoreWithLogger(directory, 2, silentLogger);
    const [, transport] = newInmemTransport('a:1');
    if (isNew) await bootstrapCluster(CONFIG, store, store, snapshots, transport, voters('a'));
    const fsm = new Counter();
    await using raft = await newRaft(CONFIG, fsm, store, store, snapshots, transport);
    for await (const isLeader of raft.leaderCh()) if (isLeader) break;
    await raft.barrier();
    Object.assign(held, { count: fsm.count, term: store.getUint64(KEY_CURRENT_TERM) });
    const write = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i += 1, held.count += 1) await raft.apply(utf8('command'));
    };
    await work({ write, snapshot: async () => raft.snapshot() });
  } finally {
    await close();
  }
}

/** Lists everything under `directory` in a deterministic order. */
function filesOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();
}

/** Runs the server twice. The second run saves the older copy, then snapshots and writes more. */
async function populate(base: string, opener: Opener, end: StopMode, meanwhile = () => {}) {
  const directory = join(base, 'data');
  const held = { count: 0, term: 0 };
  await run(directory, opener, 'close', held, async ({ write, snapshot }) => {
    await write(6);
    await snapshot();
  });
  await run(directory, opener, end, held, async ({ write, snapshot }) => {
    await write(1);
    cpSync(directory, join(base, 'older'), { recursive: true });
    await write(3);
    await snapshot();
    await write(2);
    meanwhile();
    // The server may notice the change, and stop.
    await write(2).catch(() => {});
  });
  return held;
}

/** Asserts that the server either recovers everything or fails to start, as `verify` predicts. */
async function expectIntactOrRejected(
  directory: string,
  opener: Opener,
  acknowledged: ObservedState,
  what: string,
) {
  const prediction = await verify(directory).then(
    ({ lines }) => {
      const hasLog = lines.some((line) => /^log: \d/.test(line));
      return hasLog && !lines.includes(`do: ${REMEDIES['replace-node']}`) ? 'starts' : 'refuses';
    },
    () => 'refuses',
  );
  const found = { count: 0, term: 0 };
  const error = await run(directory, opener, 'close', found, async () => {}).catch((e) => e);
  expect.soft(error === undefined ? 'starts' : 'refuses', `${what}: ${error}`).toBe(prediction);
  if (error !== undefined) return expect.soft(codeOf(error), what).toMatch(/^ERR_/);
  expect.soft(found.count, what).toBeGreaterThanOrEqual(acknowledged.count);
  expect.soft(found.term, what).toBeGreaterThan(acknowledged.term);
}

/** Lists the applicable changes for each file in `base`/data, with its {@link filesOf} index. */
function casesOf(base: string) {
  return filesOf(join(base, 'data')).flatMap((name, at) => {
    const file = join(base, 'data', name);
    const older = join(base, 'older', name);
    const isFile = statSync(file).isFile();
    const hasOlder = isFile && existsSync(older) && !readFileSync(older).equals(readFileSync(file));
    return Object.entries(CHANGES)
      .filter(([how]) => (how.includes('older') ? hasOlder : isFile || how === 'deleted'))
      .map(([how, change]) => ({ name, at, how, change }));
  });
}

describe.each<[Opener, StopMode]>([
  ['newWALStore', 'close'],
  ['newWALStore', 'kill'],
  ['newLMDBStore', 'close'],
])('a server using %s, after a %s', (opener, end) => {
  it('keeps all acknowledged writes or fails to start if a file changes between runs', {
    timeout: TEST_MS,
  }, async () => {
    const base = await temporaryDirectory(onTestFinished);
    const held = await populate(base, opener, end);
    for (const { name, how, change } of casesOf(base)) {
      if (how.startsWith('replaced')) continue;
      const copy = join(base, 'copy');
      cpSync(join(base, 'data'), copy, { recursive: true });
      change(join(copy, name), join(base, 'older', name));
      await expectIntactOrRejected(copy, opener, held, `${name} ${how}`);
      rmSync(copy, { recursive: true });
    }
  });

  it('keeps all acknowledged writes or fails to start if a file changes while it runs', {
    timeout: TEST_MS,
  }, async () => {
    const model = await temporaryDirectory(onTestFinished);
    await populate(model, opener, end);
    for (const { name, at, how, change } of casesOf(model)) {
      // LMDB memory-maps these files, so this change could crash the test process.
      if (name.endsWith('.mdb') && how.startsWith('truncated')) continue;
      if (name.endsWith('lock.mdb') && how.startsWith('overwritten')) continue;
      // A server that has lost its lock keeps LMDB open: store/directory-lock.slow.test.ts.
      if (name.endsWith('owner')) continue;
      // A lone server reads its snapshots only at startup.
      if (name.startsWith('snapshots')) continue;
      const base = await temporaryDirectory(onTestFinished);
      const held = await populate(base, opener, end, () => {
        const own = filesOf(join(base, 'data'))[at] ?? '';
        change(join(base, 'data', own), join(base, 'older', own));
      });
      await expectIntactOrRejected(join(base, 'data'), opener, held, `${name} ${how}`);
    }
  });
});
