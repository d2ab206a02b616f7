import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { transform } from 'esbuild';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { ROOT } from '../../dev/root.ts';
import { requestSnapshot } from '../demo/run.ts';
import { findPorts, NAMES, type Name, retry } from '../demo/servers.ts';
import { RaftServers } from './demo-servers.ts';
import { callPeer, IDLE_TIMEOUT_MS } from './http.ts';

const SERVER = new URL('../../dist/examples/raft-kv/server.js', import.meta.url);
const directory = mkdtempSync(join(tmpdir(), 'quorate-raft-kv-'));
const servers = new RaftServers(await findPorts(7501), directory, SERVER);

async function send(name: Name, method: string, path: string, body: BodyInit | null = null) {
  const response = await fetch(servers.url(name) + path, { method, body });
  return { status: response.status, text: Buffer.from(await response.arrayBuffer()).toString() };
}

/** Repeats a request that an election on a busy machine has interrupted. */
function sendUntilDecided(...request: Parameters<typeof send>) {
  return retry(async () => {
    const response = await send(...request);
    if (response.status === 503 || response.status === 504) throw new Error(response.text);
    return response;
  });
}

const allLogs = () => NAMES.map((name) => servers.log(name)).join('');

beforeAll(() => {
  // Only msgpackr's JavaScript decoder drops a byte order mark.
  vi.stubEnv('MSGPACKR_NATIVE_ACCELERATION_DISABLED', 'true');
  return servers.bootstrap();
});
beforeEach(async () => {
  for (const name of NAMES) await servers.ready(name);
});
afterAll(async () => {
  vi.unstubAllEnvs();
  await servers.close();
  rmSync(directory, { recursive: true });
});

it.each([
  ['__proto__', 'a\u2028b\n'],
  ['ä/?#%'.repeat(30), ''],
  ['byte order mark', `\ufeff${'x'.repeat(70)}`],
  ['largest', '\0'.repeat(2 ** 20)],
])('writes, reads and deletes an awkward record through followers (%#)', async (key, text) => {
  const path = `/kv/${encodeURIComponent(key)}`;
  expect((await sendUntilDecided('node2', 'PUT', path, text)).status).toBe(200);
  expect(await sendUntilDecided('node3', 'GET', path)).toEqual({ status: 200, text });
  await sendUntilDecided('node3', 'DELETE', path);
  expect((await sendUntilDecided('node2', 'GET', path)).status).toBe(404);
});

it('rejects bad input, even on the route for forwarded writes', async () => {
  const { id } = await servers.status('node1');
  for (const path of ['/kv', `/leader/apply?id=${id}`, '/join']) {
    for (const body of [
      '',
      '{',
      'null',
      '[]',
      '[1]',
      '[["a",1]]',
      '[["","a"]]',
      '[["\\ud800",""]]',
    ]) {
      expect((await send('node1', 'POST', path, body)).status, `${path} ${body}`).toBe(400);
    }
  }
  expect((await send('node1', 'PUT', '/kv/', 'a')).status).toBe(400);
  expect((await send('node1', 'PUT', '/kv/a', Uint8Array.of(0xff))).status).toBe(400);
});

it.each(['127.0.0.1:8001', 'localhost:8001'])(
  'rejects a --join list of only itself: %s',
  (list) => {
    const args = [
      fileURLToPath(SERVER),
      'init',
      '--data',
      join(directory, 'alone'),
      '--join',
      list,
    ];
    expect(String(spawnSync(process.execPath, args).stderr)).toContain('--join must list');
  },
);

it.each(['id', 'cluster'])('rejects a forwarded write that names another %s', async (field) => {
  const leader = await servers.leader('node1');
  const { id, clusterID } = await servers.status(leader);
  const query = new URLSearchParams({ id, cluster: clusterID, [field]: 'other' });
  expect((await send(leader, 'POST', `/leader/apply?${query}`, '[["a",null]]')).status).toBe(503);
});

it('keeps answering a peer that still forwards writes after SIGTERM', async () => {
  const leader = await servers.leader('node1');
  const { id, clusterID } = await servers.status(leader);
  const path = `/leader/apply?id=${id}&cluster=${clusterID}`;
  const { signal } = new AbortController();
  const forward = () =>
    callPeer(servers.httpAddress(leader), path, [['a', null]], signal).catch(String);
  const startMs = performance.now();
  await forward();
  const exited = servers.kill(leader, 'SIGTERM');
  onTestFinished(() => exited.then(() => servers.start(leader)));
  while (typeof (await forward()) !== 'string') await sleep(10);
  for (let i = 0; i < 5; i++) {
    await sleep(100);
    const reply = await forward();
    // On a slow machine, our connection may have expired, which allows the server to exit.
    if (performance.now() - startMs >= IDLE_TIMEOUT_MS) break;
    expect(reply).toMatch(/shutting down|not the leader|transfer in progress/);
  }
  expect(await exited).toBe(0);
});

/** Writes the files that the TLS guide's recipe reads. */
async function writeCredentials() {
  const { ca, cert, key } = await (await TestCA.create('raft')).member({
    names: ['server.raft.internal'],
  });
  writeFileSync(join(directory, 'raft-ca.pem'), String(ca));
  writeFileSync(join(directory, 'localhost.pem'), String(cert));
  writeFileSync(join(directory, 'localhost-key.pem'), String(key));
  return { ca: String(ca), cert: String(cert), key: String(key) };
}

