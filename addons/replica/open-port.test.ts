import dns from 'node:dns';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { needs } from '../../dev/fixtures/needs.ts';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { newMessageStreamLayer } from '../../transport/message/index.ts';
import { newMux } from '../../transport/stream/mux.ts';
import { newTCPStreamLayer } from '../../transport/stream/tcp-stream-layer.ts';
import { newTLSStreamLayer } from '../../transport/stream/tls-stream-layer.ts';
import { replicatedMap, startReplica } from './index.ts';

type Options = Record<string, unknown>;
type Row = [string, () => Options | Promise<Options>];

const ADDRESS = '127.0.0.1:1';
const WILDCARD = '0.0.0.0:0';
const LOOPBACK = '127.0.0.1:0';
const peers = { a: ADDRESS };
const worker = { id: undefined, data: undefined, voter: false, join: [ADDRESS] };
const discover = { bind: LOOPBACK, secretKeys: [Buffer.alloc(32, 1)] };

const credentials = async () => (await TestCA.create('replicas')).member();
const tcp = (listen: string) => newTCPStreamLayer(listen, ADDRESS);

/** Starts and closes a replica, and returns what it logged. */
async function run(options: Options): Promise<string> {
  const logger = new CapturingLogger();
  const data = await temporaryDirectory(onTestFinished);
  const all = { cluster: 'c', id: 'a', data, machine: replicatedMap(), logger, ...options };
  await (await startReplica(all as never)).close();
  return logger.lines.map(({ message }) => message).join('\n');
}

/** Returns an address whose hostname `listen` resolves to `address`. */
function nameFor(address: string): string {
  const { lookup } = dns;
  const spy = vi.spyOn(dns, 'lookup');
  spy.mockImplementation((_name, ...rest) => lookup(address, ...rest));
  onTestFinished(() => spy.mockRestore());
  return '127.example.test:0';
}

describe.each<Row>([
  ['the IPv4 wildcard', () => ({ peers, listen: WILDCARD })],
  ['an empty host', () => ({ peers, listen: ':0' })],
  ['a hostname', () => ({ peers: { a: nameFor('0.0.0.0') } })],
  ['join', () => ({ join: [], address: ADDRESS, listen: WILDCARD })],
  ['a non-voter', () => ({ join: [], address: ADDRESS, listen: WILDCARD, voter: false })],
  ['a diskless worker', () => ({ ...worker, address: '127.0.0.1:2', listen: WILDCARD })],
  ['gossip keys', () => ({ discover, address: ADDRESS, listen: WILDCARD })],
  ['no admin API', () => ({ peers, listen: WILDCARD, admin: false })],
  ['a TCP stream', async () => ({ peers, stream: await tcp(WILDCARD) })],
  ['a shared port', async () => ({ peers, stream: newMux(await tcp(WILDCARD)).layer(9) })],
  [
    'a TCP fallback',
    async () => ({ peers, stream: newMessageStreamLayer({ fallback: await tcp(WILDCARD) }) }),
  ],
])('a replica beyond loopback, with %s', (_, optionsOf) => {
  it('refuses to start without TLS', async () => {
    await expect(run(await optionsOf())).rejects.toMatchObject({
      code: 'ERR_INVALID_CONFIG',
      message: expect.stringMatching(/non-loopback address.* requires .*"insecure: true"/),
    });
  });

  it('starts with insecure, and does not warn', async () => {
    expect(await run({ ...(await optionsOf()), insecure: true })).not.toContain('TLS');
  });
});

it.each<Row>([
  ['a loopback address', () => ({ peers: { a: LOOPBACK } })],
  ['localhost', () => ({ peers: { a: 'localhost:0' } })],
  ['a hostname that resolves to loopback', () => ({ peers: { a: nameFor('127.0.0.1') } })],
  ['a proxy in front of loopback', () => ({ peers: { a: '192.0.2.1:7400' }, listen: LOOPBACK })],
  ['a diskless worker that joins over loopback', () => worker],
  ['gossip on loopback', () => ({ discover: { bind: LOOPBACK }, address: LOOPBACK })],
  ['tls', async () => ({ peers, listen: WILDCARD, tls: await credentials() })],
  [
    'a TLS stream',
    async () => ({
      peers,
      stream: await newTLSStreamLayer(WILDCARD, ADDRESS, await credentials()),
    }),
  ],
  ['a TCP stream on loopback', async () => ({ peers, stream: await tcp(LOOPBACK) })],
  ['message channels', () => ({ peers, stream: newMessageStreamLayer({ address: ADDRESS }) })],
])('starts without insecure, given %s', async (_, optionsOf) => {
  expect(await run(await optionsOf())).not.toContain('TLS');
});

it('tells the IPv6 wildcard from IPv6 loopback', async (context) => {
  needs(context, 'IPv6');
  await expect(run({ peers, listen: '[::]:0' })).rejects.toThrow('address [::]:0 requires tls');
  await run({ peers, listen: '[::1]:0' });
});

it('releases the port and the directory when it refuses', async () => {
  const address = await freeAddress();
  const data = await temporaryDirectory(onTestFinished);
  const options = { data, peers: { a: address }, listen: address.replace(/.*:/, '0.0.0.0:') };
  await expect(run({ ...options, insecure: false })).rejects.toThrow('requires tls');
  await run({ ...options, insecure: true });
});

it('does not take the text "false" as consent', async () => {
  const starting = run({ peers, listen: WILDCARD, insecure: 'false' });
  await expect(starting).rejects.toMatchObject({ code: 'ERR_INVALID_ARGUMENT' });
});

it('still requires gossip keys with insecure', async () => {
  const starting = run({ discover: {}, address: LOOPBACK, insecure: true });
  await expect(starting).rejects.toThrow('requires discover.secretKeys or tls');
});
