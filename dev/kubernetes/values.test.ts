// Renders the chart and has the API server validate the result. No pod runs.
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../root.ts';
import { Shell } from './shell.ts';

const CHART = join(ROOT, 'examples/kubernetes/chart');
const ALL_PODS = { image: 'cfg:1', workers: { replicas: 1 }, backup: { schedule: '@daily' } };
const NODE = 'kubernetes.io/hostname';
const ZONE = 'topology.kubernetes.io/zone';

interface Container {
  env: object[];
  securityContext: object;
}

interface PodTemplate {
  metadata: { labels: object; annotations?: object };
  spec: {
    affinity?: object;
    nodeSelector?: object;
    tolerations?: object[];
    topologySpreadConstraints?: object[];
    securityContext: object;
    containers: Container[];
    initContainers?: Container[];
  };
}

interface Manifest {
  kind: string;
  metadata: { name: string; namespace: string };
  spec?: {
    template?: PodTemplate;
    jobTemplate?: { spec: { template: PodTemplate } };
    ingress?: { from?: object[] }[];
  };
}

/** Renders the release `cfg`. With `dependencies`, it renders a parent chart that lists them. */
async function render(values: object, dependencies?: object[]): Promise<Manifest[]> {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-values-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  await writeFile(join(directory, 'all-pods.json'), JSON.stringify(ALL_PODS));
  await writeFile(join(directory, 'values.json'), JSON.stringify(values));
  if (dependencies) {
    await cp(CHART, join(directory, 'app/charts/quorate'), { recursive: true });
    const parent = { apiVersion: 'v2', name: 'app', version: '1.0.0', dependencies };
    await writeFile(join(directory, 'app/Chart.yaml'), JSON.stringify(parent));
  }
  const chart = dependencies ? 'app' : '"$CHART" -f all-pods.json';
  const output = await new Shell(directory, { CHART }).run(`set -o pipefail
    helm template cfg ${chart} -f values.json | kubectl create --dry-run=server -f - -o json | jq -s`);
  return JSON.parse(output);
}

async function renderPods(values: object) {
  const manifests = await render(values);
  const templateOf = (kind: string): PodTemplate => {
    const spec = manifests.find((manifest) => manifest.kind === kind)?.spec;
    return spec?.template ?? spec?.jobTemplate?.spec.template ?? expect.fail(`found no ${kind}`);
  };
  return {
    replica: templateOf('StatefulSet'),
    worker: templateOf('Deployment'),
    backup: templateOf('CronJob'),
  };
}

describe('placement', () => {
  it.each([
    [{}, { [NODE]: 5 }],
    [{ affinity: { podAntiAffinity: {} } }, { [NODE]: 5 }],
    [{ topologyKey: ZONE }, { [NODE]: 5, [ZONE]: 3 }],
    [{ allowSharedNodes: true }, { [NODE]: 1 }],
    [{ allowSharedNodes: true, topologyKey: ZONE }, { [ZONE]: 1 }],
  ])('with %j, spreads only the replicas across at least %j', async (values, domains) => {
    const { replica, worker, backup } = await renderPods(values);
    expect(replica.spec.topologySpreadConstraints).toMatchObject(
      Object.entries(domains).map(([topologyKey, minDomains]) => ({
        topologyKey,
        minDomains,
        maxSkew: 1,
        whenUnsatisfiable: 'DoNotSchedule',
        labelSelector: { matchLabels: replica.metadata.labels },
      })),
    );
    for (const { spec } of [worker, backup]) expect(spec.topologySpreadConstraints).toBeUndefined();
  });
});

describe('pod settings', () => {
  const settings = {
    nodeSelector: { pool: 'raft' },
    tolerations: [{ key: 'dedicated', operator: 'Exists' }],
    affinity: {
      podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'rack' }],
      },
    },
    env: [{ name: 'TOKEN', valueFrom: { secretKeyRef: { name: 'admin', key: 'token' } } }],
    podAnnotations: { team: 'platform' },
    podSecurityContext: { runAsUser: 1_000_680_000 },
    containerSecurityContext: { readOnlyRootFilesystem: false },
  };

  function expectSettings({ metadata, spec }: PodTemplate): void {
    expect(metadata.annotations).toMatchObject(settings.podAnnotations);
    expect(spec).toMatchObject({
      nodeSelector: settings.nodeSelector,
      tolerations: settings.tolerations,
      affinity: settings.affinity,
      securityContext: { ...settings.podSecurityContext, runAsNonRoot: true },
    });
    for (const container of [...spec.containers, ...(spec.initContainers ?? [])]) {
      expect(container.env).toEqual(expect.arrayContaining(settings.env));
      expect(container.securityContext).toMatchObject({
        ...settings.containerSecurityContext,
        allowPrivilegeEscalation: false,
      });
    }
  }

  it('applies top-level settings to every pod and container', async () => {
    for (const pod of Object.values(await renderPods(settings))) expectSettings(pod);
  });

  it.each([
    ['workers', 'worker', 'backup'],
    ['backup', 'backup', 'worker'],
  ] as const)('overrides settings under %s', async (section, changed, unchanged) => {
    const pods = await renderPods({ nodeSelector: { disk: 'ssd' }, [section]: settings });
    expectSettings(pods[changed]);
    expect(pods[changed].spec.nodeSelector).toEqual(settings.nodeSelector);
    for (const { spec } of [pods.replica, pods[unchanged]]) {
      expect(spec.nodeSelector).toEqual({ disk: 'ssd' });
      expect(spec.securityContext).toMatchObject({ runAsUser: 1000 });
    }
  });

  it('clears an inherited setting with an empty override', async () => {
    const { worker } = await renderPods({
      ...settings,
      workers: { nodeSelector: {}, tolerations: [] },
    });
    expect(worker.spec).not.toHaveProperty('nodeSelector');
    expect(worker.spec).not.toHaveProperty('tolerations');
  });

  it('leaves user and group IDs to the platform when they are null', async () => {
    const values = { podSecurityContext: { runAsUser: null, runAsGroup: null, fsGroup: null } };
    const standalone = await render(values);
    const dependency = await render({ quorate: { ...ALL_PODS, ...values } }, [
      { name: 'quorate', version: '*' },
    ]);
    for (const manifests of [standalone, dependency]) {
      expect(JSON.stringify(manifests)).toContain('"runAsNonRoot":true');
      expect(JSON.stringify(manifests)).not.toMatch(/"(runAsUser|runAsGroup|fsGroup)"/);
    }
  });

  it.each([
    [{ env: [{ name: 'DATA_DIR', value: '/tmp' }] }, 'env must not contain DATA_DIR'],
    [{ env: [{ name: 'PORT', value: 80 }] }, 'schema'],
    [{ workers: { nodeSelectors: {} } }, 'schema'],
    [{ affinity: { podAntiaffinity: {} } }, 'schema'],
  ])('rejects %j', async (values, message) => {
    await expect(render(values)).rejects.toThrow(message);
  });
});

