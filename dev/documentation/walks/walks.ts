import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { type Server, ServerSuffrage } from '../../../raft/configuration.ts';
import { TestAuthority } from '../../fixtures/certificates.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { Writers } from '../../processes/cluster/writers.ts';
import { ROOT } from '../../root.ts';
import { codeBlocks } from '../code-blocks.ts';
import { Kubectl } from './kubectl.ts';
import type { Network } from './network.ts';
import type { Pod } from './pod.ts';

const PAGE = 'docs/deploy.md';
const CHECK_LIMIT_MS = 60_000;
/** After so long without an answer, a client tries the next pod. */
const WRITE_LIMIT_MS = 3000;

/** The scripts of docs/deploy.md that use `kubectl`, by the comment in their first line. */
export function printedWalks(): Map<string, string> {
  const blocks = codeBlocks(PAGE, readFileSync(join(ROOT, PAGE), 'utf8'));
  const scripts = blocks.filter(({ text }) => /^\s*kubectl /m.test(text));
  return new Map(scripts.map(({ text }) => [/^# (.*)/.exec(text)?.[1] ?? text, text]));
}

/** The page says that these go "in the same way": a printed walk, and what to replace in it. */
const VARIANTS: Readonly<Record<string, readonly [string, Record<string, string>]>> = {
  'Start with one': [
    'Start with peers',
    {
      'kubectl apply -f peers.yaml':
        "sed 's/replicas: 3/replicas: 1/; s/,cfg-1,cfg-2//' peers.yaml | kubectl apply -f -",
    },
  ],
  'From one to three': ['From three to five', { ',cfg-3,cfg-4': '', '=5': '=3' }],
  'From three to one': ['From five to three', { 'in 4 3': 'in 2 1', ',cfg-1,cfg-2': '' }],
};

/** The script of a printed walk, or of a variant. @throws Error if the page does not fit */
export function scriptOf(name: string): string {
  const [printed, changes] = VARIANTS[name] ?? [name, {}];
  let script = printedWalks().get(printed);
  if (script === undefined) throw new Error(`expected a walk of ${PAGE}, got "${printed}"`);
  for (const [from, to] of Object.entries(changes)) {
    if (!script.includes(from)) throw new Error(`expected "${from}" in the walk "${printed}"`);
    script = script.replace(from, to);
  }
  return script;
}

const OF_THREE = [
  'Renew the certificates',
  'Back up',
  'Restore',
  'Recover',
  'Update',
  'Replace all machines',
];

/** Each tour is the life of one service: these walks, one after the other. */
export const TOURS: Readonly<Record<string, readonly string[]>> = {
  peers: ['Start with peers', ...OF_THREE],
  discover: ['Start with discover', ...OF_THREE, 'From three to five', 'From five to three'],
  growing: [
    'Start with one',
    'From one to three',
    'From three to five',
    'From five to three',
    'From three to one',
  ],
};

const keysOf = async ({ ip }: Pod): Promise<string[]> => (await fetch(`http://${ip}:8000/`)).json();

async function write({ ip }: Pod, key: string, limitMs = WRITE_LIMIT_MS): Promise<true> {
  const request = { method: 'PUT', body: '1', signal: AbortSignal.timeout(limitMs) };
  const answer = await fetch(`http://${ip}:8000${key}`, request);
  const text = await answer.text();
  if (!answer.ok) throw new Error(`the write of ${key} has failed: ${text}`);
  return true;
}

/** Takes walks under writes, and checks after each what the page promises. */
class Tour {
  readonly kubectl: Kubectl;
  readonly clients: Writers<Pod>;
  readonly #directory: string;
  readonly #authority: TestAuthority;
  #inBackup = new Set<string>();

  constructor(network: Network, directory: string, authority: TestAuthority) {
    this.kubectl = new Kubectl(network, directory);
    // As through a Service: only pods that are ready get requests.
    const servers = () => [...this.kubectl.set.pods.values()].filter((pod) => pod.isReady);
    this.clients = new Writers({ count: 2, pauseMs: 50, servers, write });
    this.#directory = directory;
    this.#authority = authority;
  }

  async walk(name: string): Promise<void> {
    const script = scriptOf(name);
    const check = await this.#prepare(name);
    const hasGossip = this.kubectl.set.env.some(({ name }) => name === 'GOSSIP_KEY');
    await this.kubectl.run(hasGossip ? script.replace(/^kubectl set env .*/m, '') : script);
    // The writes under way, and one more of each client.
    await this.clients.progress(2);
    await check?.();
    await this.kubectl.set.ready();
    for (const pod of this.kubectl.set.pods.values()) await this.#checkPod(pod);
  }

  /** Does what comes before a walk. Gives the check that only this walk needs. */
  async #prepare(name: string): Promise<(() => Promise<void>) | undefined> {
    if (name.startsWith('Start')) await this.#issueCertificate();
    if (name === 'Back up') this.#inBackup = new Set(this.clients.acknowledged.keys());
    if (name === 'Recover') await this.#loseMajority();
    if (name === 'Restore') return this.#beforeRestore();
    return name === 'Renew the certificates' ? this.#issueCertificate() : undefined;
  }

  /** Gives the check that all pods show the new certificate. */
  async #issueCertificate(): Promise<() => Promise<void>> {
    const { cert, key } = await this.#authority.member({ names: ['cfg.internal'] });
    const files = { 'ca.crt': this.#authority.pem, 'tls.crt': `${cert}`, 'tls.key': `${key}` };
    mkdirSync(join(this.#directory, 'tls'), { recursive: true });
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(join(this.#directory, 'tls', name), text);
    }
    const tls = { ca: files['ca.crt'], cert: files['tls.crt'], key: files['tls.key'] };
    const showsIt = async ({ ip }: Pod) => {
      const socket = connect({ ...tls, host: ip, port: 7400, servername: 'cfg.internal' });
      await once(socket, 'secureConnect');
      const shown = socket.getPeerCertificate().serialNumber;
      socket.destroy();
      return shown === new X509Certificate(tls.cert).serialNumber || (await sleep(200, false));
    };
    return async () => {
      for (const pod of this.kubectl.set.pods.values()) {
        await waitFor(`the new certificate of ${pod.name}`, () => showsIt(pod), CHECK_LIMIT_MS);
      }
    };
  }

  /** A restore keeps the writes from before the backup, and those after the old pods have ended. */
  async #beforeRestore(): Promise<() => Promise<void>> {
    const { set } = this.kubectl;
    await write(set.pod('cfg-0'), '/mistake', CHECK_LIMIT_MS);
    const old = new Set(set.pods.values());
    return async () => {
      this.#forget((key, pod) => old.has(pod) && !this.#inBackup.has(key));
      if ((await keysOf(set.pod('cfg-0'))).includes('/mistake'))
        throw new Error('nothing was restored');
    };
  }

  /** Two machines are lost with their disks. Writes that had not reached the third may be lost. */
  async #loseMajority(): Promise<void> {
    const { set } = this.kubectl;
    await Promise.all(['cfg-1', 'cfg-2'].map((name) => set.end(name, 'SIGKILL')));
    for (const disk of ['data-cfg-1', 'data-cfg-2']) set.deleteDisk(disk);
    const survived = new Set(await keysOf(set.pod('cfg-0')));
    this.#forget((key) => !survived.has(key));
  }

  #forget(mayBeLost: (key: string, pod: Pod) => boolean): void {
    const { acknowledged } = this.clients;
    for (const [key, pod] of acknowledged) if (mayBeLost(key, pod)) acknowledged.delete(key);
  }

  /** The pod has every acknowledged write, and the members are the pods, each with a vote. */
  async #checkPod(pod: Pod): Promise<void> {
    // A pod answers from its own state, so it must get the time to apply these.
    const acknowledged = [...this.clients.acknowledged.keys()];
    const expected = [...this.kubectl.set.pods.keys()]
      .map((name) => `${name} ${ServerSuffrage.Voter}`)
      .sort();
    const isRight = async () => {
      await this.clients.compare(pod.name, () => keysOf(pod), acknowledged);
      const status = JSON.parse(`${await pod.exec('curl -fsS 127.0.0.1:8001/status')}`);
      const members = status.members.map(({ id, suffrage }: Server) => `${id} ${suffrage}`);
      if (`${members.sort()}` !== `${expected}`) throw new Error(`its members are ${members}`);
      return true;
    };
    await waitFor(`the writes and members of ${pod.name}`, isRight, CHECK_LIMIT_MS);
  }
}

/**
 * Takes these walks in a directory that has the package, and prints a line for each.
 *
 * @throws Error with the logs of the pods, for the first walk that goes wrong
 */
export async function takeWalks(
  names: readonly string[],
  network: Network,
  directory: string,
): Promise<void> {
  cpSync(join(ROOT, 'examples/kubernetes'), directory, { recursive: true });
  const tour = new Tour(network, directory, await TestAuthority.create('cfg'));
  const { clients, kubectl } = tour;
  const seconds = (ms: number) => `${(ms / 1000).toFixed(2)} s`;
  try {
    for (const name of names) {
      const startMs = performance.now();
      clients.longestWaitMs = 0;
      await tour.walk(name).catch((cause) => {
        const logs = [...kubectl.set.pods.values()].map(
          (pod) => `${pod.name}:\n${pod.program?.log.slice(-3000)}`,
        );
        throw new Error(`${name}: ${cause}\n${logs.join('\n')}`);
      });
      const wait = `longest wait of a client ${seconds(clients.longestWaitMs)}`;
      const took = `took ${seconds(performance.now() - startMs)}`;
      console.log(`${name}: ${wait}, ${clients.acknowledged.size} writes are there, ${took}`);
    }
  } finally {
    await Promise.allSettled([...kubectl.set.pods.values()].map((pod) => pod.end('SIGKILL')));
    await clients.stop();
  }
}
