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
  const sections = readText(`docs/operations/${page}.md`).split(/^##+ /m);
  return sections.find((text) => text.startsWith(title)) ?? '';
}

function block(title: string, index = 0, page = 'kubernetes'): string {
  // Blocks in numbered steps are indented.
  const found = codeBlocks(page, section(title, page).replace(/^ {3}/gm, ''))[index];
  if (found === undefined) throw new Error(`"${title}" has no block ${index}`);
  return found.text;
}

/** Returns the command in a section's text that begins with `start`, for the given pod. */
function inline(title: string, start: string, pod = ''): string {
  const found = new RegExp(`\`(${start}[^\`]*)\``).exec(section(title))?.[1];
  if (found === undefined) throw new Error(`"${title}" has no command "${start}"`);
  return found.replaceAll(/POD(\.\.\.)?/g, pod);
}

/** What the operator's shell has defined so far. */
const definitions = `${inline('Set up', 'source')}\n`;

async function run(...lines: string[]): Promise<string> {
  const args = ['-c', [definitions, ...lines].join('\n')];
  const { stdout } = await promisify(execFile)('bash', args, { cwd: KUBE_PROJECT }).catch(
    (error) => {
      // The script is not part of the message, where it would match the errors that it can print.
      throw new Error(`${error.stdout}${error.stderr}`, { cause: lines.join('\n') });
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
  const addresses = Array.from({ length: size }, (_, n) => `kv-${n}.$(PEERS):7400`);
  edit(/replicas: \d/, `replicas: ${size}`);
  edit(/--join=.*/, `--join=${addresses.join()}`);
}

async function get(objects: string, field: string): Promise<string[]> {
  const values = await run(`kubectl get ${objects} -o 'jsonpath={.items[*]${field}}'`);
  return values.split(' ');
}

const podUIDs = () => get('pods -l app=kv', '.metadata.uid');
const status = async (): Promise<Diagnosis> => JSON.parse(await run('status --json || true'));

/** There is no terminal, so `--yes` answers the prompt. */
const confirmed = (text: string) =>
  text.replace('exec -it', 'exec').replace('$TLS)', '$TLS) --yes');

const stopSurvivor = (pod: string) => run(`SURVIVOR=${pod}`, block('Recover from', 0));
const recover = (pod: string) => run(`SURVIVOR=${pod}`, confirmed(block('Recover from', 1)));
const resume = () => run(block('Recover from', 2));
const giveUpVolume = (pod: string) => run(inline('Give up', 'abandon', pod));

/** Returns a shell expression for the PID of a pod's server, in the node's PID namespace. */
const serverPID = (pod: string) => `$(pgrep -f '^node .*--name=${pod} ')`;

/** Retries while the pods are starting. */
const createCluster = () =>
  waitFor('the cluster', () => sleep(2000).then(() => run(block('Create', 2))));

/** OpenSSL 3.0 cannot backdate a certificate, so a second CA issues one that is due for renewal. */
async function issueOldCertificate(validDays: number): Promise<void> {
  const ca = await backdatedCA;
  const { cert, key } = await ca.member({
    names: ['server.raft.internal'],
    ageDays: 89,
    validDays,
  });
  writeFileSync(join(KUBE_PROJECT, 'kv.pem'), String(cert));
  writeFileSync(join(KUBE_PROJECT, 'kv-key.pem'), String(key));
}
const backdatedCA = TestCA.create('backdated', 400, 100);

async function renewSecret(): Promise<void> {
  await run(block('Create certificates', 1, 'tls').replaceAll('10.0.0.1', 'kv'));
  await run(block('Create'));
}

/** What a client sends, once the Secret exists. */
const credentials = { authorization: '' };

async function write(host: string, key: string): Promise<boolean> {
  const response = await fetch(`http://${host}/kv${key}`, {
    method: 'PUT',
    body: '1',
    // A Service balances connections, not requests.
    headers: { ...credentials, connection: 'close' },
    signal: AbortSignal.timeout(10_000),
  });
  const text = await response.text();
  if (response.ok || response.status === 503) return response.ok;
  throw new Error(text);
}

async function keysAt(host: string): Promise<string[]> {
  const response = await fetch(`http://${host}:8400/kv`, { headers: credentials });
  const lines = (await response.text()).split('\n').slice(0, -1);
  expect(response.status).toBe(200);
  return lines.map((line) => `/${JSON.parse(line)[0]}`);
}

let services: string[] = [];
const writers = new Writers({ count: 2, pauseMs: 20, servers: () => services, write });

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail')
    return console.log(
      await run('kubectl get pods,pvc; kubectl events --types Warning; status; :'),
    );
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
  await run(block('Create certificates', 0, 'tls'));
  appendFileSync(join(KUBE_PROJECT, 'raft-ca.pem'), `${(await backdatedCA).pem}\n`);
  await renewSecret();
  await run(block('Create', 1), inline('Create', APPLY));
  const token = await run(`kubectl get secret kv-token -o 'jsonpath={.data.token}'`);
  credentials.authorization = `Bearer ${atob(token)}`;
  await waitFor('the pods', () =>
    run(...PODS.map((pod) => `kubectl logs ${pod} | grep listening &&`), ':'),
  );
  expect(await status()).toMatchObject({ leader: null });
  await createCluster();
  await expect(run(block('Create', 2))).rejects.toThrow('already belongs to a cluster');
  const { clusterID } = await status();
  await run(block('Create'), block('Create', 1), inline('Create', APPLY));
  expect(await status()).toMatchObject({ clusterID, health: 'HEALTHY' });
  await run(`kubectl exec kv-0 -- node -e 'fetch("http://kv/ready").then((r) => assert(r.ok))'`);
  expect(await run(block('Size'))).toMatch(/RssAnon:\s+\d+ kB/);
  services = await get('services --field-selector metadata.name=kv', '.spec.clusterIP');
});

