import { execFileSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { npmCommand, pack } from '../../dev/package/tarball.ts';
import {
  checkLinearizable,
  type KeyValueInput,
  type KeyValueOperation,
  keyValueModel,
} from '../../testing/check/index.ts';
import { requestSnapshot } from '../demo/run.ts';
import { findPorts, NAMES, type Name, retry } from '../demo/servers.ts';
import { RaftServers } from './demo-servers.ts';

const KEYS = ['a', 'b', 'c', '__proto__'];
const OPERATIONS_BETWEEN_FAULTS = 200;
const PAUSE_MS = 50;

/** Follows "Copying it" in README.md, and returns the server program. */
function createProject(project: string): URL {
  const { filename } = pack('--ignore-scripts', '--pack-destination', project);
  writeFileSync(join(project, 'package.json'), JSON.stringify({ type: 'module' }));
  const install = npmCommand(
    'install',
    '--no-audit',
    '--no-fund',
    `./${filename}`,
    'fastify@5',
    'msgpackr@2',
  );
  execFileSync(...install, { cwd: project });
  cpSync(join(project, 'node_modules/quorate/examples'), project, { recursive: true });
  return pathToFileURL(join(project, 'raft-kv/server.ts'));
}

/** A reader and a writer on each server, which record what they see. */
class Clients {
  readonly history: KeyValueOperation[] = [];
  readonly statuses = new Set<number>();
  readonly #loops: Promise<void>[];
  #clock = 0;
  #isStopped = false;

  constructor(urls: readonly string[]) {
    this.#loops = urls.flatMap((url) => [this.#run(url, 'get'), this.#run(url, 'set')]);
  }

  async makeProgress(): Promise<void> {
    const target = this.history.length + OPERATIONS_BETWEEN_FAULTS;
    await retry(async () => expect(this.history.length).toBeGreaterThan(target));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  async #run(url: string, op: 'get' | 'set'): Promise<void> {
    while (!this.#isStopped) {
      for (const key of KEYS) {
        await this.#perform(url, op === 'get' ? { op, key } : { op, key, value: `${this.#clock}` });
      }
    }
  }

  /** Omits a write that was reported as not applied, so reading its value fails the check. */
  async #perform(url: string, input: KeyValueInput): Promise<void> {
    const calledAt = this.#clock++;
    const isWrite = input.op === 'set';
    let isUnknown: boolean;
    try {
      const init = isWrite ? { method: 'PUT', body: input.value } : {};
      const response = await fetch(`${url}/kv/${input.key}`, init);
      const text = await response.text();
      this.statuses.add(response.status);
      if (response.ok || response.status === 404) {
        const value = response.ok ? text : null;
        const result = { at: this.#clock++, output: isWrite ? undefined : value };
        this.history.push({ input, calledAt, result });
        return;
      }
      isUnknown = response.status !== 503;
    } catch (error) {
      isUnknown = Object(error).cause?.code !== 'ECONNREFUSED';
    }
    if (isWrite && isUnknown) this.history.push({ input, calledAt, result: null });
    await sleep(PAUSE_MS);
  }
}

it('stays linearizable through kills and lost disks when copied into a new project', async () => {
  const project = await temporaryDirectory(onTestFinished);
  const servers = new RaftServers(await findPorts(7601), project, createProject(project));
  onTestFinished(() => servers.close());
  await servers.bootstrap();
  for (const name of NAMES) await servers.ready(name);
  const clients = new Clients(NAMES.map((name) => servers.url(name)));
  onTestFinished(() => clients.stop());

  // The clients soon overwrite a lost value, so also write records that must survive to the end.
  const markers: string[] = [];
  async function writeMarker(name: Name): Promise<void> {
    const key = `marker${markers.length}`;
    await retry(() => servers.write(name, [[key, '']]));
    markers.push(key);
  }

  for (const hasSnapshots of [false, true]) {
    await clients.makeProgress();
    const leader = await servers.leader('node1');
    await writeMarker(leader);
    await servers.kill(leader);
    await clients.makeProgress();
    await servers.start(leader);

    if (hasSnapshots) for (const name of NAMES) await requestSnapshot(servers.address(name));
    await writeMarker(leader);
    await Promise.all(NAMES.map((name) => servers.kill(name)));
    await Promise.all(NAMES.map((name) => servers.start(name)));
    await clients.makeProgress();

    for (const name of NAMES) {
      await writeMarker(name);
      await servers.loseDisk(name);
      await servers.start(name);
      for (const server of NAMES) await servers.ready(server);
    }
  }
  await clients.makeProgress();
  await clients.stop();

  expect(checkLinearizable(clients.history, keyValueModel)).toEqual({
    result: 'linearizable',
    message: '',
  });
  for (const status of clients.statuses) expect([200, 404, 503, 504]).toContain(status);
  for (const name of NAMES) {
    expect(new Set((await servers.records(name)).keys())).toEqual(new Set([...KEYS, ...markers]));
    expect(servers.log(name)).toContain('Installed remote snapshot');
  }
});
