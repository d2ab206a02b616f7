import { EventEmitter, once } from 'node:events';
import net from 'node:net';
import { Duplex } from 'node:stream';
import tls from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { newVirtualClock } from '../../testing/kit/virtual-clock.ts';
import { Reconnector } from './reconnector.ts';
import { splitHostPort } from './socket-address.ts';
import type { StreamConnection } from './stream-layer.ts';
import { newTLSStreamLayer, type TLSOptions, type TLSStreamLayer } from './tls-stream-layer.ts';

describe('Reconnector', () => {
  function setUp() {
    const clock = newVirtualClock();
    const startMs = clock.monotonicMs();
    let version = 0;
    const trust = () => ({ text: String(version), predicate: null });
    const reconnector = new Reconnector(trust(), clock, silentLogger);
    const closed: [peer: string, atMs: number][] = [];
    const open = (peer: string) => {
      const socket = new EventEmitter();
      const destroy = () => {
        closed.push([peer, clock.monotonicMs() - startMs]);
        socket.emit('close');
      };
      reconnector.track(Object.assign(socket, { destroy }), peer);
      return socket;
    };
    const change = () => {
      version += 1;
      reconnector.update(trust());
    };
    return { clock, reconnector, closed, open, change };
  }

  it('closes the sockets of one peer at a time, except new and closed ones', async () => {
    const { clock, closed, open, change } = setUp();
    const gone = open('gone');
    for (const peer of ['a', 'b', 'a']) open(peer);
    change();
    gone.emit('close');
    open('b');
    await clock.sleep(60_000);
    expect(closed.join(' ')).toBe('a,500 a,500 b,1000');
  });

  it('does not postpone a turn when the settings change again', async () => {
    const { clock, closed, open, change } = setUp();
    for (const peer of ['a', 'b']) open(peer);
    change();
    await clock.sleep(700);
    open('a');
    change();
    await clock.sleep(60_000);
    expect(closed.join(' ')).toBe('a,500 b,1000 a,1500');
  });

  it('finishes within ten seconds however many peers there are', async () => {
    const { clock, closed, open, change } = setUp();
    for (let i = 1; i <= 200; i += 1) open(`p${i}`);
    change();
    await clock.sleep(60_000);
    expect(closed.at(-1)).toEqual(['p200', 10_000]);
  });

  it('closes outdated sockets immediately once it is closed', () => {
    const { reconnector, closed, open, change } = setUp();
    open('a');
    change();
    open('b');
    reconnector.close();
    expect(closed.join(' ')).toBe('a,0');
    change();
    expect(closed.join(' ')).toBe('a,0 b,0');
  });
});

const ca = await TestCA.create('ours');
const otherCA = await TestCA.create('other');
const readerCA = await TestCA.create('readers');
const names = ['raft.internal'];
const emptyCRL = await ca.revocations();
const revoked = await ca.member({ names });
const crl = await ca.revocations();
const member = await ca.member({ names });
const renewed = await ca.member({ names });

async function newLayer(options: TLSOptions): Promise<TLSStreamLayer> {
  const layer = await newTLSStreamLayer('127.0.0.1:0', null, { logger: silentLogger, ...options });
  onTestFinished(() => layer.close());
  return layer;
}

/** Resolves with the first event on a connection. */
function firstEvent(stream: StreamConnection): Promise<string> {
  onTestFinished(() => stream.destroy());
  return new Promise((resolve) =>
    stream.start({
      received: () => resolve('data'),
      ended: () => resolve('closed'),
      failed: () => resolve('closed'),
      drained() {},
    }),
  );
}

/** Connects two layers, and returns the dialed end and the accepted end. */
function connect(from: TLSStreamLayer, to: TLSStreamLayer) {
  return Promise.all([from.dial(to.addr(), GENEROUS_MS), to.accept()]);
}

