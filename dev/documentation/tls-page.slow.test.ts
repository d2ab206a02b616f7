import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { newTLSStreamLayer } from '../../transport/index.ts';
import { needs } from '../fixtures/needs.ts';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { readText } from '../lint/source-tree.ts';
import { codeBlocks } from './code-blocks.ts';

const PAGE = 'docs/operations/tls.md';

it('creates certificates that members accept, with the configuration of macOS', async (context) => {
  needs(context, 'sh', 'openssl');
  const cwd = await temporaryDirectory(context.onTestFinished);
  const blocks = codeBlocks(PAGE, readText(PAGE)).filter(({ language }) => language === 'sh');
  const script = [
    // Unlike Debian's, this configuration does not mark a self-signed certificate as a CA.
    "printf '[req]\\ndistinguished_name=name\\n[name]\\n' > openssl.cnf",
    'export OPENSSL_CONF=openssl.cnf',
    ...blocks.map(({ text }) => text),
  ];
  execFileSync('sh', ['-ec', script.join('\n')], { cwd, stdio: 'pipe' });

  const read = (name: string) => readFileSync(join(cwd, `${name}.pem`));
  const tls = { ca: read('raft-ca'), cert: read('10.0.0.1'), key: read('10.0.0.1-key') };
  expect(new X509Certificate(tls.ca).ca).toBe(true);
  // Opening a layer makes a trial handshake, as a server and as a client.
  const open = (serverName: string) =>
    newTLSStreamLayer('127.0.0.1:0', null, { ...tls, serverName });
  await (await open('server.raft.internal')).close();
  await expect(open('other.internal')).rejects.toMatchObject({ code: 'ERR_INVALID_CONFIG' });
});