const freePort = async () => Number(new URL(`http://${await freeAddress()}`).port);

it('serves TLS under its host name, and only with all three flags', async () => {
  const credentials = await writeCredentials();
  const [port, http] = [await freePort(), await freeAddress()];
  const args = [
    fileURLToPath(SERVER),
    '--data=tls',
    `--raft=localhost:${port}`,
    `--http=${http}`,
    `--join=${http},${await freeAddress()}`,
    '--tls-ca=raft-ca.pem',
    '--tls-cert=localhost.pem',
  ];
  expect(String(spawnSync(process.execPath, args, { cwd: directory }).stderr)).toContain(
    'TLS requires',
  );
  const child = spawn(process.execPath, [...args, '--tls-key=localhost-key.pem'], {
    cwd: directory,
  });
  onTestFinished(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
  });
  const status = await retry(() => fetch(`http://${http}/status`));
  expect(await status.json()).toMatchObject({ raftAddress: `localhost:${port}` });
  const socket = connect({ ...credentials, port, servername: 'server.raft.internal' });
  await once(socket, 'secureConnect');
  socket.destroy();
});

it("advertises the host name with the TLS guide's recipe", async () => {
  await writeCredentials();
  const port = await freePort();
  const page = readFileSync(join(ROOT, 'docs/operations/tls.md'), 'utf8');
  const recipe = /### Raft nodes.*?```ts(.*?)```/s.exec(page)?.[1] ?? '';
  const { code } = await transform(recipe.replaceAll('7400', `${port}`), { loader: 'ts' });
  const input = `${code}
    process.chdir(${JSON.stringify(directory)});
    const { transport } = await openTransport('localhost');
    console.log(transport.localAddr());
    await transport.close();`;
  const { stdout } = spawnSync(process.execPath, ['--input-type=module'], { cwd: ROOT, input });
  expect(String(stdout)).toBe(`localhost:${port}\n`);
});

it.each([
  ['is not joiner', { id: 'successor', clusterID: '', lastIndex: 0 }],
  ['belongs to another cluster', { id: 'joiner', clusterID: 'other', lastIndex: 2 }],
  ['has data of unknown origin', { id: 'joiner', clusterID: '', lastIndex: 1 }],
  [
    `is a member at ${servers.address('node1')}, but advertises 127.0.0.1:`,
    { id: 'node1', clusterID: '', lastIndex: 0 },
  ],
])('evicts no member for a server that %s', async (reason, status) => {
  const httpAddress = await freeAddress();
  const id = status.id === 'node1' ? (await servers.status('node1')).id : status.id;
  let raftAddress = '';
  const joiner = createServer((_request, response) => {
    response.end(JSON.stringify({ ...status, id, raftAddress }));
  });
  onTestFinished(() => void joiner.close());
  const { hostname, port } = new URL(`http://${httpAddress}`);
  await once(joiner.listen(Number(port), hostname), 'listening');
  await retry(async () => {
    raftAddress = servers.address((await servers.leader('node1')) === 'node2' ? 'node3' : 'node2');
    const body = JSON.stringify({ id: id === 'successor' ? 'joiner' : id, httpAddress });
    expect((await send('node2', 'POST', '/join', body)).text).toContain(reason);
  });
  expect(allLogs()).not.toContain('RemoveServer');
});

it('refuses a joiner with unknown data even if its Raft port is unreachable', async () => {
  const [httpAddress, raftAddress] = [await freeAddress(), await freeAddress()];
  const status = JSON.stringify({ id: 'joiner', clusterID: '', lastIndex: 1, raftAddress });
  const joiner = createServer((_request, response) => response.end(status));
  onTestFinished(() => void joiner.close());
  const { hostname, port } = new URL(`http://${httpAddress}`);
  await once(joiner.listen(Number(port), hostname), 'listening');
  await retry(async () => {
    const body = JSON.stringify({ id: 'joiner', httpAddress });
    expect((await send('node2', 'POST', '/join', body)).text).toContain('unknown origin');
  });
});

it('refuses to repeat init on a lost disk, and rejoins from a snapshot under a new ID', async () => {
  const records = Array.from({ length: 300 }, (_, i) => [`key${i}`, `\u2028é${i}`] as const);
  for (const record of records) await retry(() => servers.write('node1', [record]));
  for (const name of ['node2', 'node3'] as const) await requestSnapshot(servers.address(name));
  const { id } = await servers.status('node1');
  await servers.loseDisk('node1');
  await expect(servers.init('node1')).rejects.toThrow('already belongs to a cluster');
  await servers.start('node1');
  expect((await servers.status('node1')).id).not.toBe(id);
  expect(await servers.records('node1')).toEqual(new Map(records));
  expect(allLogs()).toContain(`command=RemoveServer server-id=${id}`);
  expect(servers.log('node1')).toContain('Installed remote snapshot');
});

it('exits with 0 on SIGTERM, and refuses init while the other servers are down', async () => {
  for (const name of NAMES) expect(await servers.kill(name, 'SIGTERM')).toBe(0);
  await servers.loseDisk('node1');
  await expect(servers.init('node1')).rejects.toThrow('cannot confirm that no cluster exists');
});
