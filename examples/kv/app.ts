import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import type { FastifyInstance } from 'fastify';
import type { Replica, ReplicatedMap } from 'quorate/replica';
import { guardedApp } from '../guarded-app.ts';

interface KeyRoute {
  Params: { key: string };
}

/** Maximum records per request. Each becomes a command, using far more memory than its JSON. */
const MAX_RECORDS = 1000;
/** Chunk length for streaming `GET /kv`. */
const CHUNK_LENGTH = 65_536;

/** Streams all records as JSON, so that a slow client holds only one chunk in memory. */
async function* jsonChunks(records: Iterable<[string, unknown]>): AsyncGenerator<string, void> {
  let chunk = '{';
  let separator = '';
  for (const [key, value] of records) {
    chunk += `${separator}${JSON.stringify(key)}:${JSON.stringify(value)}`;
    separator = ',';
    if (chunk.length < CHUNK_LENGTH) continue;
    yield chunk;
    chunk = '';
    // Yield to the event loop. A fast client causes no backpressure and would starve heartbeats.
    await setImmediate();
  }
  yield `${chunk}}`;
}

/** The HTTP interface of a replicated key-value store. */
export function storeApp(
  replica: Replica,
  records: ReplicatedMap<string, unknown>,
): FastifyInstance {
  const app = guardedApp();
  // Treat the body as text unless its Content-Type is JSON.
  app.addContentTypeParser('*', { parseAs: 'string' }, async (_: unknown, text: string) => text);

  app.put<KeyRoute>('/kv/:key', async ({ params: { key }, body = '' }) => {
    await replica.apply({ set: [key, body] });
    return body;
  });

  app.get<KeyRoute>('/kv/:key', async ({ params: { key } }, reply) => {
    await replica.sync(); // makes the following read linearizable on any server
    return records.has(key) ? records.get(key) : reply.code(404).send(`key not found: ${key}\n`);
  });

  app.delete<KeyRoute>('/kv/:key', async ({ params: { key } }) => {
    await replica.apply({ delete: key });
  });

  // Batch write: { "key": value, ... }.
  const object = { schema: { body: { type: 'object', maxProperties: MAX_RECORDS } } };
  app.post<{ Body: Record<string, unknown> }>('/kv', object, async ({ body }) => {
    const writes = Object.entries(body).map((record) => replica.apply({ set: record }));
    await Promise.all(writes);
    return { written: writes.length };
  });

  app.get('/kv', async (_request, reply) => {
    await replica.sync();
    return reply.type('application/json').send(Readable.from(jsonChunks(records)));
  });

  // Also serves as a readiness probe.
  app.get('/status', async (_request, reply) => {
    return reply.code(replica.ready ? 200 : 503).send(replica.status());
  });

  // Take a snapshot before backing up the data directory: see
  // docs/operations/backup-and-restore.md#back-up-a-data-directory.
  app.post('/snapshot', async () => {
    await replica.raft?.snapshot();
  });

  return app;
}
