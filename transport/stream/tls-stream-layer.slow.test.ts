import net from 'node:net';
import process from 'node:process';
import tls from 'node:tls';
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { type LogFields, silentLogger } from '../../internal/log/logger.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../../raft/ports/messages.ts';
import type { NetworkTransport } from '../network/network-transport.ts';
import { newNetworkTransportWithConfig } from '../network/new-network-transport.ts';
import type { TLSRole } from './tls-options.ts';
import {
  MAX_HANDSHAKES,
  newTLSStreamLayer,
  newTLSTransport,
  type TLSCredentials,
  type TLSOptions,
  type TLSStreamLayer,
} from './tls-stream-layer.ts';

const request = new AppendEntriesRequest({ term: 10, prevLogEntry: 100 });
const response = new AppendEntriesResponse({ term: 4, lastLog: 90, success: true });

/** The socket option setters on Node's internal TCP handle. */
interface TCPHandle {
  setNoDelay(on: boolean): void;
  setKeepAlive(on: boolean, seconds: number): void;
}

let trustedCA: TestCA;
let untrustedCA: TestCA;
let member: TLSCredentials;

beforeAll(async () => {
  trustedCA = await TestCA.create('ours');
  untrustedCA = await TestCA.create('theirs');
  member = await trustedCA.member();
});

const open: { close(): Promise<void> }[] = [];
afterEach(async () => {
  for (const end of open.splice(0)) await end.close();
});

/** Creates a TLS transport and captures its warnings and errors. */
async function newNode(
  credentials: TLSCredentials,
  options: Partial<TLSOptions> = {},
): Promise<{ transport: NetworkTransport; lines: [string, LogFields][] }> {
  const lines: [string, LogFields][] = [];
  const write = (fields: LogFields, text: string): void => void lines.push([text, fields]);
  const logger = { ...silentLogger, warn: write, error: write };
  const transport = await newTLSTransport(
    '127.0.0.1:0',
    null,
    { ...credentials, ...options },
    { maxPool: 3, timeout: GENEROUS_MS, logger },
  );
  open.push(transport);
  return { transport, lines };
}

async function newLayer(
  options: Partial<TLSOptions> = {},
  role: TLSRole = 'member',
): Promise<TLSStreamLayer> {
  const settings = { ...member, logger: silentLogger, ...options };
  const layer = await newTLSStreamLayer('127.0.0.1:0', null, settings, role);
  open.push(layer);
  return layer;
}

async function call(caller: NetworkTransport, server: NetworkTransport): Promise<void> {
  const responding = server
    .consumer()
    .receive()
    .then(({ value }) => value?.respond(response, null));
  expect(await caller.appendEntries('id', server.localAddr(), request)).toEqual(response);
  await responding;
}

function portOf(end: { localAddr(): string } | { addr(): string }): number {
  return Number(('addr' in end ? end.addr() : end.localAddr()).split(':').at(-1));
}

/** Counts the bytes that `socket` receives until it closes. */
function countReceivedBytes(socket: net.Socket): Promise<number> {
  return new Promise((resolve) => {
    let count = 0;
    socket.on('data', (chunk: Uint8Array) => {
      count += chunk.length;
    });
    socket.on('error', () => {});
    socket.on('close', () => resolve(count));
  });
}

/** Waits for the log line about a rejected peer and returns its error. */
async function loggedRejection(lines: readonly [string, LogFields][]): Promise<string> {
  await waitFor('a log line', () => lines.length > 0);
  const [text, fields] = lines[0] ?? expect.fail('no line');
  expect(text).toBe('refused connection');
  expect(fields['remote-address']).toMatch(/^127\.0\.0\.1:\d+$/);
  return String(fields['error']);
}

