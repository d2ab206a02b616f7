/**
 * What a snapshot of a large state does to the event loop and the writers of a server, encoded by a
 * worker and, beside it, on the main thread. It only measures:
 * `node dist/dev/processes/measure/snapshot-delay.js [--keys 1000000]`.
 */
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  bootstrapCluster,
  Configuration,
  defaultConfig,
  type FSM,
  type FSMSnapshot,
  type Log,
  newRaft,
  type Raft,
  ServerSuffrage,
  type SnapshotSink,
} from '../../../index.ts';
import { writeItems } from '../../../raft/typed/item-frames.ts';
import { newCowMap, newFileSnapshotStore } from '../../../snapshot/index.ts';
import { msgpackCodec } from '../../../snapshot/msgpack-codec.ts';
import { workerSnapshot } from '../../../snapshot/worker/index.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { newInmemTransport } from '../../../transport/index.ts';
import { numbersOf, runCheck } from '../command-line.ts';

const VALUE_BYTES = 100;
const WRITERS = 64;
const PAUSE_MS = 5000;

type Encoder = 'in a worker' | 'on the main thread' | 'there, in one go';

/** Large values under keys; a command is the number of a key and a value. */
class KeyedStore implements FSM {
  encoder: Encoder = 'in a worker';
  readonly #state = newCowMap<number, Uint8Array>();

  constructor(keys: number) {
    const bytes = randomBytes(VALUE_BYTES);
    // Small buffers share memory: many of their own would keep the garbage collector busy.
    for (let key = 0; key < keys; key += 1) this.#state.set(key, Buffer.from(bytes));
  }

  apply({ data }: Log): void {
    if (data === null) return;
    const command = Buffer.from(data);
    this.#state.set(command.readUInt32BE(), command.subarray(4));
  }

  snapshot(): FSMSnapshot {
    const source = this.#state.snapshot();
    const release = () => source.release();
    if (this.encoder === 'in a worker') return workerSnapshot({ source, release });
    const persist = async (sink: SnapshotSink) => {
      if (this.encoder === 'on the main thread') await writeItems(sink, source, msgpackCodec);
      else await writeItems(sink, [[...source]], msgpackCodec);
    };
    return { persist, release };
  }

  restore(): never {
    throw new Error('the server starts on an empty disk');
  }
}

async function startServer(directory: string, fsm: FSM): Promise<Raft> {
  const config = {
    ...defaultConfig(),
    localID: 'a',
    logLevel: 'ERROR' as const,
    snapshotInterval: 3_600_000,
  };
  const store = await newWALStore({ path: directory });
  const snapshots = await newFileSnapshotStore(directory, 1, { write: () => true });
  const [address, transport] = newInmemTransport('');
  const servers = new Configuration([{ suffrage: ServerSuffrage.Voter, id: 'a', address }]);
  await bootstrapCluster(config, store, store, snapshots, transport, servers);
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  for await (const leads of raft.leaderCh()) if (leads) break;
  return raft;
}

await runCheck('snapshots under load', async () => {
  const { keys } = numbersOf({ keys: 1_000_000 });
  const directory = await mkdtemp(`${tmpdir()}/quorate-snapshot-delay-`);
  const fsm = new KeyedStore(keys);
  const raft = await startServer(directory, fsm);
  let written = 0;
  let isOver = false;
  const write = async () => {
    while (!isOver) {
      const command = Buffer.alloc(4 + VALUE_BYTES, 7);
      command.writeUInt32BE(Math.floor(Math.random() * keys));
      await raft.apply(command);
      written += 1;
    }
  };
  const writing = Promise.all(Array.from({ length: WRITERS }, write));
  /** Says how the event loop and the writers fare during `work`. */
  const measure = async (name: string, work: () => PromiseLike<unknown>) => {
    const delays = monitorEventLoopDelay({ resolution: 1 });
    const [startMs, before] = [performance.now(), written];
    delays.enable();
    await work();
    delays.disable();
    const seconds = (performance.now() - startMs) / 1000;
    const rate = ((written - before) / seconds).toFixed(0);
    const delayMs = (delays.max / 1e6).toFixed(0);
    console.log(`${name}: ${seconds.toFixed(1)} s, longest delay ${delayMs} ms, ${rate} writes/s`);
  };
  try {
    for (const encoder of ['in a worker', 'on the main thread', 'there, in one go'] as const) {
      fsm.encoder = encoder;
      await measure('no snapshot', () => sleep(PAUSE_MS));
      await measure(encoder, () => raft.snapshot());
    }
  } finally {
    isOver = true;
    await writing;
    await raft.shutdown();
    await rm(directory, { recursive: true });
  }
  return `${keys} keys`;
});