it('turns away a client without the token, and a CLI without a certificate', async () => {
  for (const path of ['/kv', '/status']) {
    expect((await fetch(`http://${services[0]}${path}`)).status).toBe(401);
  }
  await expect(run('TLS=', 'status')).rejects.toThrow('--tls-ca');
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
  await expect(run(IMPATIENT, block('Restart'))).rejects.toThrow(/Waiting: .*kv-0.*Stopped:/s);
  await expect(run(inline('Replace a lost', 'remove', 'kv-1'))).rejects.toThrow(
    'writes would stop',
  );
  expect(await podUIDs()).toEqual(uids);
  expect(uids.slice(1)).toEqual(others);
  // A second pod picks up the broken manifest, as after an eviction.
  await run('kubectl delete pod kv-1 && kubectl wait pod/kv-1 --for create');
  edit(/--broken=/, '--bind=');
  await run(inline('Roll back', APPLY), inline('Roll back', 'kubectl delete', 'kv-0 kv-1'));
});

it('stops at a pod that keeps crashing, but not at the crashes of a deleted pod', async () => {
  const crash = () => run(`kill -KILL ${serverPID('kv-0')}`);
  for (const count of [1, 2, 3]) {
    await crash();
    const restarted = `jsonpath={.status.containerStatuses[0].restartCount}=${count}`;
    await run(`kubectl wait pod/kv-0 --for '${restarted}' --timeout 2m`);
    await run('kubectl wait pod/kv-0 --for condition=Ready --timeout 2m');
  }
  await expect(run(IMPATIENT, block('Restart'))).rejects.toThrow('kv-0 has crashed repeatedly');
  // Delete the pod while its server is down, because a clean shutdown would clear the finding.
  await crash();
  await run(inline('Roll back', APPLY), inline('Roll back', 'kubectl delete', 'kv-0'));
  expect((await status()).findings).toContainEqual(expect.objectContaining({ code: 'crash-loop' }));
});

it('restarts every pod with the loop, and none with `kubectl rollout restart`', async () => {
  const before = await podUIDs();
  await run(`${inline('Restart', 'kubectl rollout restart')} statefulset kv`);
  const [generation] = await get('statefulsets', '.metadata.generation');
  await run(
    `kubectl wait statefulset/kv --for 'jsonpath={.status.observedGeneration}=${generation}'`,
  );
  await run('healthy');
  expect(await podUIDs()).toEqual(before);
  await run(block('Restart'));
  for (const uid of await podUIDs()) expect(before).not.toContain(uid);
});

