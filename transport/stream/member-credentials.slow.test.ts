import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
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
import { silentLogger } from '../../internal/log/logger.ts';
import { splitHostPort } from './socket-address.ts';
import type { TLSRole } from './tls-options.ts';
import { newTLSStreamLayer, type TLSOptions, type TLSStreamLayer } from './tls-stream-layer.ts';

const root = new PermissiveCA('root');
const SPIFFE_ID = 'spiffe://example.org/raft';
const URI = der(0x86, SPIFFE_ID);
const NO_COMMON_NAME = der(0x30, der(0x31, der(0x30, oid('55040a'), der(0x0c, 'SPIRE'))));
const [SERVER_AUTH, CLIENT_AUTH] = [oid('2b06010505070301'), oid('2b06010505070302')];
const [DIGITAL_SIGNATURE, KEY_ENCIPHERMENT] = [0x80, 0x20];
const NETSCAPE_SERVER_ONLY = extension('6086480186f8420101', der(0x03, Uint8Array.of(0, 0x40)));

const dns = (name: string) => der(0x82, name);
const commonName = (name: string) => nameOf(der(0x0c, name));
const altNames = (...names: Buffer[]) => extension(ALT_NAMES, der(0x30, ...names));
const usages = (...ids: Buffer[]) => extension('551d25', der(0x30, ...ids));
const keyUsage = (bits: number) => extension('551d0f', der(0x03, Uint8Array.of(0, bits)));
const withExtensions = (...more: Buffer[]) => ({ extensions: [altNames(LOOPBACK), ...more] });
const caWith = (more: Buffer) => ({ extensions: [CA_EXTENSION, more] });
const named = (subject: Buffer, ...names: Buffer[]) =>
  root.issue({ subject, extensions: [names.length > 0 ? altNames(...names) : keyUsage(0x80)] });

function validFrom(timeMs: number): CertificateParts {
  const start = new Date(timeMs).toISOString().replace(/\.\d+|[-:T]/g, '');
  return { validity: der(0x30, der(0x18, start), der(0x18, '29990101000000Z')) };
}

function withKeys(
  { publicKey, privateKey }: Record<'publicKey' | 'privateKey', KeyObject>,
  ...more: Buffer[]
) {
  const parts = { publicKey: publicKey.export({ type: 'spki', format: 'der' }) };
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' });
  return { ...root.issue({ ...parts, ...withExtensions(...more) }), key };
}

/** Issues credentials from a new intermediate CA. They trust the root. */
function belowIntermediate(parts: CertificateParts = {}) {
  const issuer = new PermissiveCA('intermediate', parts, root);
  const leaf = issuer.issue();
  return { ...leaf, cert: leaf.cert + issuer.pem, ca: root.pem, leaf };
}

function chainOf(parts: CertificateParts = {}): TLSOptions {
  const { ca, cert, key } = belowIntermediate(parts);
  return { ca, cert, key };
}

async function open(options: TLSOptions, role: TLSRole = 'member'): Promise<TLSStreamLayer> {
  const settings = { logger: silentLogger, ...options };
  const layer = await newTLSStreamLayer('127.0.0.1:0', null, settings, role);
  onTestFinished(() => layer.close());
  return layer;
}

async function connect(from: TLSStreamLayer, to: TLSStreamLayer, host = '127.0.0.1') {
  const address = `${host}:${splitHostPort(to.addr()).port}`;
  for (const end of await Promise.all([to.accept(), from.dial(address, 0)])) end.destroy();
}

const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
const ec = (namedCurve: string) => generateKeyPairSync('ec', { namedCurve });
const soon = validFrom(Date.now() + 240_000);
const validSoon = (more: Buffer) => root.issue({ ...soon, ...withExtensions(more) });
const tomorrow = validFrom(Date.now() + 86_400_000);

describe('credentials with which members cannot connect', () => {
  const NO_HOST = 'matches no host';
  const PURPOSE = 'both server and client authentication';
  it.each<[string, TLSOptions, string]>([
    ['only a URI', { ...named(NO_COMMON_NAME, URI), allowedNames: () => true }, NO_HOST],
    ['only a URI, and an empty subject', named(der(0x30), URI), NO_HOST],
    ['an IP address as the only common name', named(commonName('127.0.0.1')), NO_HOST],
    ['a common name that is not a host name', named(commonName('Raft member')), NO_HOST],
    ['a wildcard that matches nothing', named(NO_COMMON_NAME, dns('*')), NO_HOST],
    ['a key that may not sign', withKeys(rsa, keyUsage(KEY_ENCIPHERMENT)), PURPOSE],
    ['a Netscape type of server', root.issue(withExtensions(NETSCAPE_SERVER_ONLY)), PURPOSE],
    ['a server-only intermediate CA', chainOf(caWith(usages(SERVER_AUTH))), PURPOSE],
    ['a client-only intermediate CA', chainOf(caWith(usages(CLIENT_AUTH))), PURPOSE],
    ['a server-only root', new PermissiveCA('web', caWith(usages(SERVER_AUTH))).issue(), PURPOSE],
    ['an intermediate CA that is valid from tomorrow', chainOf(tomorrow), 'is already valid'],
    ['a root that is valid from tomorrow', new PermissiveCA('new', tomorrow).issue(), 'is already'],
    ['a server-only certificate that is valid soon', validSoon(usages(SERVER_AUTH)), PURPOSE],
    ['a key that may not sign and is valid soon', validSoon(keyUsage(KEY_ENCIPHERMENT)), PURPOSE],
    [
      'a server-only intermediate CA that is valid soon',
      chainOf({ ...soon, ...caWith(usages(SERVER_AUTH)) }),
      PURPOSE,
    ],
    ['a subject that is not text', root.issue({ subject: nameOf(der(0x30)) }), 'is not text'],
    [
      'an asynchronous allowedNames',
      Object.assign(root.issue(), Object({ allowedNames: async () => true })),
      'got a promise',
    ],
  ])('are rejected at startup and on renewal: %s', async (_what, options, text) => {
    const error = { code: 'ERR_INVALID_CONFIG', message: expect.stringContaining(text) };
    await expect(open(options)).rejects.toMatchObject(error);
    const layer = await open(root.issue());
    expect(() => layer.setCredentials(options)).toThrow(expect.objectContaining(error));
    await connect(layer, layer);
  });
});

