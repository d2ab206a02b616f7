// One of three processes that do only what no replicated log can leave out: the leader sends the
// bytes of its clients, each process writes them to disk, and two of three are enough for an answer.
import { once } from 'node:events';
import fs from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { measureLoad } from '../../processes/peer/bench.ts';
import { answerLines, print } from '../../processes/peer/lines.ts';
import type { Clients } from '../plan/rows.ts';

// As in store/wal/segment.ts.
const ZEROS_AHEAD_BYTES = 256 << 10;
const PAGE_BYTES = 4096;
const ZEROS = Buffer.alloc(ZEROS_AHEAD_BYTES + PAGE_BYTES);
const READ_BYTES = 4 << 20;
/** An acknowledgement is a double: how many bytes the follower has on disk. */
const ACK_BYTES = 8;
const FOLLOWERS = 2;

const writev = promisify(fs.writev);
const [directory = '', leaderAddress = '', role] = process.argv.slice(2);
const { hostname: host, port } = new URL(`tcp://${leaderAddress}`);

/** Appends as store/wal does: through to the disk, in whole pages, one write for all that waits. */
function openLog(onDurable: (bytes: number) => void): (bytes: Uint8Array) => void {
  const { O_RDWR, O_CREAT, O_DSYNC } = fs.constants;
  fs.mkdirSync(directory, { recursive: true });
  const fd = fs.openSync(join(directory, 'log'), O_RDWR | O_CREAT | O_DSYNC);
  const waiting: Uint8Array[] = [];
  let [end, fileBytes, isWriting] = [0, 0, false];
  const writeWaiting = async (): Promise<void> => {
    while (waiting.length > 0) {
      const [start, parts] = [end, waiting.splice(0)];
      for (const { length } of parts) end += length;
      let to = Math.ceil(end / PAGE_BYTES) * PAGE_BYTES;
      if (to > fileBytes && end - start < ZEROS_AHEAD_BYTES) to += ZEROS_AHEAD_BYTES;
      const { bytesWritten } = await writev(fd, [...parts, ZEROS.subarray(0, to - end)], start);
      if (bytesWritten !== to - start) throw new Error('the disk took only a part of a write');
      fileBytes = Math.max(fileBytes, to);
      onDurable(end);
    }
    isWriting = false;
  };
  return (bytes) => {
    waiting.push(bytes);
    // A large batch arrives in several reads of one turn of the event loop.
    if (!isWriting) setImmediate(writeWaiting);
    isWriting = true;
  };
}

function follow(): void {
  const append = openLog((bytes) => socket.write(new Uint8Array(Float64Array.of(bytes).buffer)));
  // Each read fills the next part of a large buffer, so no byte is copied.
  let free = Buffer.alloc(0);
  const buffer = (): Buffer => {
    if (free.length < READ_BYTES / 4) free = Buffer.allocUnsafeSlow(READ_BYTES);
    return free;
  };
  const callback = (length: number): boolean => {
    append(free.subarray(0, length));
    free = free.subarray(length);
    return true;
  };
  const socket = connect({ host, port: Number(port), noDelay: true, onread: { buffer, callback } });
}

/** @returns a write, which resolves when two processes have its bytes on disk */
function lead(followers: readonly Socket[]): (command: Uint8Array) => Promise<void> {
  const durable = [0, 0, 0];
  const sent: { end: number; resolve(): void }[] = [];
  const acknowledge = (who: number, bytes: number): void => {
    durable[who] = bytes;
    const [, ofMajority = 0] = durable.toSorted((a, b) => a - b);
    while (sent[0] !== undefined && sent[0].end <= ofMajority) sent.shift()?.resolve();
  };
  const append = openLog((bytes) => acknowledge(FOLLOWERS, bytes));
  for (const [who, socket] of followers.entries()) {
    socket.on('readable', () => {
      for (let ack = socket.read(ACK_BYTES); ack !== null; ack = socket.read(ACK_BYTES)) {
        acknowledge(who, ack.readDoubleLE());
      }
    });
  }
  const commands: Uint8Array[] = [];
  let [end, batch] = [0, Promise.resolve()];
  const send = (resolve: () => void): void => {
    const bytes = Buffer.concat(commands.splice(0));
    end += bytes.length;
    sent.push({ end, resolve });
    append(bytes);
    for (const socket of followers) socket.write(bytes);
  };
  return (command) => {
    if (commands.push(command) === 1) {
      batch = new Promise((resolve) => queueMicrotask(() => send(resolve)));
    }
    return batch;
  };
}

if (role === 'follower') {
  follow();
} else {
  const followers: Socket[] = [];
  const server = createServer({ noDelay: true }, (socket) => followers.push(socket));
  await once(server.listen(Number(port), host), 'listening');
  print({ event: 'ready' });
  while (followers.length < FOLLOWERS) await once(server, 'connection');
  const write = lead(followers);
  await answerLines((load: Clients & { seconds: number }) => {
    const command = new Uint8Array(load.bytes);
    return measureLoad({ ...load, warmUpSeconds: 0 }, () => write(command));
  });
  process.exit();
}