it('grows to five servers, and shrinks to three but no further', async () => {
  setSize(5);
  await run(inline('Grow', 'healthy'));
  expect((await status()).servers).toHaveLength(5);
  await run(block('Shrink'));
  setSize(3);
  await run(APPLY);
  await expect(run(block('Shrink'))).rejects.toThrow('Expected replicas to be 5');
  expect((await status()).servers).toHaveLength(3);
  expect(await get('pvc', '.metadata.name')).toEqual(PODS.map((pod) => `data-${pod}`));
});

it('resumes after a smaller `replicas` was applied by mistake', async () => {
  const { clusterID } = await status();
  edit(/replicas: 3/, 'replicas: 1');
  await run(`${APPLY} && kubectl wait pod/kv-1 pod/kv-2 --for delete --timeout 2m`);
  await expect(run(IMPATIENT, 'healthy')).rejects.toThrow('Found 3 voters, but replicas is 1');
  edit(/replicas: 1/, 'replicas: 3');
  await run(inline('Undo', APPLY));
  expect(await status()).toMatchObject({ clusterID });
});

it('runs without TLS only with --insecure, and enables TLS', async () => {
  const secure = readFileSync(MANIFEST, 'utf8');
  edit(/- --tls-ca.*\n.*\n.*/, '# no TLS');
  await run(APPLY, 'kubectl delete pod kv-0');
  await waitFor('the refusal', () => run('kubectl logs kv-0 | grep "pass --insecure"'));
  edit(/# no TLS/, '- --insecure');
  edit(/^( +)- name: RAFT_KV_TOKEN/m, '$1- { name: QUORATE_ADMIN_TOKEN, value: secret }\n$&');
  await run(inline('Set up', 'TLS='), `${APPLY} && kubectl delete pods -l app=kv && healthy`);
  await writers.waitForProgress(50);

  await issueOldCertificate(1);
  writeFileSync(MANIFEST, secure);
  await run('TLS=', block('Create'), inline('Enable TLS', 'unset'), block('Enable TLS'));
  await expect(run('TLS=', 'status')).rejects.toThrow();
});

it('renews a certificate that is about to expire', async () => {
  expect(await status()).toMatchObject({ health: 'AT RISK' });
  await renewSecret();
  await run(block('Restart'));
  expect(await status()).toMatchObject({ health: 'HEALTHY' });
});

it('replaces a certificate that has expired', async () => {
  const lifetimeMs = 60_000;
  await issueOldCertificate(lifetimeMs / 86_400_000);
  await Promise.all([run(block('Create'), 'kubectl delete pods -l app=kv'), sleep(lifetimeMs)]);
  await expect(run(IMPATIENT, block('Restart'))).rejects.toThrow(/expired.*Stopped:/s);
  await renewSecret();
  await run(inline('Replace an expired', 'kubectl delete'));
  expect(await status()).toMatchObject({ health: 'HEALTHY' });
});

it('replaces a volume', async () => {
  const [before] = (await status()).servers;
  await run(inline('Replace a lost', 'remove', 'kv-0'));
  expect((await status()).servers.map(({ id }) => id)).not.toContain(before?.id);
});

it('refuses to recover while the other volumes are in use or could return', async () => {
  const { clusterID } = await status();
  const unreachable = 'Stopped: kv-1 is unreachable';
  await stopSurvivor('kv-0');
  await expect(recover('kv-0')).rejects.toThrow('refused:');
  await expect(recover('kv-9')).rejects.toThrow('Stopped: kv-9 has no claim');

  // The other pods are partitioned, although `kubectl exec` still works.
  for (const pod of ['kv-1', 'kv-2']) {
    await run(`nsenter --target ${serverPID(pod)} --net ip link set eth0 down`);
    await run(`kubectl exec ${pod} -- sleep 0`);
  }
  await expect(recover('kv-0')).rejects.toThrow(unreachable);

  // They are pending, on their old claims.
  await run('kubectl cordon node && kubectl delete pod kv-1 kv-2');
  await run('kubectl wait pod/kv-1 --for create && kubectl wait pod/kv-2 --for create');
  expect(await get('pods -l app=kv', '.status.phase')).toEqual(['Running', 'Pending', 'Pending']);
  await expect(recover('kv-0')).rejects.toThrow(unreachable);

  // They no longer exist, but their claims do.
  await run('kubectl scale statefulset kv --replicas 1');
  await run('kubectl wait pod/kv-1 pod/kv-2 --for delete && kubectl uncordon node');
  await expect(recover('kv-0')).rejects.toThrow(unreachable);

  await resume();
  await run('healthy');
  const uids = await podUIDs();
  await resume();
  expect(await podUIDs()).toEqual(uids);
  expect(await status()).toMatchObject({ clusterID });
});

/** Loses a majority of the volumes, one of them along with its PersistentVolume, and recovers. */
async function recoverFromMajorityLoss(): Promise<void> {
  const { clusterID, leader } = await status();
  const pods = await get('pods -l app=kv', '.metadata.name');
  // Only the leader is certain to have every acknowledged write.
  const survivor = pods.find((pod) => leader.startsWith(pod)) ?? '';
  const intact = pods.filter((pod) => pod !== survivor);
  const lost = intact.splice(0, Math.ceil(pods.length / 2));
  const volume = await run(`kubectl get pvc/data-${lost[0]} -o 'jsonpath={.spec.volumeName}'`);
  await run(
    `kubectl delete pv/${volume} --wait=false`,
    `kubectl patch pv/${volume} -p '{"metadata": {"finalizers": null}}'`,
    `kubectl wait pv/${volume} --for delete`,
  );
  await Promise.all(lost.map(giveUpVolume));
  for (const pod of lost) await waitFor(pod, () => run(`kubectl logs ${pod} | grep listening`));
  await stopSurvivor(survivor);
  // The page says to repeat this step until cluster DNS has the new addresses.
  console.log(await waitFor('the recovery', () => recover(survivor)));
  await resume();
  await waitFor(survivor, () => run(`kubectl wait pod/${survivor} --for condition=Ready`));
  for (const pod of intact) await run(inline('Recover from', 'abandon', pod));
  await run(inline('Recover from', 'healthy'));
  expect((await status()).clusterID).not.toBe(clusterID);
}

it('recovers from the loss of two volumes', recoverFromMajorityLoss);

it('recovers from the loss of three volumes out of five', async () => {
  setSize(5);
  await run(inline('Grow', 'healthy'));
  await recoverFromMajorityLoss();
  await run(block('Shrink'));
  setSize(3);
  await run(APPLY);
});

/** Takes a backup, stops the clients, runs `damage`, and restores the backup. */
async function restoreAfter(damage: (host: string) => Promise<unknown>): Promise<string> {
  const before = new Set(writers.acknowledged.keys());
  const file = (await run(block('Back up'), 'echo "$FILE"')).split('\n').at(-1);
  await writers.waitForProgress(5);
  // Let the last requests of the writers finish.
  const [host = ''] = services.splice(0);
  await sleep(2000);
  const { clusterID } = await status();
  await damage(host);
  expect(await run(`FILE=${file}`, inline('Restore', 'npx'))).toContain(clusterID);
  const restore = (from = '') =>
    run(`FILE=${file} FROM_CLUSTER=${from}`, confirmed(block('Restore')));
  if ((await status()).clusterID === clusterID) {
    await restore();
  } else {
    await expect(restore()).rejects.toThrow('--from-cluster');
    await restore(clusterID);
  }
  for (const key of writers.acknowledged.keys())
    if (!before.has(key)) writers.acknowledged.delete(key);
  services.push(host);
  return host;
}

it('takes a backup that restores the writes made before it', async () => {
  const host = await restoreAfter((service) => write(service, '/after-the-backup'));
  expect((await fetch(`http://${host}/kv/after-the-backup`, { headers: credentials })).status).toBe(
    404,
  );
});

it('rebuilds the cluster from a backup after the loss of all volumes', async () => {
  const { clusterID } = await status();
  await restoreAfter(async (service) => {
    await Promise.all(PODS.map(giveUpVolume));
    await createCluster();
    // A cluster that nobody has written to would accept any backup.
    await waitFor('a write', () => write(service, '/after-the-rebuild'));
  });
  expect((await status()).clusterID).not.toBe(clusterID);
});
