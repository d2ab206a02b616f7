/**
 * One of three processes that only send bytes and sync them, which no Raft library on Node.js can
 * beat. Arguments: a file, and for a follower, the leader's port.
 */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeFileSystem } from '../../../internal/files/node-file-system.ts';
import { measureLoad } from '../../processes/peer/bench.ts';
import { print, serveLines } from '../../processes/peer/lines.ts';
import { type Clients, COMPACTED_BYTES } from '../plan/rows.ts';

const [path = '', leaderPort] = process.argv.slice(2);
/** The source of all bytes, so that nothing is encoded or copied. */
const BYTES = Buffer.alloc(4 << 20, 'x');
const ACK_BYTES = 8;
const PAGE_BYTES = 4096;
/** The slowest process must keep up too. */
const MAX_LAG_BYTES = 64 << 20;

const file = await nodeFileSystem.edit(path);
for (let at = 0; at < COMPACTED_BYTES; at += BYTES.length) await file.write(BYTES, at);

let total = 0;
let synced = 0;
let position = 0;

/** Overwrites the file in a circle, in whole pages. Bytes that arrive meanwhile share a sync. */
async function append(bytes: number, onSynced: () => void): Promise<void> {
  const isWriting = synced < total;
  total += bytes;
  while (!isWriting && synced < total) {
    const length = Math.min(total - synced, BYTES.length);
    const padded = Math.ceil(length / PAGE_BYTES) * PAGE_BYTES;
    if (position + padded > COMPACTED_BYTES) position = 0;
    await file.write(BYTES.subarray(0, padded), position);
    position += padded;
    synced += length;
    onSynced();
  }
}

function follow(port: number): void {
  const acknowledge = () => socket.write(new Uint8Array(Float64Array.of(synced).buffer));
  const callback = (bytes: number): boolean => {
    void append(bytes, acknowledge);
    return true;
  };
  const onread = { buffer: Buffer.alloc(BYTES.length), callback };
  const socket: Socket = connect({ host: '127.0.0.1', port, noDelay: true, onread });
}

const followers = new Map<Socket, number>();
const waiting: { readonly end: number; readonly resolve: () => void }[] = [];

function commit(): void {
  const [slowest = 0, middle = 0] = [synced, ...followers.values()].sort((a, b) => a - b);
  const committed = Math.min(middle, slowest + MAX_LAG_BYTES);
  while (waiting[0] !== undefined && waiting[0].end <= committed) waiting.shift()?.resolve();
}

function accept(socket: Socket): void {
  followers.set(socket, 0);
  socket.on('readable', () => {
    for (let ack = socket.read(ACK_BYTES); ack !== null; ack = socket.read(ACK_BYTES)) {
      followers.set(socket, new Float64Array(new Uint8Array(ack).buffer)[0] ?? 0);
    }
    commit();
  });
}

/** Returns a write that is sent with the others of its turn. */
function newWrite(bytes: number): () => Promise<void> {
  let batch = Promise.withResolvers<void>();
  let batchBytes = 0;
  const send = (): void => {
    for (const socket of followers.keys()) socket.write(BYTES.subarray(0, batchBytes));
    waiting.push({ end: total + batchBytes, resolve: batch.resolve });
    void append(batchBytes, commit);
    batch = Promise.withResolvers();
    batchBytes = 0;
  };
  return () => {
    if (batchBytes === 0) setImmediate(send);
    batchBytes += bytes;
    return batch.promise;
  };
}

if (leaderPort === undefined) {
  const server = createServer({ noDelay: true }, accept).listen(0, '127.0.0.1');
  await once(server, 'listening');
  print({ event: 'ready', port: Object(server.address()).port });
} else {
  follow(Number(leaderPort));
  print({ event: 'ready' });
}
await serveLines(async ({ clients, bytes, seconds }: Clients & { readonly seconds: number }) => {
  while (followers.size < 2) await sleep(1);
  return measureLoad({ clients, warmUpSeconds: 0, seconds }, newWrite(bytes));
});
process.exit();
