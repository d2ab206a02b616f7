// An FSM for withSnapshotWorker. It writes and reads its snapshot as JSON lines, which keeps pauses
// short and memory use low.
import { pipeline } from 'node:stream/promises';
import { createGunzip, createGzip } from 'node:zlib';
import { createSinkStream } from 'quorate/snapshot';

class Inventory {
  stock = new Map();

  constructor({ gzipLevel }) {
    this.gzipLevel = gzipLevel;
  }

  apply(log) {
    const { sku, quantity } = JSON.parse(new TextDecoder().decode(log.data));
    this.stock.set(sku, (this.stock.get(sku) ?? 0) + quantity);
  }

  snapshot() {
    const stock = new Map(this.stock); // keeps the FSM correct without a worker thread, too
    const level = this.gzipLevel;
    return {
      persist: (sink) => pipeline(toLines(stock), createGzip({ level }), createSinkStream(sink)),
      release() {},
    };
  }

  async restore(reader) {
    this.stock = new Map();
    await pipeline(reader, createGunzip(), async (input) => {
      // Do not use node:readline, which also splits at U+2028 and U+2029 inside JSON strings.
      let partialLine = '';
      for await (const text of input.setEncoding('utf8')) {
        const lines = (partialLine + text).split('\n');
        partialLine = lines.pop();
        for (const line of lines) this.stock.set(...JSON.parse(line));
      }
      if (partialLine !== '') throw new Error('the snapshot ends in the middle of a line');
    });
  }
}

/** Yields one line of JSON per entry, in chunks of about 64 KiB. */
function* toLines(entries) {
  let chunk = '';
  for (const entry of entries) {
    chunk += `${JSON.stringify(entry)}\n`;
    if (chunk.length < 65_536) continue;
    yield chunk;
    chunk = '';
  }
  yield chunk;
}

export default (options) => new Inventory(options);
