// Opens real connections to the pods of a release. Only some network plugins enforce policies.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { eventually, Release } from './release.ts';

const RAFT_PORT = 7400;
const HTTP_PORT = 8000;
const ADJACENT_PORTS = [RAFT_PORT - 1, RAFT_PORT + 1];

/** Prints those of its HOST:PORT arguments that accept a connection. */
const CONNECT = `for (const address of process.argv.slice(1)) {
  const [host, port] = address.split(":");
  const socket = net.connect({ host, port, timeout: 5000 }, () => {
    console.log(address);
    socket.destroy();
  });
  socket.on("timeout", () => socket.destroy()).on("error", () => {});
}`;
const LISTEN = `for (const port of process.argv.slice(1)) {
  net.createServer((socket) => socket.destroy()).listen(Number(port), "0.0.0.0");
}`;

/** Starts and connects pods. A pod is given as kubectl arguments, such as `cfg-0 -n apps`. */
class Probe {
  readonly #release: Release;

  constructor(release: Release) {
    this.#release = release;
  }

  /** Starts an idle pod with these labels. */
  async start(pod: string, labels: string): Promise<string> {
    const securityContext = {
      runAsNonRoot: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
      seccompProfile: { type: 'RuntimeDefault' },
    };
    const patch = [
      { op: 'add', path: '/spec/containers/0/securityContext', value: securityContext },
    ];
    await this.#release.run(`kubectl run ${pod} --image cfg:1 --labels ${labels} \\
        --override-type json --overrides '${JSON.stringify(patch)}' -- catatonit -P
      kubectl wait pod ${pod} --for condition=Ready --timeout 180s`);
    return pod;
  }

  async listen(pod: string, ports: number[]): Promise<void> {
    const background = 'node -e "$0" "$@" >/dev/null 2>&1 &';
    await this.#release.run(
      `kubectl exec ${pod} -- sh -c '${background}' '${LISTEN}' ${ports.join(' ')}`,
    );
  }

  async addresses(pods: string[], ports: number[]): Promise<string[]> {
    const hosts = await Promise.all(
      pods.map((pod) => this.#release.get(`pod ${pod}`, '.status.podIP')),
    );
    return hosts.flat().flatMap((host) => ports.map((port) => `${host}:${port}`));
  }

  /** Returns the addresses to which the pod can connect. */
  async reachable(pod: string, addresses: string[]): Promise<string[]> {
    const output = await this.#release.run(
      `kubectl exec ${pod} -- node -e '${CONNECT}' ${addresses.join(' ')}`,
    );
    return addresses.filter((address) => output.split('\n').includes(address));
  }

  async expectAdmitted(pod: string, addresses: string[]): Promise<void> {
    await eventually(`${pod} to be admitted`, async () => {
      expect(await this.reachable(pod, addresses)).toEqual(addresses);
      return true;
    });
  }

  /** Uses a policy of its own, so that a mistake in the chart's cannot change the answer. */
  async arePoliciesEnforced(client: string): Promise<boolean> {
    const canary = await this.start('canary', 'role=canary');
    await this.listen(canary, [RAFT_PORT]);
    const addresses = await this.addresses([canary], [RAFT_PORT]);
    await this.expectAdmitted(client, addresses);
    const denyAll = {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'canary' },
      spec: { podSelector: { matchLabels: { role: 'canary' } }, policyTypes: ['Ingress'] },
    };
    await this.#release.run(`kubectl create -f - <<<'${JSON.stringify(denyAll)}'`);
    // Kubernetes does not report when a policy has taken effect.
    for (let attempt = 0; attempt < 5; attempt++) {
      await sleep(3000);
      if ((await this.reachable(client, addresses)).length === 0) return true;
    }
    return false;
  }
}

it('admits only the release and its peers to the Raft port', async (context) => {
  const release = await Release.prepare(context, 'policy');
  const probe = new Probe(release);
  const apps = `${release.namespace}-apps`;
  await release.createNamespace(apps);
  await release.run(`install.sh -f "$VALUES" --set workers.replicas=1,workers.namespace=${apps} \\
      --set 'backup.schedule=@yearly,networkPolicy.peers[0].podSelector.matchLabels.role=peer'
    kubectl wait deployment/cfg-workers -n ${apps} --for condition=Available --timeout 180s`);
  const [workerName] = await release.get(`pods -n ${apps}`, '.metadata.name');
  const worker = `${workerName} -n ${apps}`;
  const members = ['cfg-0', worker];
  const raft = await probe.addresses(members, [RAFT_PORT]);

  // A killed script leaves its temporary pod behind.
  await release.shell.interrupt('fetch-backup.sh', /to start/);
  await release.run('kubectl wait pods -l quorate/tools --for condition=Ready --timeout 180s');
  const [tools = ''] = await release.get('pods -l quorate/tools', '.metadata.name');
  const labels = (instance: string, component: string) =>
    [`name=quorate`, `instance=${instance}`, `component=${component}`]
      .map((label) => `app.kubernetes.io/${label}`)
      .join();
  const [backup, peer, peerOfWorkers, stranger, otherRelease, otherNamespace] = await Promise.all([
    probe.start('backup', labels('cfg', 'backup')),
    probe.start('peer', 'role=peer'),
    probe.start(`peer -n ${apps}`, 'role=peer'),
    probe.start('stranger', 'role=stranger'),
    probe.start('other-release', labels('other', 'replica')),
    probe.start(`other-namespace -n ${apps}`, labels('cfg', 'replica')),
  ]);
  const outsiders = [stranger, otherRelease, otherNamespace];

  const isEnforced = await probe.arePoliciesEnforced(stranger);
  console.log(`The test cluster ${isEnforced ? 'enforces' : 'does not enforce'} network policies.`);

  for (const pod of ['cfg-1', worker, backup, tools]) await probe.expectAdmitted(pod, raft);
  // Without a namespaceSelector, a peer is a pod in the namespace of the pod that it connects to.
  await probe.expectAdmitted(peer, await probe.addresses(['cfg-0'], [RAFT_PORT]));
  await probe.expectAdmitted(peerOfWorkers, await probe.addresses([worker], [RAFT_PORT]));
  for (const pod of members) await probe.listen(pod, ADJACENT_PORTS);
  const open = await probe.addresses(members, [HTTP_PORT, ...ADJACENT_PORTS]);
  for (const pod of outsiders) await probe.expectAdmitted(pod, open);

  context.skip(!isEnforced, 'denials are untested: the cluster does not enforce network policies');
  for (const pod of outsiders) expect(await probe.reachable(pod, raft), pod).toEqual([]);
});
