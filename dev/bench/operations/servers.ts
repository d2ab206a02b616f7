import { join } from 'node:path';
import {
  type Config,
  defaultConfig,
  type FSM,
  type FSMSnapshot,
  type Log,
  type LogStore,
  newRaft,
  type Raft,
  silentLogger,
} from '../../../index.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { newTCPTransport } from '../../../transport/index.ts';
import { type DiskStore, openStore, parseStoreName } from '../../processes/peer/stores.ts';
import type { Task } from './task.ts';

export const MIB = 2 ** 20;
/** The first server's ID. */
export const LEADER = 'a';

/** Counts commands and bytes. Its snapshot repeats one chunk. */
export class Counter implements FSM {
  /** Resolves after the expected number of commands, or after a restore. */
  readonly done: Promise<void>;
  readonly #count: number;
  readonly #chunk: Uint8Array;
  #finish = (): void => {};
  #commands = 0;
  #bytes = 0;

  /** @param count the number of commands to expect, and of chunks in a snapshot */
  constructor(count: number, chunk: Uint8Array = Buffer.alloc(MIB, 'x')) {
    this.#count = count;
    this.#chunk = chunk;
    this.done = new Promise((resolve) => {
      this.#finish = resolve;
    });
  }

  get work(): string {
    return `${this.#commands} commands, ${this.#bytes} bytes`;
  }

  get bytes(): number {
    return this.#bytes;
  }

  apply({ data }: Log): void {
    this.#commands += 1;
    this.#bytes += data?.length ?? 0;
    if (this.#commands === this.#count) this.#finish();
  }

  snapshot(): FSMSnapshot {
    return {
      persist: async (sink) => {
        for (let i = 0; i < this.#count; i += 1) await sink.write(this.#chunk);
        await sink.close();
      },
      release() {},
    };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    this.#bytes = 0;
    for await (const chunk of reader) this.#bytes += chunk.length;
    this.#finish();
  }
}

/** A wrapper as it would be ported from Go, with only the methods of Go's interfaces. */
function wrap(store: DiskStore): LogStore & { isMonotonic(): boolean } {
  return {
    firstIndex: () => store.firstIndex(),
    lastIndex: () => store.lastIndex(),
    getLog: (index) => store.getLog(index),
    storeLog: (log) => store.storeLog(log),
    storeLogs: (logs) => store.storeLogs(logs),
    deleteRange: (min, max) => store.deleteRange(min, max),
    isMonotonic: () => true,
  };
}

/** A server with this config takes no snapshot unless asked, and then keeps no log. */
export function configOf(localID: string, timeoutMs: number): Config {
  return {
    ...defaultConfig(),
    localID,
    logLevel: 'ERROR',
    heartbeatTimeout: timeoutMs,
    electionTimeout: timeoutMs,
    leaderLeaseTimeout: timeoutMs,
    snapshotThreshold: 2 ** 31,
    trailingLogs: 0,
  };
}

/** Starts a server on loopback, with its log on disk unless `isInMemory` is set. */
export async function startServer(task: Task, config: Config, fsm: FSM, isInMemory = false) {
  const id = config.localID;
  const data = id === LEADER && task.entryBytes ? task.data : join(task.scratch, id);
  const disk = isInMemory ? null : await openStore(parseStoreName(task.store), data);
  const store = disk ?? newInmemStore();
  const logs = disk !== null && task.isWrapped ? wrap(disk) : store;
  const snapshots = await newFileSnapshotStore(data, 1, silentLogger);
  const bind = id === LEADER ? task.address : '127.0.0.1:0';
  const transport = await newTCPTransport(bind, null, 3, 10_000, silentLogger);
  const raft = await newRaft(config, fsm, logs, store, snapshots, transport);
  return { raft, id, address: transport.localAddr(), data, snapshots };
}

/** Waits until a server leads and has applied its log, and then restores the default timeouts. */
export async function awaitLeadership(raft: Raft): Promise<void> {
  await raft.leaderCh().receive();
  await raft.barrier();
  const { heartbeatTimeout, electionTimeout } = defaultConfig();
  raft.reloadConfig({ ...raft.reloadableConfig(), heartbeatTimeout, electionTimeout });
}

/** Starts the only voter of a cluster, which elects itself at once. */
export async function startLeader(task: Task, fsm: FSM, settings: Partial<Config> = {}) {
  const server = await startServer(task, { ...configOf(LEADER, 20), ...settings }, fsm);
  const servers = [{ id: LEADER, address: task.address }];
  if (!task.entryBytes) await server.raft.bootstrapCluster({ servers });
  await awaitLeadership(server.raft);
  return server;
}