describe('TLS transport with a shared CA', () => {
  it('exchanges RPCs in both directions and pools connections', async () => {
    const a = await newNode(member);
    const b = await newNode(await trustedCA.member());
    await call(a.transport, b.transport);
    await call(b.transport, a.transport);
    await call(a.transport, b.transport);
    expect(a.transport.pooledConnections(b.transport.localAddr())).toBe(1);
    expect([a.lines, b.lines]).toEqual([[], []]);
  });

  it('requires TLS 1.3 unless minVersion is lowered', async () => {
    const strict = await newNode(member);
    const { ca, cert, key } = member;
    const connectOptions = { host: '127.0.0.1', port: portOf(strict.transport), ca, cert, key };
    const socket = tls.connect(connectOptions);
    await new Promise((resolve) => socket.once('secureConnect', resolve));
    expect(socket.getProtocol()).toBe('TLSv1.3');
    await countReceivedBytes(socket.end());
    expect(
      await countReceivedBytes(tls.connect({ ...connectOptions, maxVersion: 'TLSv1.2' })),
    ).toBe(0);
    expect(await loggedRejection(strict.lines)).toBe('tls: unsupported protocol');

    const lenient = await newNode(member, { minVersion: 'TLSv1.2' });
    const old = tls.connect({
      ...connectOptions,
      port: portOf(lenient.transport),
      maxVersion: 'TLSv1.2',
    });
    await new Promise((resolve) => old.once('secureConnect', resolve));
    expect(old.getProtocol()).toBe('TLSv1.2');
    old.destroy();
  });

  it('enables no-delay and keep-alive on both ends', async () => {
    const probe = net.connect({ port: 1, lookup: () => {} });
    const prototype: TCPHandle = Object.getPrototypeOf(Reflect.get(probe, '_handle'));
    probe.destroy();
    const noDelay = vi.spyOn(prototype, 'setNoDelay');
    const keepAlive = vi.spyOn(prototype, 'setKeepAlive');
    const a = await newNode(member);
    const b = await newNode(member);
    await call(a.transport, b.transport);
    expect(new Set(noDelay.mock.contexts).size).toBe(2);
    expect(new Set(noDelay.mock.calls.flat())).toEqual(new Set([true]));
    expect(new Set(keepAlive.mock.contexts).size).toBe(2);
    const settings = keepAlive.mock.calls.flatMap((call) => call.slice(0, 2));
    expect(new Set(settings)).toEqual(new Set([true, 15]));
    vi.restoreAllMocks();
  });

  it('interoperates with peers that offer ALPN protocols, as Go servers do', async () => {
    const { ca, cert, key } = member;
    const ALPNProtocols = ['h2', 'http/1.1'];
    const theirServer = tls.createServer({ ca, cert, key, ALPNProtocols, requestCert: true });
    await new Promise<void>((resolve) => theirServer.listen(0, '127.0.0.1', resolve));
    open.push({ close: async () => void theirServer.close() });
    const layer = await newLayer();
    const address = theirServer.address();
    if (address === null || typeof address === 'string') expect.fail();
    const dialed = await layer.dial(`127.0.0.1:${address.port}`, GENEROUS_MS);
    dialed.destroy();
    const host = '127.0.0.1';
    const socket = tls.connect({ host, port: portOf(layer), ca, cert, key, ALPNProtocols });
    (await layer.accept()).destroy();
    socket.destroy();
  });

  it('never resumes a session, so every connection is authenticated', async () => {
    const server = await newLayer();
    const { ca, cert, key } = member;
    const connectOptions = { host: '127.0.0.1', port: portOf(server), ca, cert, key };
    let session: Buffer | null = null;
    for (let i = 0; i < 2; i += 1) {
      const socket: tls.TLSSocket = tls.connect(
        session === null ? connectOptions : { ...connectOptions, session },
      );
      const newSession = new Promise<Buffer>((resolve) => socket.once('session', resolve));
      const connection = await server.accept();
      socket.resume();
      session = await newSession;
      expect(socket.isSessionReused()).toBe(false);
      connection.destroy();
      socket.destroy();
    }
  });

  it('verifies serverName instead of the dialed address', async () => {
    const named = await trustedCA.member({ names: ['server.raft.internal'] });
    const options = { serverName: 'server.raft.internal' };
    const a = await newNode(named, options);
    const b = await newNode(named, options);
    await call(a.transport, b.transport);
  });
});

