// The real scheduler places replicas on Node objects that have no kubelet, so no container runs.
import { expect, it } from 'vitest';
import { eventually, REPLICAS, Release } from './release.ts';

const ZONE = 'topology.kubernetes.io/zone';
const REFUSAL = "didn't match pod topology spread constraints";

/** A node that only pods with a toleration for `pool` can use, so other scenarios avoid it. */
function node(pool: string, name: string, zone: string): string {
  return JSON.stringify({
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name, labels: { pool, 'kubernetes.io/hostname': name, [ZONE]: zone } },
    spec: { taints: [{ key: pool, effect: 'NoSchedule' }] },
    status: { capacity: { cpu: '4', memory: '4Gi', pods: '10' } },
  });
}

it('keeps replicas on separate nodes and in separate zones during a drain', async (context) => {
  const release = await Release.prepare(context, 'placement');
  const pool = release.namespace;
  // Without a kubelet, only a forced deletion completes.
  const deletePods = (pods: string) => release.run(`kubectl delete pods ${pods} --force`);
  context.onTestFinished(async () => {
    await release.run(`kubectl delete nodes -l pool=${pool}
      kubectl delete statefulset cfg --ignore-not-found`);
    await deletePods('--all');
  });

  const addNode = (name: string, zone: string) =>
    release.run(`kubectl create -f - <<<'${node(pool, `${pool}-${name}`, zone)}'`);
  const values = JSON.stringify({
    image: 'cfg:1',
    backup: {
      schedule: '@yearly',
      nodeSelector: { [ZONE]: 'b' },
      podAnnotations: { job: 'backup' },
    },
    tolerations: [pool, 'node.kubernetes.io/not-ready', 'node.kubernetes.io/unreachable'].map(
      (key) => ({ key, operator: 'Exists' }),
    ),
    affinity: {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: [
            { matchExpressions: [{ key: 'pool', operator: 'In', values: [pool] }] },
          ],
        },
      },
    },
  });
  const deploy = (flags = '') =>
    release.run(`helm upgrade --install cfg "$CHART" -f - ${flags} <<<'${values}'
      kubectl wait statefulset/cfg --for jsonpath='{.status.observedGeneration}'=$(
        kubectl get statefulset cfg -o jsonpath='{.metadata.generation}')`);
  const scheduledNodes = () =>
    eventually('all replicas to be scheduled', async () => {
      const nodes = await release.get(`pods ${REPLICAS}`, '.spec.nodeName');
      return nodes.length === 3 && !nodes.includes('<none>') && nodes;
    });
  /** Drains a node, and returns the replica that it had and what the scheduler did with it. */
  const drain = async (name: string) => {
    const selector = `--field-selector spec.nodeName=${pool}-${name}`;
    const [pod = ''] = await release.get(`pods ${selector}`, '.metadata.name');
    await release.run(`kubectl cordon ${pool}-${name}`);
    await deletePods(pod);
    const outcome = await eventually(`a scheduling decision for ${pod}`, async () => {
      const field = `{.spec.nodeName}{.status.conditions[?(@.type=="PodScheduled")].message}`;
      const get = `kubectl get pod ${pod} --ignore-not-found -o 'jsonpath=${field}'`;
      return (await release.run(get)) || false;
    });
    return { pod, outcome };
  };

  for (const name of ['a', 'b', 'c']) await addNode(name, name);
  await deploy();
  expect(new Set(await scheduledNodes()).size).toBe(3);
  expect((await drain('c')).outcome).toContain(REFUSAL);
  await expect(release.run('status.sh')).rejects.toThrow(/spread constraints.*allowSharedNodes/s);
  await release.run(`kubectl uncordon ${pool}-c`);
  expect(new Set(await scheduledNodes()).size).toBe(3);

  // Although every node has a replica, a temporary pod starts where the backup job would.
  await release.shell.interrupt('fetch-backup.sh', /to start/);
  await release.run(
    `kubectl wait pods -l quorate/tools --for condition=PodScheduled --timeout 60s`,
  );
  const fields = '.spec.nodeName,:.metadata.annotations.job';
  expect(await release.get('pods -l quorate/tools', fields)).toEqual([`${pool}-b`, 'backup']);

  // A free node is not enough if its zone already has a replica.
  await deploy(`--set topologyKey=${ZONE}`);
  await deletePods(REPLICAS);
  expect(new Set(await scheduledNodes()).size).toBe(3);
  await addNode('spare', 'a');
  const { pod, outcome } = await drain('c');
  expect(outcome).toContain(REFUSAL);

  // Relaxing the rules must not require a restart of the running replicas.
  await release.run(`kubectl delete node ${pool}-spare`);
  await deploy(`--set topologyKey=${ZONE},allowSharedNodes=true`);
  await deletePods(pod);
  expect(new Set(await scheduledNodes()).size).toBe(2);
});
