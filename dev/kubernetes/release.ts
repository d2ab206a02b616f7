import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, type TestContext } from 'vitest';
import type { Diagnosis } from '../../addons/admin/diagnosis/diagnosis-types.ts';
import { TestCA } from '../fixtures/certificates.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { Writers } from '../processes/cluster/writers.ts';
import { ROOT } from '../root.ts';
import { Shell } from './shell.ts';

const EXAMPLE = join(ROOT, 'examples/kubernetes');
export const REPLICAS = '-l app.kubernetes.io/component=replica';

// These tests delete volumes, so they must never reach a developer's own cluster.
const { KUBE_PID_DIRECTORY = '' } = process.env;
if (KUBE_PID_DIRECTORY === '') throw new Error('run these tests with `npm run test:kubernetes`');

/** Like `waitFor`, at a pace that suits checks that start processes. */
export function eventually<T>(what: string, check: () => Promise<T | false>): Promise<T> {
  return waitFor(what, () => sleep(1500).then(check), 180_000);
}

/** Runs `work` while no controller creates pods or updates a status. */
export async function withPausedControllers(work: () => Promise<void>): Promise<void> {
  const pid = Number(await readFile(join(KUBE_PID_DIRECTORY, 'kube-controller-manager'), 'utf8'));
  process.kill(pid, 'SIGSTOP');
  await work().finally(() => process.kill(pid, 'SIGCONT'));
}

