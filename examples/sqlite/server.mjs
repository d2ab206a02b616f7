/**
 * One database replica. Servers a, b and c are the initial voters, and d joins them.
 *
 * Usage: `node server.mjs a|b|c|d [BASE_PORT] [DATA_DIRECTORY]`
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
// Exit when the parent process (the demo) exits.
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
    await replica.sync(TIMEOUT_MS); // makes the query linearizable
    return machine.query(...query);
  },
  '/checkpoint': () => replica.raft.snapshot().then(() => 'done'),
  '/status': () => ({ ...replica.status(), stats: replica.raft?.stats() }),
};

/** Serializes bigints as strings, because many clients round large JSON numbers. */
const exact = (_key, value) => (typeof value === 'bigint' ? String(value) : value);

const server = createServer(async (request, response) => {
  const { method, url, headers } = request;
  try {
    // A browser adds Origin to each POST, so no web page can send SQL.
    if (method !== 'POST' || 'origin' in headers) throw new Error('expected a non-browser POST');
    if (!(headers['content-length'] <= MAX_BODY_BYTES)) throw new Error('expected at most 1 MB');
    if (!Object.hasOwn(routes, url)) throw new Error(`expected one of ${Object.keys(routes)}`);
    response.end(`${JSON.stringify(await routes[url](request), exact)}\n`);
  } catch (error) {
    // 504 means the command may have been applied, so the client must not blindly retry.
    if (error.code === 'ERR_OUTCOME_UNKNOWN') response.statusCode = 504;
    else response.statusCode = error.cause?.code === 'ERR_NO_SPACE' ? 507 : 400;
    response.end(`${error.message}\n`);
  }
});
await once(server.listen(portOf(id) + 1000, '127.0.0.1'), 'listening');

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => replica.close());
console.log(`${id} listening on http://127.0.0.1:${portOf(id) + 1000}`);
const error = await replica.stopped;
machine.close();
process.exit(error === null ? 0 : 1);
