// Follows docs/operations/kubernetes.md in order, while clients write through the Service.
import { execFile } from 'node:child_process';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, afterEach, expect, it } from 'vitest';
import type { Diagnosis } from '../../addons/admin/diagnosis/diagnosis-types.ts';
import { codeBlocks } from '../documentation/code-blocks.ts';
import { TestCA } from '../fixtures/certificates.ts';
import { readText } from '../lint/source-tree.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { Writers } from '../processes/cluster/writers.ts';

// These tests delete volumes, so they must never reach a developer's own cluster.
const { KUBE_PROJECT = '' } = process.env;
if (KUBE_PROJECT === '') throw new Error('run these tests with `npm run test:kubernetes`');

const MANIFEST = join(KUBE_PROJECT, 'raft-kv/kubernetes.yaml');
const APPLY = 'kubectl apply -f raft-kv/kubernetes.yaml';
const PODS = ['kv-0', 'kv-1', 'kv-2'];
/** Makes `healthy` give up after one attempt. */
const IMPATIENT = 'seq() { echo 1; }';

/** Returns the section of an operations page whose heading starts with `title`. */
function section(title: string, page = 'kubernetes'): string {
  const sections = readText(`docs/operations/${page}.md`).split(/^##? /m);
  return sections.find((text) => text.startsWith(title)) ?? '';
}

function block(title: string, index = 0, page = 'kubernetes'): string {
  const found = codeBlocks(page, section(title, page))[index];
  if (found === undefined) throw new Error(`"${title}" has no block ${index}`);
  return found.text;
}

/** Returns the command in a section's text that begins with `start`, for the given pod. */
function inline(title: string, start: string, pod = ''): string {
  const found = new RegExp(`\`(${start}[^\`]*)\``).exec(section(title))?.[1];
  if (found === undefined) throw new Error(`"${title}" has no command "${start}"`);
  return found.replaceAll('POD', pod);
}

/** What the operator's shell has defined so far. */
let definitions = block('Kubernetes');

async function run(...lines: string[]): Promise<string> {
  const args = ['-c', [definitions, ...lines].join('\n')];
  const { stdout } = await promisify(execFile)('bash', args, { cwd: KUBE_PROJECT }).catch(
    (error) => {
      throw new Error(`${lines.join('\n')}\n${error.stdout}${error.stderr}`);
    },
  );
  return stdout.trim();
}

function edit(pattern: RegExp, replacement: string): void {
  const text = readFileSync(MANIFEST, 'utf8');
  expect(text).toMatch(pattern);
  writeFileSync(MANIFEST, text.replace(pattern, replacement));
}

function setSize(size: number): void {
  const addresses = Array.from({ length: size }, (_, n) => `kv-${n}.$(PEERS):8400`);
  edit(/replicas: \d/, `replicas: ${size}`);
  edit(/--join=.*/, `--join=${addresses.join()}`);
}

async function get(objects: string, field: string): Promise<string[]> {
  const values = await run(`kubectl get ${objects} -o 'jsonpath={.items[*]${field}}'`);
  return values.split(' ');
}

const podUIDs = () => get('pods -l app=kv', '.metadata.uid');
const status = async (): Promise<Diagnosis> => JSON.parse(await run('status --json || true'));

/** Step 2 of the recovery. There is no terminal, so `--yes` answers the prompt. */
const recover = () => block('Recover').replace(/-it (.*)/, '$1 --yes');
/** Step 3 of the recovery. */
const resume = () => inline('Recover', APPLY);

async function write(host: string, key: string): Promise<boolean> {
  const response = await fetch(`http://${host}/kv${key}`, {
    method: 'PUT',
    body: '1',
    // A Service balances connections, not requests.
    headers: { connection: 'close' },
    signal: AbortSignal.timeout(10_000),
  });
  const text = await response.text();
  if (response.ok || response.status === 503) return response.ok;
  throw new Error(text);
}

async function keysAt(host: string): Promise<string[]> {
  const response = await fetch(`http://${host}:8400/kv`);
  const lines = (await response.text()).split('\n').slice(0, -1);
  expect(response.status).toBe(200);
  return lines.map((line) => `/${JSON.parse(line)[0]}`);
}

let services: string[] = [];
const writers = new Writers({ count: 2, pauseMs: 20, servers: () => services, write });

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') return console.log(await run('kubectl get pods; status; :'));
  await writers.waitForProgress(50);
  for (const host of await get('pods -l app=kv', '.status.podIP')) {
    await writers.compare(host, () => waitFor(`the keys at ${host}`, () => keysAt(host)));
  }
  const longestWait = `the longest wait was ${Math.round(writers.longestWaitMs)} ms`;
  console.log(
    `Every server has all ${writers.acknowledged.size} acknowledged writes; ${longestWait}.`,
  );
  writers.longestWaitMs = 0;
});
afterAll(() => writers.stop());

