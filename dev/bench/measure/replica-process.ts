import process from 'node:process';
import { silentLogger } from '../../../internal/log/logger.ts';
import { startReplica } from '../../../replica/index.ts';
import { type LoadResult, measureLoad } from '../../processes/peer/bench.ts';

/** What a {@link ReplicaProcess} is asked: to measure writes. */
export interface Order {
  readonly clients: number;
  readonly bytes: number;
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

/** What it tells: the name of the leader, once it is ready, or what a load came to. */
export type News = { readonly leader: string } | LoadResult;

/** One of three replicas that count; started with its name, all addresses and its directory. */
const [id = '', addresses = '{}', data = ''] = process.argv.slice(2);
const peers: Record<string, string> = JSON.parse(addresses);
let count = 0;
const replica = await startReplica({
  id,
  peers,
  data,
  logger: silentLogger,
  machine: {
    apply: (_command: Uint8Array) => {
      count += 1;
    },
    snapshot: () => [count],
    immutableItems: true,
    async restore(items: AsyncIterable<number>) {
      for await (const item of items) count = item;
    },
  },
});

const tell = (news: News): void => void process.send?.(news);
process.on('message', async ({ bytes, ...load }: Order) => {
  const command = new Uint8Array(bytes);
  tell(await measureLoad(load, () => replica.apply(command)));
});
process.once('disconnect', () => process.exit());
await replica.sync(0);
tell({ leader: replica.status().leader });