describe('credentials with which members can connect', () => {
  const serverOnlyAnchor = belowIntermediate(caWith(usages(SERVER_AUTH))).leaf;
  it.each<[string, TLSOptions, string?]>([
    ['only an IP address', named(NO_COMMON_NAME, LOOPBACK)],
    ['an empty subject', named(der(0x30), LOOPBACK)],
    ['a DNS name that is not advertised', named(NO_COMMON_NAME, dns('localhost')), 'localhost'],
    ['only a common name', named(commonName('localhost')), 'localhost'],
    ['a URI and a common name', named(commonName('localhost'), URI), 'localhost'],
    ['a common name as serverName', { ...named(commonName('raft')), serverName: 'raft' }],
    ['a wildcard', { ...named(NO_COMMON_NAME, dns('*.raft.test')), serverName: 'a.raft.test' }],
    ['an IP address as serverName', { ...root.issue(), serverName: '127.0.0.1' }],
    ['an allowedNames list', { ...root.issue(), allowedNames: ['other', '127.0.0.1'] }],
    [
      'a URI that allowedNames checks, and an IP address',
      {
        ...named(NO_COMMON_NAME, URI, LOOPBACK),
        allowedNames: ({ subjectaltname = '' }) => subjectaltname.includes(SPIFFE_ID),
      },
    ],
    ['an intermediate CA', chainOf()],
    ['an intermediate CA for both usages', chainOf(caWith(usages(SERVER_AUTH, CLIENT_AUTH)))],
    ['a server-only intermediate CA that is the trust anchor', serverOnlyAnchor],
    [
      'an unrelated future CA',
      { ...root.issue(), ca: [new PermissiveCA('new', tomorrow).pem, root.pem] },
    ],
    ['a reader CA', { ...chainOf(), readerCA: new PermissiveCA('readers').pem }],
    ['an RSA key', withKeys(rsa, keyUsage(DIGITAL_SIGNATURE | KEY_ENCIPHERMENT))],
    ['a P-256 key', withKeys(ec('P-256'), keyUsage(DIGITAL_SIGNATURE))],
    ['a P-384 key', withKeys(ec('P-384'), usages(SERVER_AUTH, CLIENT_AUTH))],
    ['TLS 1.2 as the oldest version', { ...root.issue(), minVersion: 'TLSv1.2' }],
  ])('are accepted at startup and on renewal: %s', async (_what, options, host) => {
    const [a, b] = [await open(options), await open(options)];
    await connect(a, b, host);
    a.setCredentials(options);
    await connect(b, a, host);
  });

  it('may have allowedNames that lists only the other member', async () => {
    const member = (own: string, other: string) =>
      open({ ...named(NO_COMMON_NAME, LOOPBACK, dns(own)), allowedNames: [other] });
    await connect(await member('a', 'b'), await member('b', 'a'));
  });

  it.each([
    ['a wildcard', named(NO_COMMON_NAME, dns('*.raft.test'))],
    ['an IPv6 address', named(NO_COMMON_NAME, der(0x87, Buffer.alloc(16, 0x20)))],
    ['a CA whose clock is slightly ahead', root.issue(soon)],
    ['a signing key that is valid soon', validSoon(keyUsage(DIGITAL_SIGNATURE))],
  ])('may have %s', async (_what, options) => {
    await expect(open(options)).resolves.toBeDefined();
  });
});

describe.each(['bun', 'deno', 'electron'])('on %s', (runtime) => {
  it.each<TLSRole>(['member', 'client'])('a %s refuses to start', async (role) => {
    const versions = { ...process.versions, [runtime]: '1.0.0' };
    const spy = vi.spyOn(process, 'versions', 'get').mockReturnValue(versions);
    const opening = open(root.issue(), role);
    spy.mockRestore();
    await expect(opening).rejects.toMatchObject({ code: 'ERR_UNSUPPORTED_PLATFORM' });
  });
});
