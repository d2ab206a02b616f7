import { describe, expect, it, onTestFinished } from 'vitest';
import { transfer } from '../dev/fixtures/ownership.ts';
import { GENEROUS_MS } from '../dev/fixtures/real-world.ts';
import { silentLogger } from '../internal/log/logger.ts';
import { newLog } from '../raft/ports/log.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../raft/ports/messages.ts';
import { sharedConsumer } from '../raft/ports/transport.ts';
import { newInmemTransport } from './inmem-transport.ts';
import { newTCPTransportWithConfig } from './stream/tcp-stream-layer.ts';

async function tcp() {
  const config = { maxPool: 1, timeout: GENEROUS_MS, logger: silentLogger };
  const transport = await newTCPTransportWithConfig('127.0.0.1:0', null, config);
  onTestFinished(() => transport.close());
  return transport;
}

async function inmem() {
  const [address, transport] = newInmemTransport('a');
  transport.connect(address, transport);
  onTestFinished(() => transport.close());
  return transport;
}

const bytes = () => new Uint8Array(200).fill(7);
const rpcHeader = { protocolVersion: 3, id: bytes(), addr: bytes() } as const;
const entries = [1, 2].map((index) => newLog({ index, data: bytes(), extensions: bytes() }));
const request = new AppendEntriesRequest({ rpcHeader, term: 1, entries });
const response = new AppendEntriesResponse({ rpcHeader });

describe.each([
  ['TCP', tcp],
  ['in-memory', inmem],
])('the %s transport', (_name, open) => {
  it('returns an encoded address that the caller can transfer', async () => {
    const transport = await open();
    transfer(transport.encodePeer('a', 'host:1'));
    expect(transport.decodePeer(transport.encodePeer('a', 'host:1'))).toBe('host:1');
  });

  it('delivers requests and responses that the receiver can transfer', async () => {
    const transport = await open();
    const replied = transport.appendEntries('a', transport.localAddr(), request);
    const { value: rpc } = await transport.consumer().receive();
    if (rpc?.command.kind !== 'AppendEntriesRequest') expect.fail('expected entries');
    rpc.respond(response, null);
    transfer((await replied).rpcHeader.id);
    transfer(rpc.command.rpcHeader.addr);
    expect(rpc.command.entries).toHaveLength(2);
    for (const { data, extensions } of rpc.command.entries ?? []) {
      transfer(data);
      transfer(extensions);
    }
    expect(rpcHeader).toMatchObject({ id: bytes(), addr: bytes() });
  });
});

it('does not copy the entries that a node receives over TCP', async () => {
  const transport = await tcp();
  const replied = transport.appendEntries('a', transport.localAddr(), request);
  const { value: rpc } = await sharedConsumer(transport).receive();
  if (rpc?.command.kind !== 'AppendEntriesRequest') expect.fail('expected entries');
  rpc.respond(response, null);
  await replied;
  expect(rpc.command.entries?.[0]?.data?.buffer.byteLength).toBeGreaterThan(200);
});
