import fastify, { type FastifyInstance } from 'fastify';
import { MAX_CONNECTIONS, validateRequest } from './http-guard.ts';

/** A connection is closed if its request takes this long to arrive, or if it stalls this long. */
const TIMEOUT_MS = 60_000;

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
  app.addHook('onRequest', async ({ method, headers }, reply) => {
    const error = validateRequest(method, headers, names);
    return error === null ? undefined : reply.code(403).send(`${error}\n`);
  });
  return app;
}
