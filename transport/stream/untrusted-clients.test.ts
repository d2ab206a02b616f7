// Any uncaught exception or unhandled rejection fails the run.

import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { serveAdmin } from '../../addons/admin/index.ts';
import { PROTOCOL_HEADER } from '../../addons/admin/protocol/frames.ts';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { ListFSM } from '../../dev/fixtures/runtime.ts';
import {
  ALT_NAMES,
  CA_EXTENSION,
  der,
  extension,
  nameOf,
  PermissiveCA,
} from '../../dev/fixtures/transport/malformed-certificates.ts';
import { Receiver } from '../../dev/fixtures/transport/stream.ts';
import { defaultConfig, newRaft } from '../../index.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { newInmemSnapshotStore } from '../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../store/inmem-store.ts';
import { newMessageStreamLayer } from '../message/index.ts';
import { newMux } from './mux.ts';
import { splitHostPort } from './socket-address.ts';
import type { StreamLayer } from './stream-layer.ts';
import { newTCPStreamLayer, newTCPTransportWithConfig } from './tcp-stream-layer.ts';
import { newTLSStreamLayer, type TLSOptions } from './tls-stream-layer.ts';

const trustedCA = new PermissiveCA('ours');
const untrustedCA = new PermissiveCA('theirs');

/** A name that is a BIT STRING. */
const NON_STRING_NAME = nameOf(der(0x03, '\0A'));

function waitForClose(socket: net.Socket): Promise<unknown> {
  return new Promise((end) => socket.on('error', end).on('close', end).resume());
}

/** Returns the error logged when this peer connects, and the error from dialing it. */
async function rejectionErrors(
  peer: tls.SecureContextOptions,
  options: object = {},
): Promise<string[]> {
  const logger = new CapturingLogger();
  const settings: TLSOptions = { ...trustedCA.issue(), logger, ...options };
  const layer = await newTLSStreamLayer('127.0.0.1:0', null, settings);
  onTestFinished(() => layer.close());
  layer.accept().then(
    (connection) => connection.destroy(),
    () => {},
  );
  await waitForClose(
    tls.connect({ ...splitHostPort(layer.addr()), ...peer, ca: [], rejectUnauthorized: false }),
  );
  const server = tls.createServer(peer, (socket) => void waitForClose(socket));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const dialed = await layer.dial(`127.0.0.1:${Object(server.address()).port}`, GENEROUS_MS).then(
    (connection) => connection.destroy(),
    (error) => error,
  );
  return [logger.of('refused connection')[0]?.fields['error'], dialed].map(String);
}

const both = (text: string | RegExp) => [expect.stringMatching(text), expect.stringMatching(text)];

