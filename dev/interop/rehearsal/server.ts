/** The test servers of the rehearsal. Each one's address is also its ID. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { defaultConfig, type FSM, type LogFields, newRaft, type Raft, silentLogger } from 'quorate';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { newLMDBStore } from 'quorate/store/lmdb';
import { newTCPTransport } from 'quorate/transport';
import type { DurableFSM } from 'quorate/typed';
import type { Port } from './port.ts';

const GO_SERVICE = 'dev/interop/go/bin/leases';
const FAST = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };

export type Call =
  | { readonly op: 'bootstrap' | 'barrier' | 'snapshot' | 'runTimer' | 'lastCommand' | 'dump' }
  /** `path` has a `snapshots` directory with one snapshot. */
  | { readonly op: 'restore'; readonly path: string }
  | { readonly op: 'addNonvoter'; readonly address: string }
  | { readonly op: 'request'; readonly body: string };

export interface Server {
  readonly address: string;
  /** Rejects if the call fails or the server has crashed. */
  call(call: Call): Promise<unknown>;
  log(): string;
  stop(): Promise<void>;
}

export async function startGo(directory: string): Promise<Server> {
  const child = spawn(GO_SERVICE, [directory]);
  const closed = once(child, 'close');
  let log = '';
  child.stderr.on('data', (chunk) => {
    log += chunk;
  });
  child.stdin.on('error', () => {}); // The next read reports the exit.
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  async function readLine(): Promise<string> {
    const { done, value } = await lines.next();
    if (done) throw new Error(`the Go server has exited: ${log}`);
    return value;
  }
  return {
    address: await readLine(),
    async call(call) {
      child.stdin.write(`${JSON.stringify(call)}\n`);
      const { result, error } = JSON.parse(await readLine());
      if (error !== undefined) throw new Error(error);
      return result;
    },
    log: () => log,
    async stop() {
      child.kill('SIGKILL');
      await closed;
    },
  };
}

async function restore(raft: Raft, path: string): Promise<void> {
  const store = await newFileSnapshotStore(path, 1);
  const [newest] = await store.list();
  const { meta, reader } = await store.open(newest?.id ?? '');
  await raft.restore(meta, reader);
}

/** @param fsm `port` itself, or a wrapper around it */
export async function startPort(
  directory: string,
  port: Port,
  fsm: FSM | DurableFSM,
): Promise<Server> {
  let log = '';
  const record = (_: LogFields, message: string) => {
    log += `${message}\n`;
  };
  const logger = { ...silentLogger, info: record, error: record };
  const store = await newLMDBStore(join(directory, 'raft'));
  const snapshots = await newFileSnapshotStore(directory, 2, logger);
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, 60_000);
  const address = transport.localAddr();
  const config = { ...defaultConfig(), ...FAST, localID: address, logger };
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);

  async function run(call: Call): Promise<unknown> {
    if (raft.fatal !== null) throw raft.fatal;
    switch (call.op) {
      case 'bootstrap':
        await raft.bootstrapCluster({ servers: [{ id: address, address }] });
        return raft.leaderCh().receive();
      case 'barrier':
        return raft.barrier();
      case 'restore':
        return restore(raft, call.path);
      case 'snapshot':
        return raft.snapshot();
      case 'addNonvoter':
        return raft.addNonvoter(call.address, call.address);
      case 'request': {
        const command = port.commandFor(call.body);
        return command === null ? 'bad request' : raft.apply(Buffer.from(command));
      }
      case 'runTimer':
        return raft.apply(Buffer.from(port.timerCommand()));
      case 'lastCommand':
        return port.lastCommand;
      case 'dump':
        return port.dump();
    }
  }
  const stop = () => raft.shutdown().then(() => store.close());
  return { address, call: run, log: () => log, stop };
}
