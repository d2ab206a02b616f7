/**
 * One replica of the database: `node server.mjs NAME`. a, b and c bootstrap; d joins them.
 * Two more arguments are the first of their ports, and the directory for their data.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { startReplica } from 'quorate/replica';
import { SQLiteMachine } from './sqlite-machine.mjs';

const TIMEOUT_MS = 60_000;
const MAX_BODY_BYTES = 1_000_000;

const [id, firstPort = '7501', directory = 'data'] = process.argv.slice(2);
const portOf = (name) => Number(firstPort) + ['a', 'b', 'c', 'd'].indexOf(name);
const addressOf = (name) => `127.0.0.1:${portOf(name)}`;
const peers = { a: addressOf('a'), b: addressOf('b'), c: addressOf('c') };
// The demo, which has started this process, has ended.
process.once('disconnect', () => process.exit(1));

const machine = new SQLiteMachine(join(directory, id, 'sqlite'));
const replica = await startReplica({
  cluster: 'sqlite',
  id,
  ...(id in peers ? { peers } : { address: addressOf(id), join: Object.values(peers) }),
  data: join(directory, id, 'raft'),
  machine,
  config: { trailingLogs: Number(process.env.TRAILING_LOGS ?? 100_000) },
});

const routes = {
  '/execute': async (request) => replica.apply(await json(request), TIMEOUT_MS),
  async '/query'(request) {
    const query = await json(request);
    await replica.sync(TIMEOUT_MS); // so that it sees every write that was answered before
    return machine.query(...query);
  },
  '/checkpoint': () => replica.raft.snapshot().then(() => 'done'),
  '/status': () => ({ ...replica.status(), stats: replica.raft.stats() }),
};

/** As a number of JSON, a large integer would be rounded by many clients. */
const exact = (_key, value) => (typeof value === 'bigint' ? String(value) : value);

const server = createServer(async (request, response) => {
  const { method, url, headers } = request;
  try {
    // A browser adds Origin to each POST, so no web page can send SQL.
    if (method !== 'POST' || 'origin' in headers) throw new Error('expected a POST of a program');
    if (!(headers['content-length'] <= MAX_BODY_BYTES)) throw new Error('expected at most 1 MB');
    if (!Object.hasOwn(routes, url)) throw new Error(`expected one of ${Object.keys(routes)}`);
    response.end(`${JSON.stringify(await routes[url](request), exact)}\n`);
  } catch (error) {
    // After 504 the command may have been applied, so a client must not simply send it again.
    response.writeHead(error.code === 'ERR_OUTCOME_UNKNOWN' ? 504 : 400).end(`${error.message}\n`);
  }
});
await once(server.listen(portOf(id) + 1000, '127.0.0.1'), 'listening');
console.log(`${id} answers at http://127.0.0.1:${portOf(id) + 1000}`);

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => replica.close());
const error = await replica.stopped;
machine.close();
process.exit(error === null ? 0 : 1);