describe('TLS peer verification in both directions', () => {
  it('rejects a malformed subjectAltName', async () => {
    const extensions = [extension(ALT_NAMES, Uint8Array.of(0x30, 2, 1, 0))];
    const texts = await rejectionErrors(untrustedCA.issue({ extensions }));
    expect(texts).toEqual(both(/ \((a malformed certificate|CN=holder)/));
  });

  it.each([
    ['an untrusted CA', untrustedCA, /\(CN=A, .*signed by CN=theirs/],
    [
      'the trusted CA',
      trustedCA,
      'malformed certificate: expected DER with string name attributes',
    ],
  ])('rejects a non-string subject signed by %s', async (_, signer, text) => {
    expect(await rejectionErrors(signer.issue({ subject: NON_STRING_NAME }))).toEqual(both(text));
  });

  it('rejects a name mismatch without parsing extra certificates in the chain', async () => {
    const own = trustedCA.issue();
    const subject = nameOf(der(0x0c, 'ours'));
    const added = untrustedCA.issue({
      subject,
      issuer: NON_STRING_NAME,
      extensions: [CA_EXTENSION],
    });
    const extensions = [extension(ALT_NAMES, der(0x30, der(0x82, 'raft.internal')))];
    const member = trustedCA.issue({ extensions });
    const options = { ...member, serverName: 'raft.internal', readerCA: untrustedCA.pem };
    const texts = await rejectionErrors({ ...own, cert: own.cert + added.cert }, options);
    expect(texts).toEqual(both('Host: raft.internal'));
  });

  it('still accepts members and rejects others if Node changes its session format', async () => {
    const session = vi.spyOn(tls.TLSSocket.prototype, 'getSession');
    onTestFinished(() => session.mockRestore());
    session.mockReturnValue(Buffer.from('opaque'));
    expect(await rejectionErrors(trustedCA.issue())).toEqual(['undefined', 'undefined']);
    expect(await rejectionErrors(untrustedCA.issue({ subject: NON_STRING_NAME }))).toEqual(
      both('RaftError'),
    );
  });

  it('truncates and sanitizes the subject quoted in the error', async () => {
    const subject = nameOf(der(0x0c, `\u202e${'x'.repeat(5000)}`));
    expect(await rejectionErrors(untrustedCA.issue({ subject }))).toEqual(both(/^[ -~]{400,600}$/));
  });

  it.each([
    ['a promise', async () => true],
    ['a promise', () => Promise.reject(new Error('later'))],
    ['string', () => 'no'],
    ['undefined', () => {}],
  ])('rejects the peer if allowedNames returns %s', async (got, answer) => {
    const allowedNames = ({ subject }: tls.PeerCertificate) => subject.CN !== 'peer' || answer();
    const peer = trustedCA.issue({ subject: nameOf(der(0x0c, 'peer')) });
    const texts = await rejectionErrors(peer, { allowedNames });
    expect(texts).toEqual(both(`expected allowedNames to return true or false, got ${got}`));
  });

  it('rejects the peer if allowedNames throws', async () => {
    const allowedNames = () => JSON.parse('no');
    expect(await rejectionErrors(trustedCA.issue(), { allowedNames })).toEqual(both('JSON'));
  });
});

async function overMessages(): Promise<StreamLayer[]> {
  const layers = ['a', 'b'].map((address) => newMessageStreamLayer({ address }));
  const { port1, port2 } = new MessageChannel();
  await Promise.all(layers.map((layer, i) => layer.connect(i === 0 ? port1 : port2).opened));
  return layers;
}

const overTCP = () => Promise.all([1, 2].map(() => newTCPStreamLayer('127.0.0.1:0', null)));
const overMux = async () => (await overTCP()).map((port) => newMux(port).layer(9));

describe.each([
  ['TCP', overTCP],
  ['a mux', overMux],
  ['a message channel', overMessages],
])('StreamHandler over %s', (_, open) => {
  it.each(['received', 'ended'])(
    'closes only its own connection when %s() throws',
    async (method) => {
      const [from = expect.fail(), to = expect.fail()] = await open();
      onTestFinished(async () => void (await Promise.all([from.close(), to.close()])));
      const connect = async () => {
        const calling = await from.dial(to.addr(), GENEROUS_MS);
        calling.write(Buffer.from('text'));
        return { calling, called: await to.accept() };
      };
      const bad = await connect();
      const good = await connect();
      const error = new Error('handler failed');
      const fail = (): void => {
        throw error;
      };
      const failed = vi.fn(fail);
      bad.called.start({ received() {}, ended() {}, drained() {}, failed, [method]: fail });
      bad.calling.end();
      await bad.called.closed;
      expect(failed.mock.calls).toEqual([[error]]);
      good.calling.end();
      expect(await new Receiver(good.called).text).toBe('text');
      good.called.destroy();
    },
  );
});

describe('log rate limiting for untrusted clients', () => {
  async function send(address: string, times: number, ...bytes: number[]): Promise<void> {
    for (let i = 0; i < times; i += 1) {
      await waitForClose(net.connect(splitHostPort(address)).end(Uint8Array.of(...bytes, 100 + i)));
    }
  }

  it('limits warnings about failed TLS handshakes', async () => {
    const logger = new CapturingLogger();
    const layer = await newTLSStreamLayer('127.0.0.1:0', null, { ...trustedCA.issue(), logger });
    onTestFinished(() => layer.close());
    await send(layer.addr(), 30, 9, 9, 9, 9, 9);
    expect(logger.of('refused connection')).toHaveLength(20);
  });

  it.each([
    ['failed to decode incoming command', 99],
    ['closed a connection after an invalid or incomplete request', PROTOCOL_HEADER],
  ])('limits "%s" and reports the suppressed count', async (message, firstByte) => {
    const logger = new CapturingLogger();
    const store = newInmemStore();
    let nowMs = 0;
    const clock = { ...systemClock, monotonicMs: () => nowMs };
    const settings = { maxPool: 1, timeout: 0, clock, logger };
    const transport = await newTCPTransportWithConfig('127.0.0.1:0', null, settings);
    const config = { ...defaultConfig(), localID: 'a', logger, clock };
    const snapshots = newInmemSnapshotStore();
    const raft = await newRaft(config, new ListFSM(), store, store, snapshots, transport);
    serveAdmin(raft);
    onTestFinished(() => raft.shutdown({ transferLeadership: false }));
    await send(transport.localAddr(), 30, firstByte);
    nowMs = 60_000;
    await send(transport.localAddr(), 1, firstByte);
    const counts = logger.of(message).map(({ fields }) => fields['suppressed']);
    expect(counts).toEqual([...Array.from({ length: 20 }), 10]);
  });
});
