// Node releases handle malformed certificates differently, so run this on each release.
// Any uncaught exception fails the run.
import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { SEED } from '../../dev/fixtures/tier.ts';
import {
  ALT_NAMES,
  CA_EXTENSION,
  type CertificateParts,
  der,
  extension,
  LOOPBACK,
  nameOf,
  oid,
  PermissiveCA,
} from '../../dev/fixtures/transport/malformed-certificates.ts';
import { Receiver } from '../../dev/fixtures/transport/stream.ts';
import { randomInteger, seededRandom } from '../../internal/random.ts';
import { joinHostPort, splitHostPort } from './socket-address.ts';
import { newTLSStreamLayer, type TLSOptions } from './tls-stream-layer.ts';

const ROUNDS = 150;
const random = seededRandom(SEED);
const upTo = (max: number): number => randomInteger(random, 0, max);
const oneOf = <T>(...values: T[]): T => values[upTo(values.length - 1)] ?? expect.fail('none');
const some = <T>(max: number, make: () => T): T[] => Array.from({ length: upTo(max) }, make);
const noise = (max: number): Buffer => Buffer.from(some(max, () => upTo(255)));

function fuzzText(): Buffer {
  const texts = ['', '*', '*.*.a', 'a"b', 'a, DNS:b', '\\', 'a\0b', '\n\x1b[2J', '\u202e', 'xn--'];
  const more = ['__proto__', 'http://[', 'raft.internal', 'x'.repeat(3000)];
  return oneOf(noise(40), Buffer.from(oneOf(...texts, ...more)));
}

function corrupt(bytes: Uint8Array): Buffer {
  const copy = Buffer.from(bytes);
  for (let left = 1 + upTo(2); left > 0; left -= 1) copy[upTo(copy.length)] = upTo(255);
  return oneOf(copy, copy, copy.subarray(0, upTo(copy.length)));
}

function fuzzString(): Buffer {
  const text = der(oneOf(0x0c, 0x0c, 0x13, 0x14, 0x14, 0x16, 0x1e), fuzzText());
  return oneOf(text, text, text, der(oneOf(0x03, 0x07, 0x30), '\0', fuzzText()));
}

const fuzzName = () => nameOf(...some(3, fuzzString));

function fuzzAltName(): Buffer {
  const otherName = der(0xa0, oid(oneOf('2b06010505070805', '2a03')), der(0xa0, fuzzString()));
  const text = der(oneOf(0x81, 0x82, 0x82, 0x86, 0x87, 0x88), fuzzText());
  return oneOf(text, text, otherName, der(0xa4, fuzzName()));
}

function fuzzExtension(): Buffer {
  const access = () => der(0x30, oid('2b06010505073002'), fuzzAltName());
  const [id, value] = oneOf<[string, Buffer]>(
    [ALT_NAMES, der(0x30, ...some(3, fuzzAltName))],
    [ALT_NAMES, der(0x30, LOOPBACK, der(0x82, 'raft.internal'), ...some(3, fuzzAltName))],
    ['2b06010505070101', der(0x30, ...some(3, access))],
    ['551d25', der(0x30, ...some(3, () => der(0x06, noise(200))))],
    [oneOf('551d0e', '551d0f', '551d13', '551d1e', '551d23'), der(0x30, noise(9))],
  );
  return extension(id, oneOf(value, value, corrupt(value)));
}

function fuzzParts(): CertificateParts {
  const time = () => der(oneOf(0x17, 0x18), oneOf(fuzzText(), Buffer.from('991399999999Z')));
  const rare = { serial: der(0x02, noise(300)), issuer: fuzzName() };
  return {
    ...oneOf<CertificateParts>({}, {}, {}, {}, rare, { validity: der(0x30, time(), time()) }),
    ...oneOf({}, { subject: fuzzName() }),
    ...oneOf({}, { extensions: [fuzzExtension(), ...some(1, fuzzExtension)] }),
  };
}

const trustedCA = new PermissiveCA('ours');
const readers = new PermissiveCA('readers');
// Has the same name as the trusted CA, so that Node links their certificates into one chain.
const forger = new PermissiveCA('ours');
const names = [extension(ALT_NAMES, der(0x30, LOOPBACK, der(0x82, 'raft.internal')))];
const member = trustedCA.issue({ extensions: names });

/** Generates an issuer certificate. It signs nothing, so its key may be malformed too. */
function fuzzIssuer(): string {
  const kind = oneOf('2b6570', '2a864886f70d010101', '2a8648ce3d0201', '2a03');
  const publicKey = der(0x30, der(0x30, oid(kind)), der(0x03, Uint8Array.of(0), noise(40)));
  const extensions = [CA_EXTENSION, ...some(2, fuzzExtension)];
  const subject = nameOf(der(0x0c, oneOf('ours', 'readers')));
  return forger.issue({ ...fuzzParts(), subject, extensions, ...oneOf({}, { publicKey }) }).cert;
}

/** Generates random credentials, retrying until OpenSSL can load them. */
function fuzzCredentials(signer: PermissiveCA): tls.SecureContextOptions {
  for (;;) {
    const { cert, key } = signer.issue(fuzzParts());
    const maxVersion = oneOf<tls.SecureVersion>('TLSv1.2', 'TLSv1.3');
    const options = { cert: cert + some(2, fuzzIssuer).join(''), key, maxVersion };
    try {
      tls.createSecureContext(options);
      return options;
    } catch {
      // Try again.
    }
  }
}

