import { pipeline, Transform } from 'node:stream';
import fastify, { type FastifyInstance } from 'fastify';
import { limitedServer, validateRequest } from './http-guard.ts';

const CHUNK_BYTES = 16_384;

/**
 * Merges small chunks into large ones. Fastify buffers every chunk until the body is complete, and
 * even a one-byte chunk costs 300 bytes of memory.
 */
function coalesceChunks(): Transform {
  let piece = Buffer.alloc(0);
  let length = 0;
  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      for (let at = 0; at < chunk.length; ) {
        if (length === 0) piece = Buffer.allocUnsafe(CHUNK_BYTES);
        const copied = chunk.copy(piece, length, at);
        at += copied;
        length = (length + copied) % CHUNK_BYTES;
        if (length === 0) this.push(piece);
      }
      done();
    },
    flush: (done) => done(null, piece.subarray(0, length)),
  });
}

/**
 * Creates a Fastify app that rejects cross-site requests and bounds its clients' memory use.
 *
 * @param names allowed host names, in addition to IP addresses and `localhost`
 */
export function guardedApp(names: readonly string[] = []): FastifyInstance {
  const app = fastify({ serverFactory: limitedServer });
  app.addHook('onRequest', async ({ method, headers }, reply) => {
    const error = validateRequest(method, headers, names);
    return error === null ? undefined : reply.code(403).send(`${error}\n`);
  });
  // Errors propagate to Fastify through the returned stream.
  app.addHook('preParsing', async (_request, _reply, body) =>
    pipeline(body, coalesceChunks(), () => {}),
  );
  return app;
}
