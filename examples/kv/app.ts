import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import type { FastifyInstance } from 'fastify';
import type { Replica, ReplicatedMap } from 'quorate/replica';
import { guardedApp } from '../guarded-app.ts';

interface OneKey {
  Params: { key: string };
}

/** Records of one request: each becomes a command, which takes far more memory than its text. */
const MAX_RECORDS = 1000;
/** Length of the parts in which all records are sent. */
const PART_LENGTH = 65_536;

/** All records as JSON. Clients that read slowly hold one part each in memory, not everything. */
async function* partsOf(records: Iterable<[string, unknown]>): AsyncGenerator<string, void> {
  let part = '{';
  let separator = '';
  for (const [key, value] of records) {
    part += `${separator}${JSON.stringify(key)}:${JSON.stringify(value)}`;
    separator = ',';
    if (part.length < PART_LENGTH) continue;
    yield part;
    part = '';
    // A stream never waits for a fast client, so without this the replica would send no heartbeats.
    await setImmediate();
  }
  yield `${part}}`;
}

/** The HTTP interface of a replicated key-value store. */
export function storeApp(
  replica: Replica,
  records: ReplicatedMap<string, unknown>,
): FastifyInstance {
  const app = guardedApp();
  // A value is JSON if the request says so, and text otherwise.
  app.addContentTypeParser('*', { parseAs: 'string' }, async (_: unknown, text: string) => text);

  app.put<OneKey>('/kv/:key', async ({ params: { key }, body = '' }) => {
    await replica.apply({ set: [key, body] });
    return body;
  });

  app.get<OneKey>('/kv/:key', async ({ params: { key } }, reply) => {
    await replica.sync(); // so that the next line reads the newest value, on every server
    return records.has(key) ? records.get(key) : reply.code(404).send(`there is no ${key}\n`);
  });

  app.delete<OneKey>('/kv/:key', async ({ params: { key } }) => {
    await replica.apply({ delete: key });
  });

  // Many records at once: { "key": value, ... }.
  const object = { schema: { body: { type: 'object', maxProperties: MAX_RECORDS } } };
  app.post<{ Body: Record<string, unknown> }>('/kv', object, async ({ body }) => {
    const writes = Object.entries(body).map((record) => replica.apply({ set: record }));
    await Promise.all(writes);
    return { written: writes.length };
  });

  app.get('/kv', async (_request, reply) => {
    await replica.sync();
    return reply.type('application/json').send(Readable.from(partsOf(records)));
  });

  // For people, and for a readiness probe.
  app.get('/status', async (_request, reply) => {
    return reply.code(replica.ready ? 200 : 503).send(replica.status());
  });

  // Before a backup: see docs/command.md.
  app.post('/snapshot', async () => {
    await replica.raft?.snapshot();
  });

  return app;
}
