import { pipeline, Transform } from 'node:stream';
import fastify, { type FastifyInstance } from 'fastify';
import { limitedServer, validateRequest } from './http-guard.ts';

const PIECE_BYTES = 16_384;

/**
 * Passes bytes on in large pieces. Fastify keeps each piece of a body until the body is complete,
 * and a piece of one byte takes 300 bytes of memory.
 */
function inLargePieces(): Transform {
  let piece = Buffer.alloc(0);
  let length = 0;
  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      for (let at = 0; at < chunk.length; ) {
        if (length === 0) piece = Buffer.allocUnsafe(PIECE_BYTES);
        const copied = chunk.copy(piece, length, at);
        at += copied;
        length = (length + copied) % PIECE_BYTES;
        if (length === 0) this.push(piece);
      }
      done();
    },
    flush: (done) => done(null, piece.subarray(0, length)),
  });
}

/**
 * A Fastify server that refuses what web pages of other sites ask for, and whose memory clients
 * cannot fill.
 */
export function guardedApp(): FastifyInstance {
  const app = fastify({ serverFactory: limitedServer });
  app.addHook('onRequest', async ({ method, headers }, reply) => {
    const error = validateRequest(method, headers, []);
    return error === null ? undefined : reply.code(403).send(`${error}\n`);
  });
  // An error reaches Fastify through the stream that is returned.
  app.addHook('preParsing', async (_request, _reply, body) =>
    pipeline(body, inLargePieces(), () => {}),
  );
  return app;
}