async function write(host: string, key: string): Promise<true> {
  const response = await fetch(`http://${host}${key}`, {
    method: 'PUT',
    body: '1',
    // A Service balances connections, not requests.
    headers: { connection: 'close' },
    signal: AbortSignal.timeout(3000),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`failed to write ${key}: ${text}`);
  return true;
}

/** Backs off after a failure, so that an outage does not take CPU time from the cluster. */
function writeOrPause(host: string, key: string): Promise<true> {
  return write(host, key).catch((error) => sleep(300).then(() => Promise.reject(error)));
}

/** The Helm release `cfg` in a namespace of its own, with clients that write continuously. */
export class Release {
  readonly namespace: string;
  /** Has the procedure scripts on its PATH, and defaults to this namespace. */
  readonly shell: Shell;
  readonly writers: Writers<string>;
  readonly #directory: string;
  readonly #ca = TestCA.create('CA');
  readonly #namespaces: string[] = [];
  #services: string[] = [];

  private constructor(name: string, directory: string) {
    this.namespace = `${name}-${randomBytes(2).toString('hex')}`;
    this.#directory = directory;
    this.shell = new Shell(directory, {
      PATH: `${EXAMPLE}/scripts:${process.env['PATH']}`,
      KUBECONFIG: `${directory}/kubeconfig:${process.env['KUBECONFIG']}`,
      NAMESPACE: this.namespace,
      RELEASE: 'cfg',
      TIMEOUT_SECONDS: '180',
      CHART: join(EXAMPLE, 'chart'),
      VALUES: join(ROOT, 'dev/kubernetes/values.yaml'),
    });
    this.writers = new Writers({
      count: 2,
      pauseMs: 200,
      servers: () => this.#services,
      write: writeOrPause,
    });
  }

  /** Prepares the namespace. Everything is deleted when the test finishes. */
  static async prepare(context: TestContext, name: string): Promise<Release> {
    const release = new Release(name, await mkdtemp(join(tmpdir(), 'quorate-release-')));
    context.onTestFinished(({ task }) => release.#close(task.result?.state === 'fail'));
    await release.run(`export KUBECONFIG=kubeconfig
      kubectl config set-context local --cluster local --user admin --namespace $NAMESPACE`);
    await release.issueCertificate('tls', 90);
    await release.createNamespace(release.namespace);
    return release;
  }

  /** Prepares the namespace, installs the chart, and waits for the first writes. */
  static async install(context: TestContext, name: string, flags = ''): Promise<Release> {
    const release = await Release.prepare(context, name);
    await release.run(`install.sh -f "$VALUES" ${flags}`);
    await release.writeThrough('cfg-http');
    return release;
  }

  run(line: string): Promise<string> {
    return this.shell.run(line);
  }

  /** Returns one field of each object that `kubectl get` lists. */
  async get(objects: string, field: string): Promise<string[]> {
    const values = await this.run(
      `kubectl get ${objects} --no-headers -o 'custom-columns=:${field}'`,
    );
    return values.split(/\s+/).filter(Boolean);
  }

  uids(kinds: string): Promise<string[]> {
    return this.get(`${kinds} ${REPLICAS}`, '.metadata.uid');
  }

  async status(): Promise<Diagnosis> {
    return JSON.parse(await this.run('status.sh --json || true'));
  }

  async createNamespace(name: string): Promise<void> {
    this.#namespaces.push(name);
    await this.run(`kubectl create namespace ${name}
      kubectl label namespace ${name} pod-security.kubernetes.io/enforce=restricted
      kubectl -n ${name} create secret generic cfg-tls --from-file tls`);
  }

  async issueCertificate(folder: string, validDays: number, issuer?: TestCA): Promise<void> {
    const ca = issuer ?? (await this.#ca);
    const { cert, key } = await ca.member({ validDays, names: ['quorate.internal'] });
    await mkdir(join(this.#directory, folder));
    for (const [name, pem] of Object.entries({
      'ca.crt': ca.pem,
      'tls.crt': cert,
      'tls.key': key,
    })) {
      await writeFile(join(this.#directory, folder, name), String(pem));
    }
  }

  async writeThrough(service: string): Promise<void> {
    this.#services = await this.get(`service ${service}`, '.spec.clusterIP');
    await this.writers.waitForProgress(5);
  }

  acknowledgedKeys(): string[] {
    return [...this.writers.acknowledged.keys()];
  }

  /** Call during an outage: stops expecting all writes so far except `kept`, and returns them. */
  allowLossExcept(kept: readonly string[]): string[] {
    const lost = this.acknowledgedKeys().filter((key) => !kept.includes(key));
    for (const key of lost) this.writers.acknowledged.delete(key);
    return lost;
  }

  /** Cuts a pod off from the other replicas until it is recreated. Its probe still succeeds. */
  async partition(pod: string): Promise<void> {
    const [own] = await this.get(`pod ${pod}`, '.status.podIP');
    const all = await this.get(`pods ${REPLICAS}`, '.status.podIP');
    await this.run(`for network in $(ls /run/netns); do
        ip -n $network address | grep -qF ' ${own}/' || continue
        for peer in ${all.join(' ')}; do ip -n $network route add blackhole $peer; done
      done`);
  }

  /** Destroys volumes without any safety check, and waits for their pods to stop. */
  async loseVolumes(...pods: string[]): Promise<void> {
    await this.run(`kubectl delete pvc ${pods.map((pod) => `data-${pod}`).join(' ')} --wait=false
      kubectl delete pods ${pods.join(' ')} --timeout 120s`);
  }

  /** Removes the PersistentVolume behind a pod's claim, so that the pod cannot be scheduled. */
  async detachVolume(pod: string): Promise<void> {
    const [volume] = await this.get(`pvc data-${pod}`, '.spec.volumeName');
    await this.run(`kubectl delete pv ${volume} --wait=false
      kubectl patch pv ${volume} -p '{"metadata":{"finalizers":null}}'
      kubectl delete pod ${pod} --timeout 120s`);
  }

  /** Returns the version of the spec of each workload, which any change to it increases. */
  generations(): Promise<string[]> {
    return this.get('statefulsets,deployments', '.metadata.generation');
  }

  /** Checks that writes succeed and that each pod has every acknowledged one. Returns the keys. */
  async expectAllWrites(pods: string, count: number): Promise<string[]> {
    await this.writers.waitForProgress(5);
    const addresses = await this.get(`pods ${pods}`, '.status.podIP');
    expect(addresses).toHaveLength(count);
    let keys: string[] = [];
    for (const host of addresses.map((address) => `${address}:8000`)) {
      await this.writers.compare(host, async () => {
        // Once a pod has applied this write, it has applied all earlier ones.
        await waitFor(`a write through ${host}`, () => write(host, '/barrier'));
        keys = await (await fetch(`http://${host}/`)).json();
        return keys;
      });
    }
    return keys;
  }

  /** Checks that exactly `count` healthy voters have every acknowledged write. Returns the keys. */
  async expectIntact(count = 3): Promise<string[]> {
    await eventually('a healthy cluster', async () => {
      const { health, findings, servers } = await this.status();
      expect(health, JSON.stringify(findings)).toBe('HEALTHY');
      expect(servers.map(({ isVoter }) => isVoter)).toEqual(Array(count).fill(true));
      return true;
    });
    return this.expectAllWrites(REPLICAS, count);
  }

  async #close(hasFailed: boolean): Promise<void> {
    await this.writers.stop();
    if (hasFailed) {
      const state = await this.run(`set +e; exec 2>&1; kubectl get pods,pvc -o wide; status.sh
        kubectl logs -l app.kubernetes.io/instance=cfg --prefix --tail 20; true`);
      console.error(this.shell.transcript, state);
    }
    await this.run(`kubectl delete namespace ${this.#namespaces.join(' ')} --wait=false`);
    await rm(this.#directory, { recursive: true });
  }
}