function waitForClose(socket: net.Socket): Promise<unknown> {
  return new Promise((end) => socket.on('error', end).on('close', end).resume());
}

async function listen(server: net.Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return joinHostPort('127.0.0.1', Object(server.address()).port);
}

function expectShort(text: unknown): void {
  expect(String(text)).toMatch(/^\P{Cc}{0,1100}$/u);
}

/** Creates a layer that closes every new connection, plus a member connection that must survive. */
async function newTarget(options: Partial<TLSOptions>) {
  const log = new CapturingLogger();
  const settings = { ...member, minVersion: 'TLSv1.2', logger: log, ...options } as const;
  const layer = await newTLSStreamLayer('127.0.0.1:0', null, settings);
  onTestFinished(() => layer.close());
  const calling = await layer.dial(layer.addr(), GENEROUS_MS);
  const called = await layer.accept();
  const receiver = new Receiver(called);
  const accepted: (string | undefined)[] = [];
  const acceptAll = async (): Promise<void> => {
    for (;;) {
      const connection = await layer.accept(true);
      accepted.push(connection.origin?.kind);
      connection.destroy();
    }
  };
  acceptAll().catch(() => {});
  // OpenSSL shares one error queue across connections, so interleave member writes with attacks.
  const write = () => void calling.write(Buffer.from('.'));
  const finish = async (): Promise<void> => {
    calling.end();
    expect(await receiver.text).toBe('.'.repeat(ROUNDS));
    called.destroy();
    (await layer.dial(layer.addr(), GENEROUS_MS)).destroy();
    for (const { fields } of log.lines) expectShort(Object(fields['error']).message);
  };
  return { layer, accepted, write, finish };
}

const SETTINGS: [string, Partial<TLSOptions>][] = [
  ['only a CA', {}],
  ['serverName and readerCA', { serverName: 'raft.internal', readerCA: readers.pem }],
  ['an allowedNames list', { allowedNames: ['a.internal', 'raft.internal'] }],
  [
    'an allowedNames function',
    { allowedNames: ({ subject }) => String(subject.CN).startsWith('h') },
  ],
];

it.each(SETTINGS)('survives fuzzed client certificates with %s', async (_, options) => {
  const { layer, accepted, write, finish } = await newTarget(options);
  let acceptedCount = 0;
  for (let round = 0; round < ROUNDS; round += 1) {
    const signer = oneOf(trustedCA, readers, forger);
    const socket = tls.connect({
      ...splitHostPort(layer.addr()),
      ...fuzzCredentials(signer),
      servername: `a${fuzzText().toString('latin1', 0, 100)}`,
      ALPNProtocols: some(3, () => `a${fuzzText().toString('latin1', 0, 100)}`),
      rejectUnauthorized: false,
    });
    await waitForClose(socket);
    socket.destroy();
    for (const kind of accepted.splice(0)) {
      acceptedCount += 1;
      if (kind === 'member') expect(signer).toBe(trustedCA);
      else expect(signer).not.toBe(forger);
    }
    write();
  }
  await finish();
  // Some fuzzed certificates must be valid, or the name checks would never run.
  if (options.allowedNames === undefined) expect(acceptedCount).toBeGreaterThan(0);
});

it.each(SETTINGS)('survives fuzzed server certificates with %s', async (_, options) => {
  const { layer, write, finish } = await newTarget(options);
  for (let round = 0; round < ROUNDS; round += 1) {
    const signer = oneOf(trustedCA, trustedCA, forger);
    const server = tls.createServer(fuzzCredentials(signer), (socket) => void waitForClose(socket));
    const address = await listen(server);
    const connection = await layer.dial(address, GENEROUS_MS).catch((error) => {
      expect(error.code).toBe('ERR_DIAL');
      expect(error.message).not.toContain('i/o timeout');
    });
    if (connection !== undefined) expect(signer).toBe(trustedCA);
    connection?.destroy();
    server.close();
    write();
  }
  await finish();
});

it('survives corrupt or truncated handshakes on both ends', async () => {
  const { layer, write, finish } = await newTarget({});
  const proxy = net.createServer((near) => {
    const far = net.connect(splitHostPort(layer.addr()));
    let intactChunks = upTo(3);
    const pass = (from: net.Socket, to: net.Socket): void => {
      void waitForClose(from).then(() => to.destroy());
      from.on('data', (chunk: Buffer) => {
        if (to.writableEnded) return;
        intactChunks -= 1;
        if (intactChunks >= 0) to.write(chunk);
        else if (upTo(4) === 0) to.resetAndDestroy();
        else to.end(oneOf(corrupt(chunk), Buffer.concat([chunk, noise(50)])), () => from.destroy());
      });
    };
    pass(near, far);
    pass(far, near);
  });
  onTestFinished(() => void proxy.close());
  const address = await listen(proxy);
  const old = { ...member, ...splitHostPort(address), maxVersion: 'TLSv1.2' } as const;
  for (let round = 0; round < ROUNDS; round += 1) {
    const connection = await layer.dial(address, GENEROUS_MS).catch((error) => {
      expect(error.code).toBe('ERR_DIAL');
    });
    connection?.destroy();
    // TLS 1.2 sends certificates in plaintext, so the corruption reaches the certificate parser.
    const socket: tls.TLSSocket = tls.connect(old, () => socket.end());
    await waitForClose(socket);
    socket.destroy();
    write();
  }
  await finish();
});
