import { afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import {
  newTLSStreamLayer,
  type TLSCredentials,
  type TLSOptions,
  type TLSStreamLayer,
} from './tls-stream-layer.ts';

let trustedCA: TestCA;
let untrustedCA: TestCA;
let member: TLSCredentials;

beforeAll(async () => {
  trustedCA = await TestCA.create('ours');
  untrustedCA = await TestCA.create('theirs');
  member = await trustedCA.member();
});

const open: TLSStreamLayer[] = [];
afterEach(async () => {
  for (const layer of open.splice(0)) await layer.close();
});

async function newLayer(options: Partial<TLSOptions> = {}): Promise<TLSStreamLayer> {
  const settings = { ...member, logger: silentLogger, ...options };
  const layer = await newTLSStreamLayer('127.0.0.1:0', null, settings);
  open.push(layer);
  return layer;
}

/** Asserts that `caller` can connect to `server`. */
async function expectConnects(caller: TLSStreamLayer, server: TLSStreamLayer): Promise<void> {
  const ends = await Promise.all([server.accept(), caller.dial(server.addr(), 5000)]);
  for (const end of ends) end.destroy();
}

describe('TLS credentials', () => {
  it('reports an expired cross-signed CA only if the handshake depends on it', async () => {
    const cert = `${member.cert}\n${(await untrustedCA.crossSign(trustedCA, -1)).pem}`;
    const layer = await newLayer({ cert });
    const plain = await newLayer();
    await expectConnects(plain, layer);
    expect(layer.certificateExpiry).toEqual(plain.certificateExpiry);
    await expect(newLayer({ cert, ca: untrustedCA.pem })).rejects.toThrow(
      'has not expired, got CN=ours, signed by CN=theirs',
    );
  });

  it('reports the expiry of the first presented signer, even if another lasts longer', async () => {
    const cert = `${member.cert}\n${(await untrustedCA.crossSign(trustedCA, 1)).pem}`;
    const plain = await newLayer({ cert, ca: untrustedCA.pem });
    const layer = await newLayer({ cert: `${cert}\n${trustedCA.pem}`, ca: untrustedCA.pem });
    expect(layer.certificateExpiry).toEqual(plain.certificateExpiry);
  });

  it('uses rotated credentials for new connections', async () => {
    const a = await newLayer();
    const b = await newLayer();
    const other = await untrustedCA.member();
    b.setCredentials(other);
    await expect(a.dial(b.addr(), 5000)).rejects.toThrow(/certificate/);
    a.setCredentials(other);
    await expectConnects(a, b);
  });

  it('keeps the old credentials when the new key does not match the certificate', async () => {
    const a = await newLayer();
    const b = await newLayer();
    const { key } = await trustedCA.member();
    expect(() => a.setCredentials({ ...member, key })).toThrow(/matching PEM pair/);
    await expectConnects(a, b);
  });

  it('keeps the old credentials when members would reject the new certificate', async () => {
    const named = { names: ['raft.internal'] };
    const layer = await newLayer({
      ...(await trustedCA.member(named)),
      serverName: 'raft.internal',
    });
    const { certificateExpiry } = layer;
    for (const [credentials, expected] of [
      [await trustedCA.member({ ...named, validDays: -1 }), 'that has not expired'],
      [
        { ...(await untrustedCA.member(named)), ca: trustedCA.pem },
        'that is signed by a configured CA',
      ],
      [member, 'for raft.internal'],
    ] as const) {
      expect(() => layer.setCredentials(credentials)).toThrow(`a certificate ${expected}, got`);
    }
    expect(layer.certificateExpiry).toEqual(certificateExpiry);
    await expectConnects(layer, layer);
  });

  it('logs daily from 14 days before expiry until the certificate is renewed', async () => {
    const expiring = await trustedCA.member({ validDays: 20, ageDays: 345 });
    const shortLivedCA = await TestCA.create('brief', 30, 335);
    const renewal = await shortLivedCA.member();
    const levels: string[] = [];
    const note = (level: string) => () => void levels.push(level);
    vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const logger = { ...silentLogger, warn: note('warn'), error: note('error') };
    const layer = await newLayer({ ...expiring, logger });
    const levelsLoggedOver = (days: number) =>
      vi.advanceTimersByTime(days * 86_400_000) && levels.splice(0);
    expect(levelsLoggedOver(5.5)).toEqual([]);
    expect(levelsLoggedOver(14)).toEqual(Array(14).fill('warn'));
    expect(levelsLoggedOver(2)).toEqual(['error', 'error']);
    // The new certificate is valid for months, but its CA expires soon.
    layer.setCredentials(renewal);
    layer.setCredentials(renewal);
    expect(levelsLoggedOver(0.5)).toEqual(['warn']);
    await layer.close();
    layer.setCredentials(renewal);
    levels.length = 0;
    expect(levelsLoggedOver(5)).toEqual([]);
  });

  it('warns about a 24-hour certificate only in its last 2.4 hours', async () => {
    const daily = await trustedCA.member({ validDays: 1, ageDays: 0 });
    vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const warn = vi.fn();
    const layer = await newLayer({ ...daily, logger: { ...silentLogger, warn } });
    const warningMs = layer.certificateWarning.getTime();
    expect((layer.certificateExpiry.getTime() - warningMs) / 3_600_000).toBeCloseTo(2.4);
    vi.advanceTimersByTime(warningMs - Date.now() - 1);
    expect(warn).not.toHaveBeenCalled();
    vi.advanceTimersByTime(1);
    expect(warn).toHaveBeenCalledOnce();
  });

  it('warns once about an old CA although a fresh certificate expires first', async () => {
    const oldCA = await TestCA.create('old', 10, 355);
    const daily = await oldCA.member({ validDays: 1, ageDays: 0 });
    const warn = vi.fn();
    const cert = `${daily.cert}\n${oldCA.pem}`;
    const layer = await newLayer({ ...daily, cert, logger: { ...silentLogger, warn } });
    const daysUntil = (time: Date) => Math.round((time.getTime() - Date.now()) / 86_400_000);
    expect([layer.certificateWarning, layer.certificateExpiry].map(daysUntil)).toEqual([-4, 1]);
    expect(warn).toHaveBeenCalledExactlyOnceWith(
      expect.objectContaining({ certificate: expect.stringMatching(/^CN=old,/) }),
      'certificate expires soon',
    );
  });

  it.each<[string, Partial<TLSOptions>, RegExp]>([
    [
      'an empty ca, which would trust the system CAs',
      { ca: '' },
      /^ca must be a certificate in PEM/,
    ],
    ['an empty CA list', { ca: [] }, /^ca must contain at least one CA/],
    ['a CA that is not PEM', { ca: ['x'] }, /^ca must be a certificate in PEM/],
    ['an empty certificate', { cert: '' }, /^cert and key must be a matching PEM pair/],
    ['an empty key', { key: '' }, /^cert and key must be a matching PEM pair/],
    ['a handshakeTimeout of 0', { handshakeTimeout: 0 }, /^handshakeTimeout must be more than 0/],
    [
      'a handshakeTimeout of NaN',
      { handshakeTimeout: Number.NaN },
      /^tls.handshakeTimeout must be a/,
    ],
  ])('rejects %s', async (_what, options, message) => {
    await expect(newLayer(options)).rejects.toMatchObject({
      code: 'ERR_INVALID_CONFIG',
      message: expect.stringMatching(message),
    });
  });
});
