import { pipeline, Readable } from 'node:stream';
import { createGunzip, createGzip } from 'node:zlib';
import { afterEach, beforeAll, describe, expect, it } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { InstallSnapshotRequest, InstallSnapshotResponse } from '../../raft/ports/messages.ts';
import type { RPC } from '../../raft/ports/transport.ts';
import { newTCPTransport } from '../stream/tcp-stream-layer.ts';
import { newTLSTransport, type TLSCredentials } from '../stream/tls-stream-layer.ts';
import type { NetworkTransport } from './network-transport.ts';

const SIZE = 3_000_000;
const request = new InstallSnapshotRequest({ size: SIZE });
const done = new InstallSnapshotResponse({ success: true });

let member: TLSCredentials;
beforeAll(async () => {
  member = await (await TestCA.create('ours')).member();
});

const open: NetworkTransport[] = [];
afterEach(async () => {
  for (const transport of open.splice(0)) await transport.close();
});

async function pair(kind: string): Promise<[NetworkTransport, NetworkTransport]> {
  const config = { maxPool: 1, timeout: 60_000, logger: silentLogger };
  const make = () =>
    kind === 'TLS'
      ? newTLSTransport('127.0.0.1:0', null, member, config)
      : newTCPTransport('127.0.0.1:0', null, 1, 60_000, silentLogger);
  const caller = await make();
  const server = await make();
  open.push(caller, server);
  return [caller, server];
}

async function* state(): AsyncGenerator<Uint8Array> {
  for (let sent = 0; sent < SIZE; sent += 1000) yield new Uint8Array(1000).fill(sent % 251);
}

async function nextRPC(server: NetworkTransport): Promise<RPC> {
  return (await server.consumer().receive()).value ?? expect.fail('closed');
}

async function lengthOf(bytes: AsyncIterable<Uint8Array>): Promise<number> {
  let count = 0;
  for await (const chunk of bytes) count += chunk.length;
  return count;
}

// Some applications compress snapshots in transit, while `size` remains the uncompressed size.
describe.each(['TCP', 'TLS'])('a snapshot compressed in transit over %s', (kind) => {
  it('is delivered and acknowledged', async () => {
    const [caller, server] = await pair(kind);
    const gzip = Readable.from(state()).pipe(createGzip());
    const calling = caller.installSnapshot('id', server.localAddr(), request, gzip);
    const rpc = await nextRPC(server);
    const gunzip = Readable.from(rpc.reader ?? expect.fail()).pipe(createGunzip());
    expect(await lengthOf(gunzip)).toBe(SIZE);
    rpc.respond(done, null);
    expect(await calling).toEqual(done);
  });

  it('finishes immediately on both sides when truncated', async () => {
    const [caller, server] = await pair(kind);
    async function* truncated(): AsyncGenerator<Uint8Array> {
      yield new Uint8Array(1000);
    }
    const calling = caller.installSnapshot('id', server.localAddr(), request, truncated());
    const rpc = await nextRPC(server);
    expect(await lengthOf(rpc.reader ?? expect.fail())).toBe(1000);
    rpc.respond(null, new Error('short read'));
    await expect(calling).rejects.toThrow('short read');
  });
});

it('responds to a snapshot sender that does not half-close, as Go senders do not', async () => {
  const [caller, server] = await pair('TCP');
  const responded = Promise.withResolvers<void>();
  async function* heldOpen(): AsyncGenerator<Uint8Array> {
    yield* Readable.from(state()).pipe(createGzip());
    await responded.promise;
  }
  const calling = caller.installSnapshot('id', server.localAddr(), request, heldOpen());
  const rpc = await nextRPC(server);
  const gunzip = createGunzip();
  pipeline(Readable.from(rpc.reader ?? expect.fail()), gunzip, () => {});
  let left = SIZE;
  for await (const chunk of gunzip) {
    left -= chunk.length;
    if (left === 0) break;
  }
  rpc.respond(done, null);
  expect(await calling).toEqual(done);
  responded.resolve();
});
