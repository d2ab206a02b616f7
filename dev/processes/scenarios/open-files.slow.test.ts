import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import net from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import tls from 'node:tls';
import { afterAll, afterEach, expect, it } from 'vitest';
import { bundleProgram } from '../../fixtures/bundled-program.ts';
import { TestCA } from '../../fixtures/certificates.ts';
import { temporaryDirectory } from '../../fixtures/real-world.ts';
import { freeAddress } from '../cluster/ports.ts';

const OPEN_FILES = 100;
const FLOOD_CONNECTIONS = 400;

/** A server with an HTTP port that prints one response for each line on stdin. */
const PROGRAM = `
import { createInterface } from 'node:readline';
import { createServer } from 'node:http';
import { bootstrapCluster, Configuration, defaultConfig, newRaft } from './index.ts';
import { serveAdmin } from './addons/admin/index.ts';
import { typedFSM } from './typed.ts';
import { newFileSnapshotStore } from './snapshot/index.ts';
import { newWALStore } from './store/wal/index.ts';
import { newTCPTransport, newTLSTransport } from './transport/index.ts';

const [localID, path, http, credentials, ...peers] = process.argv.slice(2);
const tls = JSON.parse(credentials);
const servers = peers.map((peer) => {
  const [id, address] = peer.split('=');
  return { id, address };
});
let count = 0;
const fsm = typedFSM({
  apply: () => (count += 1),
  snapshot: () => [count],
  async restore(items) {
    for await (const item of items) count = item;
  },
});
const config = {
  ...defaultConfig(),
  localID,
  trailingLogs: 20,
  logLevel: 'OFF',
  // A busy machine must not cost the leader its leadership.
  heartbeatTimeout: 3000,
  electionTimeout: 3000,
  leaderLeaseTimeout: 3000,
};
const { address } = servers.find(({ id }) => id === localID);
const transport =
  tls === null
    ? await newTCPTransport(address, null, 3, 10_000)
    : await newTLSTransport(address, null, tls, { maxPool: 3, timeout: 10_000 });
const store = await newWALStore({ path: path + '/raft', segmentBytes: 1 << 20 });
const snapshots = await newFileSnapshotStore(path, 2);
const members = new Configuration(servers);
// Fails when the server has data already.
await bootstrapCluster(config, store, store, snapshots, transport, members).catch(() => {});
const raft = await newRaft(config, fsm, store, store, snapshots, transport);
serveAdmin(raft);
const server = createServer((_request, response) => response.end());
// quorate reserves 52 files, and leaves half of the rest to the application.
server.maxConnections = (${OPEN_FILES} - 52) / 2;
server.listen(Number(http), '127.0.0.1');

const command = fsm.encode('x'.repeat(100_000));
const acts = {
  leads: () => raft.verifyLeader().error().then((error) => error === null),
  count: () => count,
  write: async (times) => {
    for (let i = 0; i < times; i += 1) await raft.apply(command);
    return count;
  },
  snapshot: async () => {
    await raft.snapshot();
    return 'taken';
  },
};
for await (const line of createInterface({ input: process.stdin })) {
  const [act, argument] = line.split(' ');
  try {
    console.log(String(await acts[act](Number(argument))));
  } catch (error) {
    console.log(String(error));
  }
}
process.exit();
`;

const program = await bundleProgram(PROGRAM);
const directory = await temporaryDirectory(afterAll);
const running = new Set<ChildProcess>();
const floodSockets: net.Socket[] = [];

afterEach(async () => {
  for (const socket of floodSockets.splice(0)) socket.destroy();
  for (const child of running) await kill(child);
});

async function kill(child: ChildProcess): Promise<void> {
  const closed = once(child, 'close');
  running.delete(child);
  child.kill('SIGKILL');
  await closed;
}

/** Returns shell arguments that start the program with the given open file limit. */
function limited(openFiles: number, ...args: readonly string[]): string[] {
  const command = [process.execPath, program, ...args];
  return ['-c', `ulimit -n ${openFiles}; exec "$@"`, 'sh', ...command];
}