describe('network policy', () => {
  const renderPolicies = async (values: object) =>
    (await render(values)).filter(({ kind }) => kind === 'NetworkPolicy');
  const podsIn = (namespace: string, matchLabels: object) => ({
    namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
    podSelector: { matchLabels },
  });

  it.each([
    ['', 'default'],
    ['kube-public', 'kube-public'],
  ])('restricts only the Raft port, with workers.namespace=%j', async (namespace, expected) => {
    const values = { workers: { namespace } };
    const { replica, worker, backup } = await renderPods(values);
    const ingress = [
      {
        ports: [{ protocol: 'TCP', port: 7400 }],
        from: [
          podsIn('default', replica.metadata.labels),
          podsIn('default', backup.metadata.labels),
          podsIn(expected, worker.metadata.labels),
          podsIn('default', { 'quorate/tools': 'cfg' }),
        ],
      },
      {
        ports: [
          { protocol: 'TCP', port: 1, endPort: 7399 },
          { protocol: 'TCP', port: 7401, endPort: 65_535 },
          { protocol: 'UDP' },
          { protocol: 'SCTP' },
          { protocol: 'TCP', port: 'http' },
        ],
      },
    ];
    const specFor = ({ metadata }: PodTemplate) => ({
      podSelector: { matchLabels: metadata.labels },
      policyTypes: ['Ingress'],
      ingress,
    });
    const policies = await renderPolicies(values);
    expect(policies.map(({ metadata, spec }) => [metadata.namespace, spec])).toEqual([
      ['default', specFor(replica)],
      [expected, specFor(worker)],
    ]);
  });

  it('admits the listed peers to replicas and workers', async () => {
    const peers = [{ ipBlock: { cidr: '10.8.0.0/24' } }, podsIn('ops', { app: 'console' })];
    const policies = await renderPolicies({ networkPolicy: { peers } });
    expect(policies.map(({ spec }) => spec?.ingress?.[0]?.from?.slice(-2))).toEqual([peers, peers]);
  });

  it.each([
    [{ workers: { replicas: 0, namespace: 'missing' } }, ['cfg-replicas']],
    [{ workers: { replicas: 0, autoscaled: true } }, ['cfg-replicas', 'cfg-workers']],
    [{ networkPolicy: { enabled: false } }, []],
  ])('with %j, creates %j', async (values, names) => {
    expect((await renderPolicies(values)).map(({ metadata }) => metadata.name)).toEqual(names);
  });

  it.each([
    { enable: false },
    { enabled: 'false' },
    { peers: ['10.8.0.0/24'] },
    { peers: [{}] },
    // Kubernetes may drop the unknown field, and an empty selector matches every pod.
    { peers: [{ podSelector: { app: 'console' } }] },
  ])('rejects %j', async (networkPolicy) => {
    await expect(render({ networkPolicy })).rejects.toThrow('schema');
  });
});

describe('as a dependency', () => {
  const dependencies = ['locks', 'feature_Flags'].map((alias) => ({
    name: 'quorate',
    version: '*',
    alias,
    condition: `${alias}.enabled`,
  }));
  const renderParent = (enabled: boolean) =>
    render(
      {
        global: { region: 'eu' },
        locks: { ...ALL_PODS, enabled: true },
        feature_Flags: { ...ALL_PODS, enabled },
      },
      dependencies,
    );

  it('never uses the bare release name, which its parent and siblings share', async () => {
    const manifests = await renderParent(true);
    const statefulSets = manifests.filter(({ kind }) => kind === 'StatefulSet');
    expect(statefulSets.map(({ metadata }) => metadata.name).sort()).toEqual([
      'cfg-feature-flags',
      'cfg-locks',
    ]);
    expect(JSON.stringify(manifests)).not.toMatch(/cfg(?!:1|-locks|-feature-flags)/);
  });

  it('renders nothing when its condition is false', async () => {
    expect(JSON.stringify(await renderParent(false))).not.toContain('feature-flags');
  });
});