describe('setCredentials', () => {
  /** Returns what becomes of an outgoing and an incoming connection. */
  async function outcomeOf(before: Partial<TLSOptions>, after: Partial<TLSOptions>) {
    const layer = await newLayer({ ...member, ...before });
    const peer = await newLayer(member);
    const [outgoing, peerIncoming] = await connect(layer, peer);
    const [peerOutgoing, incoming] = await connect(peer, layer);
    const events = [outgoing, incoming].map(firstEvent);
    layer.setCredentials({ ...member, ...after });
    // Outdated connections are closed now, instead of in their turn.
    await layer.close();
    for (const stream of [peerIncoming, peerOutgoing]) {
      void firstEvent(stream);
      stream.write(Uint8Array.of(1));
    }
    return Promise.all(events);
  }
  type Case = [what: string, before: Partial<TLSOptions>, after: Partial<TLSOptions>];
  const allowAll = () => true;

  it.each<Case>([
    ['ca', { ca: [ca.pem, otherCA.pem] }, {}],
    ['readerCA', { readerCA: readerCA.pem }, { readerCA: otherCA.pem }],
    ['crl', { crl: emptyCRL }, { crl }],
    ['serverName', {}, { serverName: 'raft.internal' }],
    ['allowedNames', { allowedNames: [...names, 'old'] }, { allowedNames: names }],
    ['the allowedNames predicate', { allowedNames: allowAll }, { allowedNames: () => true }],
  ])('closes open connections when %s changes', async (_what, before, after) => {
    expect(await outcomeOf(before, after)).toEqual(['closed', 'closed']);
  });

  it.each<Case>([
    ['a renewed certificate', { crl, serverName: 'raft.internal' }, { ...renewed, crl }],
    ['the same predicate', { allowedNames: allowAll }, { allowedNames: allowAll }],
    [
      'the same settings in another layout',
      { ca: [ca.pem, otherCA.pem], crl, allowedNames: [...names, 'x'] },
      {
        ca: Buffer.from(`${otherCA.pem}\n${ca.pem}\n`),
        crl: [Buffer.from(crl.replaceAll('\n', '\r\n'))],
        allowedNames: ['x', ...names],
      },
    ],
  ])('closes nothing for %s', async (_what, before, after) => {
    expect(await outcomeOf(before, after)).toEqual(['data', 'data']);
  });

  it('closes a connection that was still being dialed', async () => {
    const layer = await newLayer(member);
    const peer = await newLayer(revoked);
    const dialing = layer.dial(peer.addr(), GENEROUS_MS);
    layer.setCredentials({ ...member, crl });
    expect(await dialing.then(firstEvent, () => 'closed')).toBe('closed');
    await expect(layer.dial(peer.addr(), GENEROUS_MS)).rejects.toThrow('revoked');
  });

  it('does not accept a handshake that began under the previous settings', async () => {
    const layer = await newLayer(member);
    const tcp = net.connect(splitHostPort(layer.addr())).on('error', () => {});
    const write = (chunk: Buffer, _encoding: string, done: () => void) => tcp.write(chunk, done);
    const wire = new Duplex({ read() {}, write });
    const client = tls.connect({ ...revoked, socket: wire, rejectUnauthorized: false });
    client.on('error', () => {});
    onTestFinished(() => void client.destroy());
    // The server has replied to the ClientHello, so its handshake uses the old context.
    tcp.once('data', () => layer.setCredentials({ ...member, crl }));
    tcp.on('data', (chunk) => wire.push(chunk));
    const closed = new Promise((resolve) => tcp.once('close', () => resolve('closed')));
    const accepted = layer.accept().then((stream) => stream.destroy());
    expect(await Promise.race([closed, accepted])).toBe('closed');
  });

  it.each(['TLSv1.2', 'TLSv1.3'] as const)(
    'does not let a revoked client resume its %s session',
    async (version) => {
      const layer = await newLayer({ ...member, minVersion: version });
      const options = { ...splitHostPort(layer.addr()), ...revoked, maxVersion: version };
      const first = tls.connect(options).on('error', () => {});
      const sessions: Buffer[] = [];
      first.on('session', (session) => sessions.push(session));
      const accepted = await layer.accept();
      accepted.write(Uint8Array.of(1));
      await once(first, 'data');
      const session = sessions.at(-1) ?? first.getSession();
      first.destroy();
      accepted.destroy();

      layer.setCredentials({ ...member, crl });
      const second = tls.connect({ ...options, session }).on('error', () => {});
      const closed = new Promise((resolve) =>
        second.resume().once('close', () => resolve('closed')),
      );
      const acceptedAgain = layer.accept().then((stream) => stream.destroy());
      expect(await Promise.race([closed, acceptedAgain])).toBe('closed');
    },
  );
});
