import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { TestAuthority } from '../fixtures/certificates.ts';
import { buildFirst, runProgram } from '../processes/cluster/program.ts';
import { HTTPService, type ServerPlacement } from '../processes/service/http-service.ts';
import { blocksOf, ofPage } from './page-service.ts';

const PAGE = 'docs/deploy.md';
const NAMES = ['cfg-0', 'cfg-1', 'cfg-2'];
const [program = '', certificates = ''] = blocksOf(PAGE, 'js');

/** Runs the three containers on this machine. */
const adapt = (text: string, { port, number, directory }: ServerPlacement) =>
  text
    .replace('process.env.HOSTNAME', 'process.argv[2]')
    .replace(/cfg-(\d)\.cfg:7000/g, (_, other) => `127.0.0.1:${port + Number(other)}`)
    .replace('0.0.0.0:7000', `127.0.0.1:${port + number}`)
    .replace('listen(8000)', `listen(${port + 1000 + number})`)
    .replace("'/data'", `'${directory}/data-${number}'`)
    .replaceAll('/tls/', `${directory}/`);

beforeAll(buildFirst);

describe('docs/deploy.md', () => {
  it('has a program that is ready, and stops in order', async () => {
    await using service = await HTTPService.start(ofPage(program, adapt), NAMES);
    for (const name of NAMES) await service.ask(name, '/ready');
    expect(await service.ask('cfg-1', '/limit')).toBe('null');
    expect(await service.stop()).toEqual([0, 0, 0]);
    const data = join(service.directory, 'data-0');
    expect(await runProgram('dist/cli/main.js', ['verify', data])).toMatchObject({ code: 0 });
  });

  it('shows how replicas use certificates', async () => {
    const authority = await TestAuthority.create('cfg');
    const { cert, key } = await authority.member({ names: ['cfg.internal'] });
    const secured = `${certificates}${program.replace('machine: settings,', '$& tls,')}`;
    expect(secured).toContain('machine: settings, tls,');
    const files = { 'ca.crt': authority.pem, 'tls.crt': `${cert}`, 'tls.key': `${key}` };
    const withFiles = async (place: ServerPlacement) => {
      for (const [name, text] of Object.entries(files)) {
        await writeFile(join(place.directory, name), text);
      }
      return await ofPage(secured, adapt)(place);
    };
    await using service = await HTTPService.start(withFiles, NAMES);
    for (const name of NAMES) await service.ask(name, '/ready');
  });

  it('has manifests that fit the program', () => {
    const [manifests = ''] = blocksOf(PAGE, 'yaml');
    const [peers, http, set] = parseAllDocuments(manifests).map((document) => {
      expect(document.errors).toEqual([]);
      return document.toJS();
    });
    expect(peers.spec).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true });
    expect(set.spec).toMatchObject({ serviceName: peers.metadata.name, replicas: NAMES.length });
    expect(set.spec.podManagementPolicy).toBe('Parallel');
    const { name, readinessProbe, volumeMounts } = set.spec.template.spec.containers[0];
    const [{ port }] = peers.spec.ports;
    for (const place of NAMES.keys()) {
      expect(program).toContain(
        `'${name}-${place}': '${name}-${place}.${peers.metadata.name}:${port}'`,
      );
    }
    const { path, port: httpPort } = readinessProbe.httpGet;
    expect(program).toContain(`url === '${path}'`);
    expect(program).toContain(`listen(${httpPort})`);
    expect(http.spec.ports[0].targetPort).toBe(httpPort);
    expect(program).toContain(`data: '${volumeMounts[0].mountPath}'`);
  });
});
