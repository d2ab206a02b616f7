import { Writable } from 'node:stream';
import { checkMethods } from '../internal/checks.ts';
import { isBytes } from '../internal/type-guards.ts';
import { asError } from '../raft/errors.ts';
import { type SnapshotSink, sinkStreams } from '../raft/ports/snapshot.ts';
import { MAX_COPIED_BYTES } from './chunk-buffer.ts';

/**
 * Returns a Node.js `Writable` that writes to `sink`, for use with `pipeline()`. This is the
 * counterpart of Go's `io.Copy(sink, reader)`.
 *
 * The stream accepts bytes and strings, applies the sink's backpressure, and fails with the error
 * of a failed `sink.write()`. It never closes or cancels the sink: Raft does that when `persist`
 * settles, so `persist` must return or await the pipeline. Otherwise the snapshot fails.
 *
 * With a built-in sink, you may reuse a chunk of up to 4 MiB as soon as the stream's `write()`
 * returns. As with any `Writable`, leave a larger chunk unchanged until its callback is called.
 *
 * @param sink any snapshot sink; throws `ERR_INVALID_ARGUMENT` if it has no `write` method
 *
 * @example
 * ```ts
 * import { pipeline } from 'node:stream/promises';
 * import { createGzip } from 'node:zlib';
 * import type { FSMSnapshot } from 'quorate';
 * import { createSinkStream } from 'quorate/snapshot';
 *
 * const lines = ['first\n', 'second\n'];
 * const snapshot: FSMSnapshot = {
 *   persist: (sink) => pipeline(lines, createGzip(), createSinkStream(sink)),
 *   release: () => {},
 * };
 * ```
 */
export function createSinkStream(sink: SnapshotSink): Writable {
  checkMethods('sink', sink, ['write']);
  async function write(chunk: Buffer, _encoding: string, done: (error?: Error) => void) {
    try {
      // Pass a plain view: a sink may copy with slice(), which does not copy a Buffer.
      await sink.write(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length));
    } catch (thrown) {
      // A stream would mistake a falsy rejection reason for success.
      return done(asError(thrown));
    }
    done();
  }
  const stream = new Writable({ write });
  // A busy or corked Writable queues the caller's chunk itself, so the sink would copy it too late.
  stream.write = (chunk: unknown, ...rest: unknown[]): boolean => {
    const isQueued = stream.writableLength > 0 || stream.writableCorked > 0;
    const mustCopy = isQueued && isBytes(chunk) && chunk.length <= MAX_COPIED_BYTES;
    const args = [mustCopy ? Buffer.from(chunk) : chunk, ...rest];
    return Reflect.apply(Writable.prototype.write, stream, args);
  };
  const streams = sinkStreams.get(sink);
  if (streams !== undefined) {
    streams.push(stream);
    // The node reports the failed snapshot, so an unhandled stream error need not crash the
    // process.
    stream.on('error', () => {});
  }
  return stream;
}
