import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { readText } from '../lint/source-tree.ts';
import { codeBlocks } from './code-blocks.ts';

const file = (name: string) => readText(`examples/kubernetes/${name}`);

function objectsOf(manifest: string) {
  return parseAllDocuments(manifest).map((document) => {
    expect(document.errors).toEqual([]);
    return document.toJS();
  });
}

/** A copy of `value`. The path of each field is in `unread` until somebody reads that field. */
function watched(value: unknown, path: string, unread: Set<string>): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const copy = Array.isArray(value) ? [] : {};
  for (const [key, field] of Object.entries(value)) {
    const inner = watched(field, `${path}.${key}`, unread);
    unread.add(`${path}.${key}`);
    const get = () => {
      unread.delete(`${path}.${key}`);
      return inner;
    };
    Object.defineProperty(copy, key, { enumerable: true, get });
  }
  return copy;
}

/**
 * Checks a manifest by the schemas of Kubernetes. They allow any further field, while `kubectl`
 * refuses it: so a field that the validator has not read counts as unknown.
 */
async function validate(manifest: string): Promise<void> {
  for (const object of objectsOf(manifest)) {
    const { apiVersion, kind } = object;
    const models = await import(/* @vite-ignore */ `kubernetes-models/${apiVersion}/${kind}`);
    const unread = new Set<string>();
    models[kind].prototype.validate.call(watched(object, kind, unread));
    if (unread.size > 0) throw new Error(`unknown fields: ${[...unread].join(', ')}`);
  }
}

describe('examples/kubernetes', () => {
  it.each(['peers.yaml', 'discover.yaml', 'tools.yaml'])('%s fits the schemas', async (name) => {
    await validate(file(name));
  });

  it.each([
    ['readinessProbe', 'readynessProbe', 'unknown fields'],
    ['maxUnavailable', 'maxUnavailible', 'unknown fields'],
    ['replicas: 3', 'replicas: three', 'must be integer'],
    ['maxSkew: 1', 'minDomains: 1', 'maxSkew'],
  ])('does not fit them with %s changed to %s', async (right, wrong, error) => {
    await expect(validate(file('peers.yaml').replace(right, wrong))).rejects.toThrow(error);
  });

  it('is what docs/deploy.md shows', () => {
    const blocks = codeBlocks('', readText('docs/deploy.md'));
    const shown = (language: string) =>
      blocks.filter((block) => block.language === language).map(({ text }) => text);
    const [peers = '', gossip = ''] = shown('yaml');
    expect(shown('js')[0]).toBe(file('server.mjs'));
    expect(shown('dockerfile')).toEqual([file('Dockerfile')]);
    expect(peers).toBe(file('peers.yaml'));
    expect(peers.replace(/.*name: PEERS.*\n/, gossip)).toBe(file('discover.yaml'));
  });

  it('has manifests that fit the program', () => {
    const program = file('server.mjs');
    const [peers, http, set, budget] = objectsOf(file('peers.yaml'));
    expect(peers.spec).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true });
    expect(set.spec.serviceName).toBe(peers.metadata.name);
    expect(set.spec.podManagementPolicy).toBe('Parallel');
    expect(budget.spec).toEqual({ maxUnavailable: 1, selector: set.spec.selector });
    expect(program).toContain(`.${peers.metadata.name}:${peers.spec.ports[0].port}`);
    const { readinessProbe, volumeMounts } = set.spec.template.spec.containers[0];
    const { path, port } = readinessProbe.httpGet;
    expect(program).toContain(`url === '${path}'`);
    expect(program).toContain(`serve('0.0.0.0', ${port},`);
    expect(http.spec.ports[0].targetPort).toBe(port);
    for (const { mountPath } of volumeMounts) expect(program).toContain(`'${mountPath}/`);
  });
});
