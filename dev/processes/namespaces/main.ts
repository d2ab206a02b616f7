/** A key-value service that uses only the public API, as docs/guides/cluster.md describes it. */
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { type AppliedLog, type Config, defaultConfig, type FSM, newRaft } from 'quorate';
import { serveCluster } from 'quorate/cluster';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { newLMDBStore } from 'quorate/store/lmdb';
import { newWALStore } from 'quorate/store/wal';
import { newTCPTransport, newTLSTransport, type TLSOptions } from 'quorate/transport';
import { outcomeOf, print, serveLines } from '../peer/lines.ts';
import type { StoreName } from '../peer/stores.ts';

/** The program's only argument, as JSON. */
export interface ServerOptions {
  readonly id: string;
  readonly address: string;
  readonly directory: string;
  readonly seeds: readonly string[];
  readonly store: StoreName;
  readonly tls: TLSOptions | null;
  readonly config: Partial<Config>;
}

interface Append {
  readonly key: string;
  readonly value: string;
}

type Request =
  | { readonly op: 'init' | 'snapshot' | 'dump' }
  | { readonly op: 'clusterApply'; readonly cmd: Append; readonly timeout?: number }
  | { readonly op: 'clusterGet'; readonly key: string; readonly timeout?: number };

class Values implements FSM {
  byKey = new Map<string, string>();
  restores = 0;

  apply(log: AppliedLog) {
    const { key, value }: Append = JSON.parse(Buffer.from(log.data).toString());
    this.byKey.set(key, (this.byKey.get(key) ?? '') + value);
    return { value: this.byKey.get(key) };
  }

  snapshot(): ReturnType<FSM['snapshot']> {
    const state = Buffer.from(JSON.stringify([...this.byKey]));
    return {
      async persist(sink) {
        await sink.write(state);
        // Otherwise, the log would stay until the next snapshot.
        await sink.close();
      },
      release() {},
    };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    this.byKey = new Map(JSON.parse(await text(reader)));
    this.restores += 1;
  }
}

const options: ServerOptions = JSON.parse(process.argv[2] ?? '');
const { id, address, directory, seeds, tls } = options;
const store = await (options.store === 'wal' ? newWALStore : newLMDBStore)({
  path: `${directory}/raft`,
});
const snapshots = await newFileSnapshotStore(directory, 2);
const transport = await (tls === null
  ? newTCPTransport(address, address, 3, 10_000)
  : newTLSTransport(address, address, tls, { maxPool: 3, timeout: 10_000 }));
const config = { ...defaultConfig(), localID: id, eagerCommit: true, ...options.config };
const values = new Values();
const raft = await newRaft(config, values, store, store, snapshots, transport);
const cluster = serveCluster(raft);

async function handle(request: Request): Promise<object> {
  switch (request.op) {
    case 'init':
      await cluster.init(seeds);
      return {};
    case 'snapshot':
      await raft.snapshot();
      return {};
    case 'clusterApply': {
      const future = cluster.apply(Buffer.from(JSON.stringify(request.cmd)), request.timeout);
      const response = (await future.error()) === null ? future.response() : null;
      return { outcome: future.outcome(), response };
    }
    case 'clusterGet':
      await cluster.readIndex(request.timeout);
      return { value: values.byKey.get(request.key) };
    case 'dump': {
      await cluster.readIndex();
      const servers = (await cluster.members()).map(({ meta: _, ...server }) => server);
      return { data: [...values.byKey], restores: values.restores, servers };
    }
  }
}

// Requests are served before the join, so that an early answer would show up in the history.
print({ event: 'ready' });
void outcomeOf(async () => {
  await cluster.join(seeds);
  return {};
}).then((outcome) => print({ event: 'join', ...outcome }));

const terminated = new Promise((resolve) => process.once('SIGTERM', resolve));
await Promise.race([serveLines(handle), terminated, raft.stopped]);
await raft.shutdown();
await store.close();
process.exit(raft.fatal ? 1 : 0);
