import { concatBytes } from '../../../internal/bytes.ts';
import type { DurableFSM } from '../../../raft/ports/durable-fsm.ts';
import type { Log } from '../../../raft/ports/log.ts';
import { SimFSM } from '../../../testing/sim/world/sim-fsm.ts';
import type { SimulatedDatabase } from './simulated-database.ts';

/** A database row: the bytes of the last restored snapshot, or a command applied since. */
export type Row = Uint8Array | Log;

async function* streamOf(bytes: Uint8Array): AsyncGenerator<Uint8Array, void> {
  yield bytes;
}

/** Replays rows into a new state machine that the invariant checker does not observe. */
export async function replayRows(rows: AsyncIterable<Row> | Iterable<Row>): Promise<SimFSM> {
  const fsm = new SimFSM({ applied() {}, restored() {} }, null);
  for await (const row of rows) {
    if (row instanceof Uint8Array) await fsm.restore(streamOf(row));
    else void fsm.apply(row);
  }
  return fsm;
}

async function snapshotBytes(fsm: SimFSM): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  await fsm.snapshot().persist({
    id: () => 'memory',
    async write(bytes) {
      chunks.push(bytes);
      return bytes.length;
    },
    close: async () => {},
    cancel: async () => {},
  });
  return concatBytes(chunks);
}

/**
 * `SimFSM` as a durable state machine, with the same commands and snapshots.
 *
 * @param view mirrors the database's state, for invariants and clients to read
 */
export async function openDurableFSM(
  database: SimulatedDatabase<Row>,
  view: SimFSM,
): Promise<DurableFSM> {
  view.isDurable = true;
  const connection = database.connect();
  const load = async () =>
    view.restore(streamOf(await snapshotBytes(await replayRows(database.items))));
  if (database.position !== null) await load();
  return {
    checkCommand: (data) => view.checkCommand(data),
    sync: connection.sync,
    position: () => connection.position(),
    async applyBatch(logs, position) {
      const responses = await view.applyEach(logs);
      await connection.append(logs, position);
      return responses;
    },
    async snapshot() {
      const rows = await connection.snapshot();
      return {
        persist: async (sink) => (await replayRows(rows)).snapshot().persist(sink),
        release: rows.release,
      };
    },
    async stage(reader) {
      view.checkRestore();
      const chunks = await Array.fromAsync(reader);
      if (view.blockInRestore !== null) await view.blockInRestore();
      await connection.stage([concatBytes(chunks)]);
    },
    async swap(position) {
      await connection.swap(position);
      await load();
    },
  };
}