describe('TLS client verification', () => {
  it.each([
    ['without a certificate', async () => null, 'tls: peer did not return a certificate'],
    [
      'with a certificate from an untrusted CA',
      () => untrustedCA.member(),
      expect.stringMatching(/^invalid peer .*: UNABLE_TO_VERIFY_LEAF_SIGNATURE .*by CN=theirs/),
    ],
    [
      'with an expired certificate',
      () => trustedCA.member({ validDays: -1 }),
      expect.stringMatching(/: CERT_HAS_EXPIRED \(CN=member .* valid from .* GMT to .* GMT\)$/),
    ],
    [
      'with a certificate for a different name',
      () => trustedCA.member({ names: ['client.raft.internal'] }),
      expect.stringContaining("Host: server.raft.internal. is not in the cert's altnames"),
    ],
  ])('rejects a client %s and logs one warning', async (_how, credentials, reason) => {
    const named = await trustedCA.member({ names: ['server.raft.internal'] });
    const server = await newNode(named, { serverName: 'server.raft.internal' });
    const own = await credentials();
    const socket = tls.connect({
      host: '127.0.0.1',
      port: portOf(server.transport),
      ca: trustedCA.pem,
      ...(own === null ? {} : { cert: own.cert, key: own.key }),
    });
    socket.on('secureConnect', () => socket.write(Uint8Array.of(3, 0x80)));
    expect(await countReceivedBytes(socket)).toBe(0);
    expect(await loggedRejection(server.lines)).toEqual(reason);
    expect(server.transport.consumer().tryReceive()).toBeUndefined();
    expect(server.lines).toHaveLength(1);
  });

  it.each([
    ['is not in the allowedNames list', ['a.raft.internal', 'b.raft.internal']],
    [
      'fails the allowedNames predicate',
      ({ subjectaltname = '' }: tls.PeerCertificate) => /[ab]\.raft/.test(subjectaltname),
    ],
  ])('rejects a peer in both directions if its certificate %s', async (_who, allowedNames) => {
    const [a, b, web] = await Promise.all(
      ['a.raft.internal', 'b.raft.internal', 'www.internal'].map(async (name) =>
        newNode(await trustedCA.member({ names: [name] }), { allowedNames }),
      ),
    );
    if (a === undefined || b === undefined || web === undefined) expect.fail();
    await call(a.transport, b.transport);
    await call(b.transport, a.transport);
    const address = a.transport.localAddr();
    const untrusted = await newNode(await trustedCA.member({ names: ['www.internal'] }));
    await expect(untrusted.transport.appendEntries('a', address, request)).rejects.toThrow();
    expect(await loggedRejection(a.lines)).toMatch(
      /^expected a certificate for one of allowedNames.*; got one for .*DNS:www\.internal/,
    );
    const dialed = a.transport.appendEntries('web', web.transport.localAddr(), request);
    await expect(dialed).rejects.toThrow('got one for');
  });

  it('rejects a client if the allowedNames predicate throws', async () => {
    const allowedNames = (): boolean => {
      throw new Error('no such field');
    };
    const server = await newNode(member, { allowedNames });
    const caller = await newNode(member);
    const address = server.transport.localAddr();
    await expect(caller.transport.appendEntries('id', address, request)).rejects.toThrow();
    expect(await loggedRejection(server.lines)).toContain('no such field');
  });

  it('keeps checking revocations until a renewal disables them explicitly', async () => {
    const revoked = await newNode(await trustedCA.member());
    const crl = await trustedCA.revocations();
    const renewed = await trustedCA.member();
    const lines: [string, LogFields][] = [];
    const write = (fields: LogFields, text: string): void => void lines.push([text, fields]);
    const stream = await newLayer({
      ...renewed,
      crl,
      logger: { ...silentLogger, warn: write, error: write },
    });
    const server = newNetworkTransportWithConfig({
      stream,
      maxPool: 3,
      timeout: GENEROUS_MS,
      logger: silentLogger,
    });
    open.push(server);

    expect(() => stream.setCredentials(renewed)).toThrow(/crl is required/);
    stream.setCredentials({ ...renewed, crl });
    await expect(
      revoked.transport.appendEntries('id', server.localAddr(), request),
    ).rejects.toThrow();
    expect(await loggedRejection(lines)).toContain('CERT_REVOKED');

    stream.setCredentials({ ...renewed, crl: [] });
    stream.setCredentials(renewed);
    await call(revoked.transport, server);
  });

  it('rejects a client with a revoked certificate', async () => {
    const revoked = await newNode(await trustedCA.member());
    const crl = await trustedCA.revocations();
    const server = await newNode({ ...(await trustedCA.member()), crl });
    const address = server.transport.localAddr();
    await expect(revoked.transport.appendEntries('id', address, request)).rejects.toThrow();
    expect(await loggedRejection(server.lines)).toContain('CERT_REVOKED');
    await call((await newNode(await trustedCA.member())).transport, server.transport);
  });

  it.each([
    [
      'that does not speak TLS',
      'tls: wrong version number',
      Uint8Array.of(0, 0x81, 1, 2, 3, 4, 5, 6),
    ],
    ['that sends nothing before the handshake timeout', 'TLS handshake timeout', new Uint8Array(0)],
  ])('rejects a client %s', async (_how, reason, bytes) => {
    const handshakeTimeout = bytes.length === 0 ? 50 : GENEROUS_MS;
    const server = await newNode(member, { handshakeTimeout });
    const socket = net.connect(portOf(server.transport), '127.0.0.1', () => socket.write(bytes));
    await countReceivedBytes(socket);
    expect(await loggedRejection(server.lines)).toBe(reason);
    expect(server.lines).toHaveLength(1);
  });

  it('accepts members while stalled handshakes exhaust the handshake limit', async () => {
    const server = await newNode(member);
    const caller = await newNode(member);
    const stalledSockets = new Set<net.Socket>();
    for (let i = 0; i < MAX_HANDSHAKES + 20; i += 1) {
      const socket = net.connect(portOf(server.transport), '127.0.0.1');
      stalledSockets.add(socket);
      socket.on('error', () => {}).on('close', () => stalledSockets.delete(socket));
      await new Promise((resolve) => socket.once('connect', resolve));
      socket.resume();
    }
    await call(caller.transport, server.transport);
    await waitFor('closed connections', () => stalledSockets.size <= MAX_HANDSHAKES);
    for (const socket of stalledSockets) socket.destroy();
  });

  it('keeps serving members after rejecting many untrusted clients', async () => {
    const server = await newNode(member, { handshakeTimeout: GENEROUS_MS });
    const caller = await newNode(member);
    const untrusted = await untrustedCA.member();
    const connectOptions = {
      host: '127.0.0.1',
      port: portOf(server.transport),
      rejectUnauthorized: false,
    };
    await Promise.all(
      Array.from({ length: 20 }, () =>
        countReceivedBytes(tls.connect({ ...connectOptions, ...untrusted })),
      ),
    );
    await call(caller.transport, server.transport);
    expect(server.lines).toHaveLength(20);
  });
});