it('creates the cluster only on request, and only once', async () => {
  await run('kubectl label namespace default pod-security.kubernetes.io/enforce=restricted');
  edit(/^ +requiredDuringScheduling.*\n.*\n/m, '');
  await run(block('Create'));
  await waitFor('the pods', () =>
    run(...PODS.map((pod) => `kubectl logs ${pod} | grep listening &&`), ':'),
  );
  expect(await status()).toMatchObject({ leader: null });
  await waitFor('the cluster', () => sleep(2000).then(() => run(block('Create', 1))));
  await expect(run(block('Create', 1))).rejects.toThrow('already belongs to a cluster');
  const { clusterID } = await status();
  await run(block('Create'));
  expect(await status()).toMatchObject({ clusterID, health: 'HEALTHY' });
  await run(`kubectl exec kv-0 -- node -e 'fetch("http://kv/ready").then((r) => assert(r.ok))'`);
  services = await get('services --field-selector metadata.name=kv', '.spec.clusterIP');
});

// The cluster's network plugin ignores policies, so this evaluates the selectors instead.
it('has a network policy that admits only the servers to the Raft port', async () => {
  const { spec } = JSON.parse(await run('kubectl get networkpolicy kv -o json'));
  const labels = JSON.parse(await run(`kubectl get pod kv-0 -o 'jsonpath={.metadata.labels}'`));
  const [raftPort, httpPort] = await get(
    'pods -l app=kv',
    '.spec.containers[0].ports[*].containerPort',
  );
  const servers = { matchLabels: { app: labels.app } };
  expect(spec.podSelector).toEqual(servers);
  expect(spec.ingress).toEqual([
    { ports: [{ protocol: 'TCP', port: Number(raftPort) }], from: [{ podSelector: servers }] },
    { ports: [{ protocol: 'TCP', port: Number(httpPort) }], from: [{ podSelector: {} }] },
  ]);
});

it('stops restarting at a broken pod, and refuses steps that would cost the quorum', async () => {
  const [, ...others] = await podUIDs();
  edit(/--bind=/, '--broken=');
  await run(APPLY);
  // The first attempt stops after kv-0, and the second before it.
  await expect(run(IMPATIENT, block('Restart'))).rejects.toThrow('Stopped:');
  const uids = await podUIDs();
  await expect(run(IMPATIENT, block('Restart'))).rejects.toThrow('Stopped:');
  await expect(run(inline('Replace', 'remove', 'kv-1'))).rejects.toThrow('writes would stop');
  expect(await podUIDs()).toEqual(uids);
  expect(uids.slice(1)).toEqual(others);
  edit(/--broken=/, '--bind=');
  await run(`${APPLY} && kubectl delete pod kv-0 && healthy`);
});

it('restarts every pod', async () => {
  const before = await podUIDs();
  await run(block('Restart'));
  for (const uid of await podUIDs()) expect(before).not.toContain(uid);
});

