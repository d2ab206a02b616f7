import { createPrivateKey, X509Certificate } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import type { PEM } from './read-tls-options.ts';
import { resolveTLSOptions } from './tls-options.ts';

const ca = await TestCA.create('ours');
const retired = await TestCA.create('retired');
const member = await ca.member({ names: ['raft'] });
const good = { ...member, readerCA: retired.pem, crl: await ca.revocations() };
const body = (pem: string) => pem.replace(/-----.*-----/g, '');

describe.each(['ca', 'readerCA', 'cert', 'key', 'crl'] as const)('%s', (option) => {
  const load = (save: (pem: string) => PEM) =>
    resolveTLSOptions({ ...good, [option]: save(String(good[option])) }, 'client');

  it.each<[string, (pem: string) => PEM]>([
    ['literal \\n', (pem) => pem.replaceAll('\n', '\\n')],
    ['indented', (pem) => pem.replace(/^/gm, '  ')],
    ['UTF-16', (pem) => Buffer.from(`\ufeff${pem}`, 'utf16le')],
    ['DER', (pem) => Buffer.from(body(pem), 'base64')],
    ['base64', (pem) => Buffer.from(pem).toString('base64')],
    ['line breaks were removed', (pem) => pem.replaceAll('\n', ' ')],
    ['lacks the BEGIN', body],
    ['commented out', (pem) => pem.replace(/^/gm, '# ')],
    ['empty', () => '\n'],
    ['not its path', () => 'certs/tls.pem'],
  ])('names the cause: %s', (cause, save) => {
    expect(() => load(save)).toThrow(cause);
  });

  it.each<[string, (pem: string) => PEM]>([
    ['CRLF and a byte order mark', (pem) => `\ufeff${pem.replaceAll('\n', '\r\n')}`],
    ['text around it', (pem) => `Bag Attributes\n    name: x\n${pem}\n# the end`],
    ['a block that is commented out', (pem) => `${pem.replace(/^/gm, '# ')}\n${pem}`],
  ])('accepts %s', (_, save) => {
    expect(load(save).chain.own.raw).toEqual(new X509Certificate(member.cert).raw);
  });
});

it.each([
  ['every line', retired.pem.replace(/^/gm, '#')],
  ['every line, with slashes', retired.pem.replace(/^/gm, '// ')],
  ['the first line', `# ${retired.pem}`],
])('does not trust a CA with a comment mark on %s', (_, commented) => {
  const { trustedCAs, context } = resolveTLSOptions({ ...member, ca: `${commented}\n${ca.pem}` });
  expect(trustedCAs.members.map(({ subject }) => subject)).toEqual(['CN=ours']);
  expect(context.ca).toHaveLength(1);
});

it.each(['secret', 'secret\n'])(
  'opens a key under %j with a passphrase from a file',
  (passphrase) => {
    const form = { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase } as const;
    const key = createPrivateKey(member.key).export(form);
    const { context } = resolveTLSOptions({ ...member, key, passphrase: 'secret\n' });
    expect(context.passphrase).toBe(passphrase);
  },
);

it('trims the names that peers must have', () => {
  const names = { serverName: 'raft\n', allowedNames: 'cli, raft'.split(',') };
  expect(resolveTLSOptions({ ...member, ...names })).toMatchObject({
    serverName: 'raft',
    allowedNames: ['cli', 'raft'],
  });
});
