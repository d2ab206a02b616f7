import { setImmediate as nextTurn } from 'node:timers/promises';
import fastify, { type FastifyInstance } from 'fastify';
import { MAX_CONNECTIONS, validateRequest } from './http-guard.ts';

/** A connection is closed if its request takes this long to arrive, or if it stalls this long. */
const TIMEOUT_MS = 60_000;
/** Enough event loop turns to accept a full listen backlog. */
const MAX_HELD_TURNS = 512;

/**
 * Creates a Fastify app that rejects cross-site requests and limits its connections.
 *
 * @param names allowed host names, in addition to IP addresses and `localhost`
 */
export function guardedApp(names: readonly string[] = []): FastifyInstance {
  const app = fastify({
    requestTimeout: TIMEOUT_MS,
    connectionTimeout: TIMEOUT_MS,
    // Reject a value of the wrong type instead of converting it.
    ajv: { customOptions: { coerceTypes: false } },
  });
  app.server.maxConnections = MAX_CONNECTIONS;
  // Node.js accepts one connection per event loop turn, so busy clients can starve new ones. Hold
  // requests until a whole turn has passed without a new connection.
  // Limiting the requests per turn would work too, but halves the leader's throughput.
  let newConnections = 0;
  app.server.on('connection', () => {
    newConnections += 1;
    setImmediate(() => setImmediate(() => newConnections--));
  });
  app.addHook('onRequest', async ({ method, headers, socket }, reply) => {
    for (let turns = 0; newConnections > 0 && turns < MAX_HELD_TURNS; turns += 1) await nextTurn();
    if (socket.destroyed) return reply.hijack(); // The route would miss the "close" event.
    const error = validateRequest(method, headers, names);
    return error === null ? undefined : reply.code(403).send(`${error}\n`);
  });
  return app;
}
