/**
 * The key-value store with configurable addresses and gossip-based discovery:
 *
 *     node dist/examples/kv/main.js --id NAME --raft HOST:PORT --http HOST:PORT --data DIRECTORY \
 *       --gossip IP:PORT --join IP:PORT --expect 3 [--bootstrap]
 *
 * Set --join to any other server's --gossip address. Pass --expect 3 to the first three servers
 * only. For a single-server cluster, omit --gossip, --join and --expect. Across machines, set the
 * same GOSSIP_KEY everywhere; generate it with `openssl rand -base64 32`.
 *
 * Pass --bootstrap to the first servers only when you create the cluster. Without it, servers that
 * have lost their data wait instead of creating an empty cluster.
 */
import { parseArgs } from 'node:util';
import { replicatedMap, startReplica } from 'quorate/replica';
import { storeApp } from './app.ts';

const text = { type: 'string', default: '' } as const;
const { values } = parseArgs({
  options: {
    id: text,
    raft: text,
    http: text,
    data: text,
    gossip: text,
    bootstrap: { type: 'boolean', default: false },
    join: { type: 'string', multiple: true, default: [] },
    expect: { type: 'string', default: '0' },
  },
});
const { id, raft, http, data, gossip, bootstrap, join, expect } = values;
if ([id, raft, http, data].includes('')) {
  console.error('expected --id, --raft, --http and --data');
  process.exit(2);
}
if (gossip === '' && (join.length > 0 || expect !== '0')) {
  console.error('--join and --expect require --gossip');
  process.exit(2);
}

const { GOSSIP_KEY: key } = process.env;
const secretKeys = key === undefined ? [] : [key];
const records = replicatedMap<string, unknown>();
const discover = { bind: gossip, seeds: join, expect: Number(expect), secretKeys };
const members = gossip === '' ? { peers: { [id]: raft } } : { address: raft, discover };
const replica = await startReplica({
  id,
  cluster: 'kv',
  ...members,
  bootstrap,
  data,
  machine: records,
});
const { hostname: host, port } = new URL(`http://${http}`);
await storeApp(replica, records).listen({ host, port: Number(port) });
console.log(`${id} listening on http://${http}`);

for (const event of ['SIGINT', 'SIGTERM']) process.once(event, () => replica.close());
const error = await replica.stopped;
process.exit(error === null ? 0 : 1);