it('grows to five servers, and shrinks to three but no further', async () => {
  setSize(5);
  await run(inline('Grow', 'healthy'));
  expect((await status()).servers).toHaveLength(5);
  await run(block('Grow or shrink'));
  setSize(3);
  await run(APPLY);
  await expect(run(block('Grow or shrink'))).rejects.toThrow('Expected replicas to be 5');
  expect((await status()).servers).toHaveLength(3);
  expect(await get('pvc', '.metadata.name')).toEqual(PODS.map((pod) => `data-${pod}`));
});

it('enables TLS', async () => {
  await run(block('Create certificates', 0, 'tls'));
  // OpenSSL 3.0 cannot backdate a certificate, so a second CA issues one that is due for renewal.
  const ca = await TestCA.create('backdated', 400, 100);
  const names = ['server.raft.internal'];
  const { cert, key } = await ca.member({ names, ageDays: 89, validDays: 1 });
  appendFileSync(join(KUBE_PROJECT, 'raft-ca.pem'), `${ca.pem}\n`);
  writeFileSync(join(KUBE_PROJECT, 'kv.pem'), String(cert));
  writeFileSync(join(KUBE_PROJECT, 'kv-key.pem'), String(key));
  edit(/# (?=- --tls)/g, '');
  await run(block('Enable TLS'), block('Enable TLS', 1));
  await expect(run('status')).rejects.toThrow();
  definitions += /TLS='[^']+'/.exec(block('Enable TLS', 1))?.[0];
});

it('renews a certificate that is about to expire', async () => {
  expect(await status()).toMatchObject({ health: 'AT RISK' });
  await run(block('Create certificates', 1, 'tls').replaceAll('10.0.0.1', 'kv'));
  await run(block('Enable TLS'), block('Restart'));
  expect(await status()).toMatchObject({ health: 'HEALTHY' });
});

it('replaces a volume', async () => {
  const [before] = (await status()).servers;
  await run(inline('Replace', 'remove', 'kv-0'));
  expect((await status()).servers.map(({ id }) => id)).not.toContain(before?.id);
});

it('refuses to recover a cluster that has a quorum', async () => {
  const { clusterID } = await status();
  await expect(run('SURVIVOR=kv-1', recover())).rejects.toThrow('refused:');
  await run(resume());
  const uids = await podUIDs();
  await run(resume());
  expect(await podUIDs()).toEqual(uids);
  expect(await status()).toMatchObject({ clusterID });
});

it('recovers from the loss of two volumes', async () => {
  const { clusterID, leader } = await status();
  // Only the leader is certain to have every acknowledged write.
  const survivor = PODS.find((pod) => leader?.startsWith(pod));
  const lost = PODS.filter((pod) => pod !== survivor);
  await Promise.all(lost.map((pod) => run(inline('Recover', 'kubectl delete pvc', pod))));
  await run(`SURVIVOR=${survivor}`, recover());
  await run(resume());
  expect((await status()).clusterID).not.toBe(clusterID);
});

it('takes a backup that restores the writes made before it', async () => {
  const before = new Set(writers.acknowledged.keys());
  await run(block('Back up'));
  await writers.waitForProgress(5);
  // Stop the writers, as the runbook says, and let their last requests finish.
  const [host = ''] = services.splice(0);
  await sleep(2000);
  await write(host, '/after-the-backup');
  await run(`kubectl cp kv-*.tar.gz kv-0:/data/backup.tar.gz &&
    kubectl exec kv-0 -- node_modules/.bin/quorate restore /data/backup.tar.gz 127.0.0.1:7400 \\
      --save-to /data/undo.tar.gz --yes $TLS && healthy`);
  expect((await fetch(`http://${host}/kv/after-the-backup`)).status).toBe(404);
  for (const key of writers.acknowledged.keys())
    if (!before.has(key)) writers.acknowledged.delete(key);
  services.push(host);
});