/** A restartable server with a low open file limit. */
class Server {
  readonly id: string;
  readonly raft: string;
  readonly http: string;
  #child: ChildProcess | null = null;
  ask: (act: string) => Promise<string> = () => Promise.reject(new Error('not running'));

  constructor(id: string, raft: string, http: string) {
    this.id = id;
    this.raft = raft;
    this.http = http;
  }

  start(tls: unknown, peers: readonly Server[]): void {
    const data = join(directory, this.raft);
    const members = peers.map(({ id, raft }) => `${id}=${raft}`);
    const own = [this.id, data, this.http.split(':')[1] ?? '', JSON.stringify(tls)];
    const args = limited(OPEN_FILES, ...own, ...members);
    const child = spawn('sh', args, { stdio: ['pipe', 'pipe', 'inherit'] });
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    running.add(child);
    this.#child = child;
    this.ask = async (act) => {
      child.stdin.write(`${act}\n`);
      return String((await lines.next()).value);
    };
  }

  async kill(): Promise<void> {
    if (this.#child !== null) await kill(this.#child);
  }
}

/**
 * Opens connections that send nothing, or only begin a TLS handshake; resolves when each is open or
 * was refused.
 */
async function flood(address: string, isTLS: boolean): Promise<void> {
  const port = Number(address.split(':')[1]);
  const opening = Array.from({ length: FLOOD_CONNECTIONS }, (_, i) => {
    const socket = net.connect(port, '127.0.0.1');
    floodSockets.push(socket);
    const opened = new Promise((resolve) => socket.on('error', resolve).on('connect', resolve));
    // Go as far into the handshake as a client without a certificate can.
    if (isTLS && i % 2 === 0)
      tls.connect({ socket, rejectUnauthorized: false }).on('error', () => {});
    else socket.resume();
    return opened;
  });
  await Promise.all(opening);
}

it.each([
  ['over TCP', false],
  ['over TLS', true],
])(
  'keeps serving %s during a connection flood with a limit of 100 open files',
  async (_how, isTLS) => {
    const credentials = isTLS ? await (await TestCA.create('members')).member() : null;
    const servers: Server[] = [];
    for (const id of ['a', 'b', 'c']) {
      servers.push(new Server(id, await freeAddress(), await freeAddress()));
    }
    for (const server of servers) server.start(credentials, servers);
    let leader: Server | undefined;
    const findLeader = async () => {
      const leads = await Promise.all(servers.map(({ ask }) => ask('leads')));
      leader = servers[leads.indexOf('true')];
      return leader;
    };
    await expect.poll(findLeader, { timeout: 120_000 }).toBeDefined();
    const follower = servers.find((server) => server !== leader);
    if (leader === undefined || follower === undefined) throw new Error('expected a leader');
    const { ask, raft, http } = leader;
    const connectToBoth = () => Promise.all([flood(raft, isTLS), flood(http, false)]);

    await connectToBoth();
    expect(await ask('write 30')).toBe('30');
    await follower.kill();
    await connectToBoth();
    expect(await ask('write 30')).toBe('60');
    expect(await ask('snapshot')).toBe('taken');
    follower.start(credentials, servers);
    expect(await ask('write 30')).toBe('90');
    await expect.poll(() => follower.ask('count'), { timeout: 120_000 }).toBe('90');
    expect(await ask('leads')).toBe('true');
  },
);

it('fails to start with a clear error when the open file limit is too low', () => {
  const args = limited(64, 'a', join(directory, 'few'), '0', 'null', 'a=127.0.0.1:0');
  const { status, stderr } = spawnSync('sh', args, { encoding: 'utf8' });
  expect(status).toBe(1);
  expect(stderr).toContain(
    'open file limit: expected at least 76, got 64: raise the limit (ulimit -n)',
  );
});
