import { RaftError } from '../../internal/raft-error.ts';
import { wrapError } from '../errors.ts';

/** The first byte of a gzip stream. No version of the typed format starts with it. */
const GZIP_ID1 = 0x1f;

/** Decompresses a snapshot that 1.0.0-rc.1 wrote with `compress: 'gzip'`; passes others through. */
export async function* gunzipIfCompressed(
  reader: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  const source = reader[Symbol.asyncIterator]();
  try {
    let first = await source.next();
    while (first.done !== true && first.value.length === 0) first = await source.next();
    if (first.done === true) return;
    const chunks = prepend(first.value, source);
    yield* first.value[0] === GZIP_ID1 ? gunzip(chunks) : chunks;
  } finally {
    await source.return?.();
  }
}

async function* prepend(
  first: Uint8Array,
  rest: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  yield first;
  for (let next = await rest.next(); next.done !== true; next = await rest.next()) yield next.value;
}

/** These snapshots consist of many gzip members, which the standard `DecompressionStream` rejects. */
async function* gunzip(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  // An import would break browser bundles.
  const zlib = globalThis.process?.getBuiltinModule?.('node:zlib');
  const stream = globalThis.process?.getBuiltinModule?.('node:stream');
  if (zlib === undefined || stream === undefined) {
    throw new RaftError('ERR_UNSUPPORTED_SNAPSHOT', 'reading a gzipped snapshot requires Node.js');
  }
  try {
    // The callback can ignore errors, because iterating over the output throws them.
    yield* stream.pipeline(chunks, zlib.createGunzip(), () => {});
  } catch (error) {
    const isZlibError = String(Object(error).code).startsWith('Z_');
    if (!isZlibError) throw error;
    throw wrapError('ERR_MALFORMED_SNAPSHOT', 'malformed snapshot: invalid gzip data', error);
  }
}
