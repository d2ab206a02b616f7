import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { parseAllDocuments, stringify } from 'yaml';
import type { Network } from './network.ts';
import { Pod } from './pod.ts';
import { StatefulSet } from './stateful-set.ts';

/** Passes its arguments and its input to {@link Kubectl}. */
const SHELL_FUNCTION = `kubectl() {
  curl -sS --fail-with-body --unix-socket kubectl.sock -H "Line: $*" --data-binary @- http://api
}`;

type Verb = readonly [RegExp, (...found: string[]) => unknown];

/** Stands in for the commands of `kubectl` that docs/deploy.md has, and refuses all others. */
export class Kubectl {
  readonly set: StatefulSet;
  readonly #network: Network;
  readonly #directory: string;
  #tools: Pod | undefined;

  constructor(network: Network, directory: string) {
    this.set = new StatefulSet(network, directory);
    this.#network = network;
    this.#directory = directory;
  }

  /** Runs a script with `sh`. Rejects with its output at the first command that fails. */
  async run(script: string): Promise<void> {
    const failures: unknown[] = [];
    const server = createServer(async (request, response) => {
      try {
        const output = await this.#do(String(request.headers['line']), await text(request));
        response.end(output instanceof Buffer ? output : '');
      } catch (error) {
        failures.push(error);
        response.writeHead(500).end();
      }
    });
    await once(server.listen(join(this.#directory, 'kubectl.sock')), 'listening');
    const failure = await new Promise((resolve) => {
      const args = ['-ec', `${SHELL_FUNCTION}\n${script}`];
      execFile('sh', args, { cwd: this.#directory }, resolve).stdin?.end();
    });
    await once(server.close(), 'close');
    if (failure !== null) throw failures[0] ?? failure;
  }

  #do(line: string, input: string): unknown {
    for (const [pattern, verb] of this.#verbs(input)) {
      const found = new RegExp(`^${pattern.source}$`).exec(line);
      if (found !== null) return verb(...found.slice(1));
    }
    throw new Error(`expected a command that the stand-in knows, got kubectl ${line}`);
  }

  #verbs(input: string): Verb[] {
    const { set } = this;
    const path = (name: string) => join(this.#directory, name);
    const read = (name: string) => readFileSync(path(name), 'utf8');
    const filesOf = (folder: string) =>
      Object.fromEntries(readdirSync(path(folder)).map((name) => [name, read(join(folder, name))]));
    const secret = (name: string, stringData: object) =>
      stringify({ kind: 'Secret', metadata: { name }, stringData });
    const deleteDisks = (disks: string[]) => disks.map((disk) => set.deleteDisk(disk));
    return [
      [/apply -f (\S+)/, (file) => this.#apply(file === '-' ? input : read(file))],
      [
        /create secret generic (\S+) --from-file=(\S+)/,
        (name, folder) => this.#apply(secret(name, filesOf(folder))),
      ],
      [
        /create secret generic (\S+) --from-file=(\S+) --dry-run=client -o yaml/,
        (name, folder) => Buffer.from(secret(name, filesOf(folder))),
      ],
      [
        /create secret generic (\S+) --from-literal=(\w+)=(\S+)/,
        (name, key, value) => this.#apply(secret(name, { [key]: value })),
      ],
      [/rollout status statefulset\/cfg/, () => set.ready()],
      [/set image statefulset\/cfg cfg=\S+/, () => set.roll()],
      [/set env statefulset\/cfg (\w+)=(\S+)/, (name, value) => this.#setEnv(name, value)],
      [/scale statefulset\/cfg --replicas=(\d)/, (count) => set.scale(Number(count))],
      [/delete pod (cfg-\d)/, (name) => set.replace(name)],
      [/delete pod tools/, () => this.#pod('tools').end('SIGTERM')],
      [/delete pvc ([\w -]+\d)(?: --wait=false)?/, (disks) => deleteDisks(disks.split(' '))],
      [
        /delete pvc -l app=cfg/,
        () => deleteDisks(readdirSync(path('.')).filter((name) => name.startsWith('data-'))),
      ],
      // `scale` has waited for these pods already.
      [/wait --for=delete pod -l app=cfg --timeout=\w+/, () => {}],
      [/wait --for=condition=Ready pod\/tools --timeout=\w+/, () => this.#pod('tools')],
      [/cp (\S+) (\S+):(\/tmp\/\S+)/, (from, name, to) => this.#pod(name).copy(path(from), to)],
      [/exec (\S+) -- (.+)/, (name, line) => this.#pod(name).exec(line)],
    ];
  }

  #pod(name: string): Pod {
    return name === 'tools' && this.#tools !== undefined ? this.#tools : this.set.pod(name);
  }

  #setEnv(name: string, value: string): Promise<void> {
    this.set.env = [...this.set.env.filter((other) => other.name !== name), { name, value }];
    return this.set.roll();
  }

  async #apply(manifests: string): Promise<void> {
    for (const document of parseAllDocuments(manifests)) {
      const { kind, metadata, spec, stringData = {} } = document.toJS();
      const folder = join(this.#directory, metadata.name);
      if (/Secret|PersistentVolumeClaim/.test(kind)) mkdirSync(folder, { recursive: true });
      for (const [name, value] of Object.entries(stringData)) {
        writeFileSync(join(folder, name), String(value));
      }
      if (kind === 'Pod')
        this.#tools = new Pod('tools', this.#network.add('tools'), this.#directory);
      if (kind === 'StatefulSet') {
        this.set.env = spec.template.spec.containers[0].env;
        await this.set.scale(spec.replicas);
      }
    }
  }
}
