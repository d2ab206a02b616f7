/** One process of the worker FSM benchmark. Its parent calls {@link Operations} over IPC. */
import { join } from 'node:path';
import { monitorEventLoopDelay, performance } from 'node:perf_hooks';
import process from 'node:process';
import { defaultConfig, newRaft, RaftState, type Server, silentLogger } from '../../../index.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newTCPTransport } from '../../../transport/index.ts';
import { newWorkerFSM } from '../../../worker/index.ts';
import newState, { type Command } from './state.ts';

const RSS_INTERVAL_MS = 20;
const COMMAND = new Uint8Array(256);

const [localID = '', address = '', directory = '', placement] = process.argv.slice(2);
const fsm =
  placement === 'worker' ? await newWorkerFSM(new URL('./state.js', import.meta.url)) : newState();
const store = await newLMDBStore(join(directory, 'raft'));
const snapshots = await newFileSnapshotStore(directory, 1, silentLogger);
const transport = await newTCPTransport(address, null, 3, 10_000, silentLogger);
// Without trailing logs, a new server joins by snapshot.
const config = { ...defaultConfig(), localID, logger: silentLogger, trailingLogs: 0 };
const raft = await newRaft(config, fsm, store, store, snapshots, transport);

const pauses = monitorEventLoopDelay({ resolution: 1 });
let restingBytes = 0;
let peakBytes = 0;
setInterval(() => {
  peakBytes = Math.max(peakBytes, process.memoryUsage.rss());
}, RSS_INTERVAL_MS);

const operations = {
  bootstrap: (servers: Pick<Server, 'id' | 'address'>[]) => raft.bootstrapCluster({ servers }),
  status: () => ({ isLeader: raft.state() === RaftState.Leader, term: raft.currentTerm() }),
  apply: (command: Command) => raft.apply(Buffer.from(JSON.stringify(command))),
  addVoter: ({ id, address }: Pick<Server, 'id' | 'address'>) => raft.addVoter(id, address),
  lastIndex: () => raft.lastIndex(),
  waitForApplied: (index: number) => raft.waitForApplied(index),

  async countFailedWrites(durationMs: number) {
    let failed = 0;
    for (const endMs = performance.now() + durationMs; performance.now() < endMs; ) {
      if ((await raft.apply(COMMAND).error()) !== null) failed += 1;
    }
    return failed;
  },

  async snapshot() {
    await raft.snapshot();
  },

  /** Restores the newest snapshot as a backup. */
  async restore() {
    const [newest] = await snapshots.list();
    const { meta, reader } = await snapshots.open(newest?.id ?? '');
    await raft.restore(meta, reader);
  },

  startWatching() {
    restingBytes = process.memoryUsage.rss();
    peakBytes = restingBytes;
    pauses.enable();
  },

  /** Returns the longest pause of the main thread, and the growth of the peak resident memory. */
  stopWatching() {
    pauses.disable();
    return { pauseMs: pauses.max / 1e6, extraMiB: (peakBytes - restingBytes) / 2 ** 20 };
  },
};

/** What the parent process can ask for. */
export type Operations = typeof operations;

process.on('message', async ([id, name, argument]: [number, keyof Operations, never]) => {
  try {
    process.send?.({ id, result: await operations[name](argument) });
  } catch (error) {
    process.send?.({ id, error: String(error) });
  }
});
process.on('disconnect', () => process.exit());
process.send?.('ready');