describe('TLS server verification', () => {
  it.each([
    ['from an untrusted CA', () => untrustedCA.member(), {}, /self.signed certificate/],
    [
      'that has expired',
      () => trustedCA.member({ validDays: -1 }),
      {},
      /has expired \(CN=member .* GMT\)/,
    ],
    [
      'for a different name',
      () => trustedCA.member(),
      { serverName: 'server.raft.internal' },
      /Host: server\.raft\.internal\. is not cert's CN/,
    ],
  ])('rejects a server certificate %s', async (_how, credentials, options, reason) => {
    // Members refuse to start with these credentials.
    const server = await newLayer(await credentials(), 'client');
    const caller = await newLayer(options, 'client');
    await expect(caller.dial(server.addr(), GENEROUS_MS)).rejects.toMatchObject({
      code: 'ERR_DIAL',
      message: expect.stringMatching(reason),
    });
  });

  it('fails a dial to an unresponsive server on timeout or abort', async () => {
    const silent = net.createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
    await new Promise((resolve) => silent.once('listening', resolve));
    const bound = silent.address();
    const address = typeof bound === 'object' ? `127.0.0.1:${bound?.port}` : expect.fail('no port');
    const caller = await newLayer({ handshakeTimeout: 20 });
    await expect(caller.dial(address, 10)).rejects.toThrow(/i\/o timeout$/);
    await expect(caller.dial(address, 0)).rejects.toThrow(/i\/o timeout$/);
    await expect(caller.dial(address, 0, AbortSignal.abort())).rejects.toThrow(/canceled$/);
    const ended = new AbortController();
    const dialing = caller.dial(address, 60_000, ended.signal);
    ended.abort();
    await expect(dialing).rejects.toThrow(/canceled$/);
    await new Promise((resolve) => silent.close(resolve));
  });
});

it('rejects an untrusted server even with NODE_TLS_REJECT_UNAUTHORIZED=0', async () => {
  const server = await newLayer(await untrustedCA.member());
  const caller = await newLayer();
  vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0');
  // Node.js warns about the variable, which would look like a problem in the output of the tests.
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  try {
    await expect(caller.dial(server.addr(), GENEROUS_MS)).rejects.toThrow(/certificate/);
  } finally {
    emitWarning.mockRestore();
    vi.unstubAllEnvs();
  }
});

describe('TLSStreamLayer.close', () => {
  it('closes pending handshakes and unaccepted connections', async () => {
    const layer = await newLayer();
    const port = portOf(layer);
    const silent = net.connect(port, '127.0.0.1');
    const closed = countReceivedBytes(silent);
    const waiting = await (await newLayer()).dial(layer.addr(), GENEROUS_MS);
    waiting.start({ received() {}, ended: () => waiting.destroy(), drained() {}, failed() {} });
    await layer.close();
    await closed;
    await waiting.closed;
    await expect(layer.accept()).rejects.toMatchObject({ code: 'ERR_LISTENER_CLOSED' });
    await layer.close();
  });

  it('leaks no sockets', async () => {
    const nothingOpen = () =>
      !process.getActiveResourcesInfo().some((name) => /^(TCP|TLS)/.test(name));
    await waitFor('closed connections', nothingOpen);
    const a = await newNode(member);
    const b = await newNode(member);
    await call(a.transport, b.transport);
    expect(nothingOpen()).toBe(false);
    await Promise.all([a.transport.close(), b.transport.close()]);
    await waitFor('closed connections', nothingOpen);
  });
});
