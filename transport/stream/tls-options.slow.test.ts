import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import tls from 'node:tls';
import { inspect } from 'node:util';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { splitHostPort } from './socket-address.ts';
import type { TLSRole } from './tls-options.ts';
import { newTLSStreamLayer, type TLSOptions, type TLSStreamLayer } from './tls-stream-layer.ts';

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const ca = await TestCA.create('ours');
const otherCA = await TestCA.create('theirs');
const firstCRL = await ca.revocations({ ageDays: 2, validDays: 60 });
const revoked = await ca.member();
const crl = await ca.revocations();
const expiredCRL = await ca.revocations({ ageDays: 2, validDays: -1 });
const otherCRL = await otherCA.revocations();
const manyNames = (count: number) =>
  Array.from({ length: count }, (_, i) => `${i}.`.padEnd(60, 'x'));
const member = await ca.member({ names: ['raft'] });

async function open(options: TLSOptions, role: TLSRole = 'member'): Promise<TLSStreamLayer> {
  const settings = { logger: silentLogger, ...options };
  const layer = await newTLSStreamLayer('127.0.0.1:0', null, settings, role);
  onTestFinished(() => layer.close());
  return layer;
}

/** True if a server with these options accepts the client's certificate. */
async function accepts(options: TLSOptions, client: TLSOptions): Promise<boolean> {
  return isAcceptedBy(await open(options), client);
}

async function isAcceptedBy(layer: TLSStreamLayer, { cert, key }: TLSOptions): Promise<boolean> {
  const { host, port } = splitHostPort(layer.addr());
  const socket = tls.connect({ host, port, cert, key, rejectUnauthorized: false });
  const isAccepted = await new Promise<boolean>((resolve) => {
    socket.on('error', () => {}).resume();
    socket.on('close', () => resolve(false));
    layer.accept().then(
      () => resolve(true),
      () => {},
    );
  });
  socket.destroy();
  return isAccepted;
}

const daysLeft = (layer: TLSStreamLayer) =>
  Math.round((layer.certificateExpiry.getTime() - Date.now()) / 86_400_000);

describe('loading TLS options', async () => {
  const pkcs8 = { type: 'pkcs8', format: 'pem' } as const;
  const ed25519Key = generateKeyPairSync('ed25519').privateKey.export(pkcs8);
  const encryption = { cipher: 'aes-256-cbc', passphrase: 'secret' };
  const encryptedKey = createPrivateKey(member.key).export({ ...pkcs8, ...encryption });

  it.each<[string, object, string]>([
    ['an unknown option', { servername: 'raft' }, 'did you mean serverName?'],
    ['allowedNames that is not a list', { allowedNames: 'raft' }, 'tls.allowedNames must be'],
    ['a path in place of a CRL', { crl: 'crl.pem' }, 'crl must be complete CRLs'],
    ['a truncated CRL', { crl: crl + otherCRL.slice(0, 90) }, 'crl must be complete CRLs'],
    [
      'a truncated CA bundle',
      { ca: `${ca.pem}\n${otherCA.pem.slice(0, 90)}` },
      'ca contains an incomplete',
    ],
    ['a key of another type', { key: ed25519Key }, 'key does not belong to the first certificate'],
    ['swapped cert and key', { cert: member.key, key: member.cert }, 'cert and key are swapped'],
    ['a path in place of cert', { cert: 'tls.crt' }, 'cert contains no PEM certificate'],
    ['a path in place of key', { key: 'tls.key' }, 'key contains no PEM private key'],
    ['a missing passphrase', { key: encryptedKey }, 'passphrase is missing or incorrect'],
    [
      'a wrong passphrase',
      { key: encryptedKey, passphrase: 'x' },
      'passphrase is missing or incorrect',
    ],
    ['a revoked certificate', { ...revoked, crl }, 'CERT_REVOKED'],
    ['an expired CRL', { crl: expiredCRL }, 'CRL_HAS_EXPIRED'],
    ["only another CA's CRL", { crl: otherCRL }, 'UNABLE_TO_GET_CRL'],
    ['an expired certificate', await ca.member({ validDays: -1 }), 'has not expired'],
    ['a curve that TLS 1.3 lacks', await ca.member({ curve: 'secp256k1' }), 'HANDSHAKE_FAILURE'],
    ['the wrong CA', { ca: otherCA.pem }, 'is signed by a configured CA'],
    ['the wrong name', { serverName: 'web' }, 'expected a certificate for web'],
    ['a client-only certificate', await ca.member({ usages: [CLIENT_AUTH] }), 'both server and'],
    ['a server-only certificate', await ca.member({ usages: [SERVER_AUTH] }), 'both server and'],
    [
      'a chain that is too long',
      await ca.member({ names: manyNames(170) }),
      'a shorter certificate',
    ],
  ])('rejects %s at startup and on renewal', async (_what, options, message) => {
    const bad = { ...member, ...options };
    await expect(open(bad)).rejects.toMatchObject({
      code: 'ERR_INVALID_CONFIG',
      message: expect.stringContaining(message),
    });
    const layer = await open(member);
    expect(() => layer.setCredentials(bad)).toThrow(message);
    const ends = await Promise.all([layer.accept(), layer.dial(layer.addr(), 0)]);
    for (const end of ends) end.destroy();
  });

  it('accepts a large certificate that fits in a handshake', async () => {
    const large = await ca.member({ names: manyNames(110) });
    expect(await accepts(large, large)).toBe(true);
  });

  it('lets a client use a client-only certificate from another CA', async () => {
    const reader = { ...(await otherCA.member({ usages: [CLIENT_AUTH] })), ca: ca.pem };
    const client = await open({ ...reader, serverName: 'raft' }, 'client');
    const server = await open({ ...member, readerCA: otherCA.pem });
    const ends = await Promise.all([server.accept(true), client.dial(server.addr(), 0)]);
    for (const end of ends) end.destroy();
  });

  it('rejects a renewal that no longer matches allowedNames', async () => {
    const renewal = await ca.member({ names: ['web'] });
    const layer = await open({ ...member, allowedNames: ['raft'] });
    expect(() => layer.setCredentials(renewal)).toThrow('for one of allowedNames');
    (await open({ ...member, allowedNames: ['another-member'] })).setCredentials(renewal);
  });

  it('rejects a renewal that no longer matches the advertised host', async () => {
    const layer = await newTLSStreamLayer('127.0.0.1:0', 'raft:1', member);
    onTestFinished(() => layer.close());
    const renewal = await ca.member({ names: ['web'] });
    expect(() => layer.setCredentials(renewal)).toThrow('expected a certificate for raft');
  });

  it('quotes no part of a key or passphrase', async () => {
    const layer = await open(member);
    const key = String(member.key);
    const secret = key.split('\n')[1] ?? '';
    const mistakes = [{ ca: key }, { cert: key }, { crl: key }, { key: secret }, { key: [secret] }];
    const all = [...mistakes, { passphrase: 987_654_321 }].map((one) => ({ ...member, ...one }));
    for (const options of [...all, secret]) {
      const error = await (async () =>
        Reflect.apply(layer.setCredentials, layer, [options]))().catch((thrown: unknown) => thrown);
      expect(error).toMatchObject({ code: 'ERR_INVALID_CONFIG' });
      expect(inspect(error)).not.toContain(secret.slice(0, 12));
      expect(inspect(error)).not.toContain('987654321');
    }
  });
});

