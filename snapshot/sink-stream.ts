import { Writable } from 'node:stream';
import { callbackify } from 'node:util';
import { checkMethods } from '../internal/checks.ts';
import { type SnapshotSink, sinkStreams } from '../raft/ports/snapshot.ts';

/**
 * Returns a Node.js `Writable` that writes to `sink`, for use with `pipeline()`. This is the
 * counterpart of Go's `io.Copy(sink, reader)`.
 *
 * The stream accepts bytes and strings, applies the sink's backpressure, and fails with the error
 * of a failed `sink.write()`. It never closes or cancels the sink: Raft does that when `persist`
 * settles, so `persist` must return or await the pipeline. Otherwise the snapshot fails.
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
  // callbackify wraps a falsy rejection reason, which a stream would mistake for success.
  const write = callbackify(async (chunk: Buffer) => {
    // Pass a plain view: a sink may copy with slice(), which does not copy a Buffer.
    await sink.write(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length));
  });
  const stream = new Writable({ write: (chunk, _encoding, callback) => write(chunk, callback) });
  const streams = sinkStreams.get(sink);
  if (streams !== undefined) {
    streams.push(stream);
    // The node reports the failed snapshot, so an unhandled stream error need not crash the
    // process.
    stream.on('error', () => {});
  }
  return stream;
}
