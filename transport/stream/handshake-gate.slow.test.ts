import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { PermissiveCA } from '../../dev/fixtures/transport/malformed-certificates.ts';
import { rsa4096Chain, slowChain } from '../../dev/fixtures/transport/rsa-chains.ts';
import { Receiver } from '../../dev/fixtures/transport/stream.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { MAX_HANDSHAKE_BYTES } from './handshake-gate.ts';
import { splitHostPort } from './socket-address.ts';
import { MAX_HANDSHAKES, newTLSStreamLayer, type TLSOptions } from './tls-stream-layer.ts';

const member = new PermissiveCA('ours').issue();

async function newLayer(options: Partial<TLSOptions> = {}) {
  const logger = new CapturingLogger();
  const settings = { ...member, logger, handshakeTimeout: GENEROUS_MS, ...options };
  const layer = await newTLSStreamLayer('127.0.0.1:0', null, settings);
  onTestFinished(() => layer.close());
  const refusals = () =>
    logger.of('refused connection').map(({ fields }) => String(fields['error']));
  return { layer, target: splitHostPort(layer.addr()), refusals };
}

/** Ignores the socket's errors, and destroys it after the test. */
function track<T extends net.Socket>(socket: T): T {
  onTestFinished(() => void socket.destroy());
  return socket.on('error', () => {});
}

function waitForClose(socket: net.Socket): Promise<unknown> {
  return new Promise((end) => track(socket).on('close', end).resume());
}

/** Connects a TLS client to `target` through two sockets, between which the test moves the bytes. */
async function connectByHand(target: net.TcpNetConnectOpts, options: tls.ConnectionOptions) {
  const link = net.createServer();
  await once(link.listen(0, '127.0.0.1'), 'listening');
  const { port } = Object(link.address());
  const client = track(tls.connect({ ...options, host: '127.0.0.1', port }));
  const near = await new Promise<net.Socket>((resolve) => link.once('connection', resolve));
  link.close();
  return { client, near: track(near), far: track(net.connect(target)) };
}

/** Linux and Windows route all of 127.0.0.0/8 to the loopback interface; macOS does not. */
const hasSecondAddress = process.platform !== 'darwin';

it('refuses a long chain before TLS has received it', async () => {
  const { target, refusals } = await newLayer();
  await waitForClose(tls.connect({ ...target, ...slowChain(70), rejectUnauthorized: false }));
  expect(refusals()).toEqual([
    expect.stringContaining(`exceeds the limit of ${MAX_HANDSHAKE_BYTES} bytes`),
  ]);
});

it('accepts three RSA-4096 certificates with a request of 1 MiB right behind them', async () => {
  const chain = rsa4096Chain();
  const { layer, target } = await newLayer(chain);
  const [major = 0, minor = 0] = process.versions.openssl.split('.').map(Number);
  const hasPostQuantum = major > 3 || (major === 3 && minor >= 5);
  const ecdhCurve = hasPostQuantum ? 'X25519MLKEM768' : 'auto';
  const { client, near, far } = await connectByHand(target, { ...chain, ecdhCurve });
  const request = '0123456789abcdef'.repeat(65_536);
  client.write(request);

  // Pass the ClientHello on, then deliver the certificates and the request in one write.
  let isAnswered = false;
  far.once('data', () => (isAnswered = true)).pipe(near);
  const held: Buffer[] = [];
  near.on('data', (chunk: Buffer) => (isAnswered ? held.push(chunk) : far.write(chunk)));
  client.end();
  await once(near, 'end');
  if (hasPostQuantum) expect(far.bytesWritten).toBeGreaterThan(1184);
  far.end(Buffer.concat(held));

  const connection = await layer.accept();
  expect((await new Receiver(connection).text) === request).toBe(true);
  connection.destroy();
});

it('keeps addresses, backpressure and half-close after the handshake', async () => {
  const { layer } = await newLayer();
  const calling = await layer.dial(layer.addr(), GENEROUS_MS);
  const called = await layer.accept();
  expect([called.localAddress, called.remoteAddress]).toEqual([layer.addr(), calling.localAddress]);
  const text = 'x'.repeat(4 << 20);
  const reply = new Receiver(calling);
  calling.write(Buffer.from(text));
  calling.endWriting?.();
  expect(await new Receiver(called).text).toHaveLength(text.length);
  expect(called.write(Buffer.from(text))).toBe(false);
  called.end();
  expect(await reply.text).toHaveLength(text.length);
  await Promise.all([calling.closed, called.closed]);
});

it('frees the slot of a client that hangs up during the handshake', async () => {
  const { target, refusals } = await newLayer();
  await waitForClose(net.connect(target).end(Uint8Array.of(22, 3, 1)));
  expect(refusals()).toEqual(['Error: socket hang up']);
});

it('logs the TLS error, not the hang-up or the size, if a client does not speak TLS', async () => {
  const { target, refusals } = await newLayer();
  for (const size of [6, 2 * MAX_HANDSHAKE_BYTES]) {
    await waitForClose(net.connect(target).end(Buffer.alloc(size, 9)));
  }
  await waitFor('both refusals', () => refusals().length === 2);
  expect(refusals()).toEqual([expect.stringContaining('tls: '), expect.stringContaining('tls: ')]);
});

it.runIf(hasSecondAddress)("keeps a member's handshake while another host floods", async () => {
  const { layer, target, refusals } = await newLayer();
  const { near, far } = await connectByHand(target, member);
  near.pipe(far);
  await once(far, 'readable');
  let closed = 0;
  for (let i = 0; i < MAX_HANDSHAKES + 10; i += 1) {
    const socket = net.connect({ ...target, localAddress: '127.0.0.2' });
    void waitForClose(socket).then(() => (closed += 1));
    await once(socket, 'connect');
  }
  await waitFor('closed connections', () => closed >= 11);
  expect(refusals()[0]).toContain('too many TLS handshakes in progress');
  far.pipe(near);
  (await layer.accept()).destroy();
});

it('accepts 100 members that connect from one address at once', async () => {
  const { layer, refusals } = await newLayer();
  const dials = Array.from({ length: 100 }, () => layer.dial(layer.addr(), GENEROUS_MS));
  const accepted = [];
  for (const _ of dials) accepted.push(await layer.accept());
  for (const connection of [...accepted, ...(await Promise.all(dials))]) connection.destroy();
  expect(refusals()).toEqual([]);
});