describe('CRLs', () => {
  it.each([
    ['after an older edition', firstCRL + crl],
    ['before an older edition', crl + firstCRL],
    ["after another CA's", otherCRL + crl],
  ])('applies a CRL that is concatenated %s', async (_where, bundle) => {
    expect(await accepts({ ...member, crl: bundle }, revoked)).toBe(false);
    expect(await accepts({ ...member, crl: bundle }, member)).toBe(true);
  });

  it('reports a CRL that expires before the certificate, but not a superseded one', async () => {
    const warnings: string[] = [];
    const warn = (_fields: object, text: string) => void warnings.push(text);
    const brief = await otherCA.revocations({ validDays: 3, ageDays: 37 });
    const layer = await open({ ...member, crl: crl + brief, logger: { ...silentLogger, warn } });
    expect([daysLeft(layer), warnings]).toEqual([3, ['CRL expires soon']]);
    layer.setCredentials({ ...member, crl: expiredCRL + crl });
    expect(daysLeft(layer)).toBe(30);
  });

  it('gives a fresh short-lived CRL a warning time of its own', async () => {
    const warn = vi.fn();
    const fresh = await otherCA.revocations({ validDays: 5, ageDays: 0 });
    const layer = await open({ ...member, crl: crl + fresh, logger: { ...silentLogger, warn } });
    expect((layer.certificateWarning.getTime() - Date.now()) / 86_400_000).toBeCloseTo(4.5, 1);
    expect(warn).not.toHaveBeenCalled();
  });
});

describe('an intermediate CA', async () => {
  const root = await TestCA.create('root', 20);
  const [ours, sibling] = [await root.intermediate('raft'), await root.intermediate('web')];
  const crls = [await ours.revocations(), await root.revocations()];
  const issue = async (issuer: TestCA) => {
    const credentials = await issuer.member();
    return { ...credentials, cert: `${credentials.cert}\n${issuer.pem}` };
  };
  const [insider, outsider] = [await issue(ours), await issue(sibling)];

  it('is a trust anchor that does not accept its siblings', async () => {
    expect(await accepts(insider, insider)).toBe(true);
    expect(await accepts(insider, outsider)).toBe(false);
    expect(await accepts(insider, { ...outsider, cert: `${outsider.cert}\n${root.pem}` })).toBe(
      false,
    );
  });

  it('needs its root for revocation checks, and still does not accept its siblings', async () => {
    await expect(open({ ...insider, crl: crls })).rejects.toThrow('add the root CA to ca');
    const options = { ...insider, ca: [ours.pem, root.pem], crl: crls };
    expect(await accepts(options, insider)).toBe(true);
    expect(await accepts(options, outsider)).toBe(false);
  });

  it('is rejected once it has expired', async () => {
    const stale = await issue(await root.intermediate('stale', -1));
    await expect(open(stale)).rejects.toThrow('has not expired');
  });

  it('accepts no one if it had expired at startup', async () => {
    const stale = await issue(await root.intermediate('stale', -1));
    expect(await accepts({ ...insider, ca: [ours.pem, String(stale.ca)] }, stale)).toBe(false);
  });

  it.each(['incoming', 'outgoing'])('fails %s connections once it expires', async (direction) => {
    const brief = await issue(await root.intermediate('brief', 1));
    const layer = await open({ ...insider, ca: [ours.pem, String(brief.ca)] });
    const peer = await open({ ...brief, ca: root.pem });
    const connect = async () => {
      if (direction === 'incoming') return isAcceptedBy(layer, brief);
      const connection = await layer.dial(peer.addr(), 0).catch(() => null);
      connection?.destroy();
      return connection !== null;
    };
    expect(await connect()).toBe(true);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * 86_400_000 });
    onTestFinished(() => void vi.useRealTimers());
    expect(await connect()).toBe(false);
  });

  it('reports the expiry of a root above it', async () => {
    expect(daysLeft(await open({ ...insider, ca: [ours.pem, root.pem] }))).toBe(20);
  });
});
