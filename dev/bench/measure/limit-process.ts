/**
 * One of three processes that do only what quorate's contract forces on any implementation: a future
 * and a copy for each command, Go's wire format, a checksum, a sync, and an entry for each state
 * machine. Arguments: a file, the size of a command, and for a follower, the leader's port.
 */
import { once } from 'node:events';
import fs from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import { tuneGC } from '../../../internal/memory/gc.ts';
import { measureLoad } from '../../processes/peer/bench.ts';
import { print, serveLines } from '../../processes/peer/lines.ts';
import { State } from '../../processes/peer/state.ts';
import { type Clients, COMPACTED_BYTES } from '../plan/rows.ts';
import { Batch, HEADER_BYTES, Layout } from './limit-batch.ts';

const [path = '', commandBytes, leaderPort] = process.argv.slice(2);
const layout = new Layout(Number(commandBytes));
const ZEROS = Buffer.alloc(4 << 20);
const ACK_BYTES = 4;
const PAGE_BYTES = 4096;
/** The slowest process must keep up too. */
const MAX_LAG_ENTRIES = (64 << 20) / layout.commandBytes;

tuneGC();
const writev = promisify(fs.writev);
const fd = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_DSYNC);
for (let at = 0; at < COMPACTED_BYTES; at += ZEROS.length) await writev(fd, [ZEROS], at);

const fsm = new State();
const unsynced: Batch[] = [];
const unapplied: Batch[] = [];
let syncedIndex = 0;
let commitIndex = 0;
let position = 0;

/** Overwrites the file in a circle, in whole pages. Batches that arrive meanwhile share a sync. */
async function append(batch: Batch, onSynced: () => void): Promise<void> {
  unapplied.push(batch);
  if (unsynced.push(batch) > 1) return;
  while (unsynced.length > 0) {
    const parts = unsynced.map(({ bytes, sizeBytes }) => bytes.subarray(0, sizeBytes));
    const checksum = parts.reduce((sum, part) => crc32(part, sum), 0);
    const trailer = new Uint8Array(Uint32Array.of(checksum).buffer);
    const length = parts.reduce((sum, part) => sum + part.length, trailer.length);
    const padded = Math.ceil(length / PAGE_BYTES) * PAGE_BYTES;
    if (position + padded > COMPACTED_BYTES) position = 0;
    await writev(fd, [...parts, trailer, ZEROS.subarray(0, padded - length)], position);
    position += padded;
    for (const synced of unsynced.splice(0, parts.length)) {
      syncedIndex = synced.last;
      synced.release();
    }
    onSynced();
  }
}

function applyCommitted(): void {
  for (let batch = unapplied[0]; batch && batch.last <= commitIndex; batch = unapplied[0]) {
    unapplied.shift();
    batch.applyTo(fsm);
    batch.release();
  }
}

function follow(port: number): void {
  const buffer = Buffer.alloc(ZEROS.length);
  let batch = Batch.take(layout);
  let filled = 0;
  const acknowledge = (): void => {
    socket.write(new Uint8Array(Uint32Array.of(syncedIndex).buffer));
    applyCommitted();
  };
  const callback = (end: number): boolean => {
    for (let at = 0; at < end;) {
      // Until its header is decoded, a batch is only as long as that.
      const copied = buffer.copy(
        batch.bytes,
        filled,
        at,
        Math.min(end, at + batch.sizeBytes - filled),
      );
      at += copied;
      filled += copied;
      if (filled === HEADER_BYTES) batch.decodeHeader();
      if (filled < batch.sizeBytes) continue;
      batch.check();
      commitIndex = batch.commitIndex;
      // The file and the state machine.
      batch.users = 2;
      void append(batch, acknowledge);
      batch = Batch.take(layout);
      filled = 0;
    }
    return true;
  };
  const onread = { buffer, callback };
  const socket: Socket = connect({ host: '127.0.0.1', port, noDelay: true, onread });
}

/** The last index that each follower has synced. */
const followers = new Map<Socket, number>();
const unsent: Batch[] = [];
let lastIndex = 0;

function commit(): void {
  const [slowest = 0, middle = 0] = [syncedIndex, ...followers.values()].sort((a, b) => a - b);
  commitIndex = Math.min(middle, slowest + MAX_LAG_ENTRIES);
  applyCommitted();
}

function accept(socket: Socket): void {
  followers.set(socket, 0);
  socket.on('readable', () => {
    for (let ack = socket.read(ACK_BYTES); ack !== null; ack = socket.read(ACK_BYTES)) {
      followers.set(socket, new Uint32Array(new Uint8Array(ack).buffer)[0] ?? 0);
    }
    commit();
  });
}

function send(): void {
  for (const batch of unsent.splice(0)) {
    batch.encode(lastIndex + 1, commitIndex);
    lastIndex = batch.last;
    batch.users = 2 + followers.size;
    const request = batch.bytes.subarray(0, batch.sizeBytes);
    for (const socket of followers.keys()) socket.write(request, () => batch.release());
    void append(batch, commit);
  }
}

/** The commands of one turn are sent together. */
function apply(command: Uint8Array): Promise<unknown> {
  let batch = unsent.at(-1);
  if (batch === undefined) setImmediate(send);
  if (batch === undefined || batch.count === layout.maxEntries) {
    batch = Batch.take(layout);
    unsent.push(batch);
  }
  return batch.add(command);
}

if (leaderPort === undefined) {
  const server = createServer({ noDelay: true }, accept).listen(0, '127.0.0.1');
  await once(server, 'listening');
  print({ event: 'ready', port: Object(server.address()).port });
} else {
  follow(Number(leaderPort));
  print({ event: 'ready' });
}
await serveLines(async (load: Pick<Clients, 'clients'> & { readonly seconds: number }) => {
  while (followers.size < 2) await sleep(1);
  const command = new Uint8Array(layout.commandBytes);
  return measureLoad({ ...load, warmUpSeconds: 0 }, () => apply(command));
});
process.exit();
