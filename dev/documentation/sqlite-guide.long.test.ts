/** Runs the SQLite example of `docs/guides/worker-threads.md` as a cluster with default timeouts. */
import { rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freeAddress } from '../processes/cluster/ports.ts';
import { killChildren, type Program, startProgram } from '../processes/cluster/program.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { Writers } from '../processes/cluster/writers.ts';
import { HAS_SQLITE, sqliteProject } from './sqlite-guide.ts';

const DATABASE_MB = 200;
const SLOW_STATEMENT_MS = 10_000;

/** Serves the example's node over HTTP. A request is a JSON array: an operation and its arguments. */
const SERVER = `
  import { createServer } from 'node:http';
  import { json } from 'node:stream/consumers';
  import { raftStateToString } from 'quorate';
  import { newTCPTransport } from 'quorate/transport';
  import { startNode } from './sqlite-node.js';

  const [nodeName, directory, address, httpAddress] = process.argv.slice(2);
  const transport = await newTCPTransport(address, null, 3, 10_000);
  const { id, raft, fsm, execute, query } = await startNode(nodeName, directory, transport);
  let backup;
  const operations = {
    execute,
    query,
    id: () => id,
    bootstrap: (servers) => raft.bootstrapCluster({ servers }),
    isLeader: () => raftStateToString(raft.state()) === 'Leader',
    term: () => raft.currentTerm(),
    readIndex: () => raft.readIndex(),
    addVoter: (id, address) => raft.addVoter(id, address, 0, 0),
    removeServer: (id) => raft.removeServer(id, 0, 0),
    async queryAt(index, sql) {
      await raft.waitForApplied(index);
      return fsm.call('query', sql, []);
    },
    async snapshot() {
      raft.reloadConfig({ ...raft.reloadableConfig(), trailingLogs: 100 });
      backup = raft.snapshot();
      await backup;
    },
    async restore() {
      const { meta, reader } = await backup.open();
      await raft.restore(meta, reader);
      await reader.close();
    },
  };
  const [host, port] = httpAddress.split(':');
  createServer(async (request, response) => {
    try {
      const [name, ...parameters] = await json(request);
      response.end(JSON.stringify((await operations[name](...parameters)) ?? null));
    } catch (error) {
      response.writeHead(500).end(String(error));
    }
  }).listen(Number(port), host, () => console.log('listening'));
`;

const countTo = (limit: number) =>
  `WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ${limit})`;

class Server {
  /** Empty until the server has started. */
  id = '';
  readonly address: string;
  readonly directory: string;
  readonly #name: string;
  readonly #project: string;
  readonly #httpAddress: string;
  #program: Program | null = null;

  constructor(project: string, name: string, address: string, httpAddress: string) {
    this.#name = name;
    this.address = address;
    this.directory = join(project, name);
    this.#project = project;
    this.#httpAddress = httpAddress;
  }

  async start(): Promise<void> {
    const args = [this.#name, this.directory, this.address, this.#httpAddress];
    this.#program = startProgram(join(this.#project, 'server.js'), args);
    await this.#program.waitForOutput('listening');
    this.id = await this.request('id');
  }

  async kill(): Promise<void> {
    expect(this.#program?.hasExited, this.log).toBe(false);
    await this.#program?.kill('SIGKILL');
  }

  get log(): string {
    return this.#program?.log ?? '';
  }

  async request<T>(...operation: unknown[]): Promise<T> {
    const init = { method: 'POST', body: JSON.stringify(operation) };
    const response = await fetch(`http://${this.#httpAddress}`, init);
    const text = await response.text();
    if (!response.ok) throw new Error(`${operation[0]} failed on ${this.id}: ${text}`);
    return JSON.parse(text);
  }
}

class Cluster {
  servers: Server[] = [];
  /** The number of writes that failed or have an unknown outcome. */
  failedWrites = 0;
  readonly #project: string;
  #leader: Server | undefined;

  constructor(project: string) {
    this.#project = project;
  }

  async add(name: string): Promise<Server> {
    const server = new Server(this.#project, name, await freeAddress(), await freeAddress());
    await server.start();
    this.servers.push(server);
    return server;
  }

  async leader(): Promise<Server> {
    this.#leader = await waitFor('a leader', async () => {
      const asked = this.servers.map((server) => server.request('isLeader').catch(() => false));
      return this.servers[(await Promise.all(asked)).indexOf(true)];
    });
    return this.#leader;
  }

  async follower(): Promise<Server> {
    const leader = await this.leader();
    return waitFor('a follower', async () => this.servers.find((server) => server !== leader));
  }

  terms(): Promise<number[]> {
    return Promise.all(this.servers.map((server) => server.request<number>('term')));
  }

  /** The table has no unique constraint, so a write that is applied twice leaves two rows. */
  startWriters(table: string): Writers<Server> {
    const write = async (server: Server, key: string) => {
      try {
        await server.request('execute', `INSERT INTO ${table} VALUES (?)`, key);
        return true;
      } catch (error) {
        this.failedWrites += 1;
        await this.leader();
        throw error;
      }
    };
    const servers = () => (this.#leader === undefined ? [] : [this.#leader]);
    return new Writers({ count: 8, pauseMs: 10, servers, write });
  }

  /** Reads from a server's own database, once it has every acknowledged write. */
  async query<Row>(server: Server, sql: string): Promise<Row[]> {
    const index = await (await this.leader()).request('readIndex');
    return server.request('queryAt', index, sql);
  }

  async verify(writers: Writers<Server>, table: string, acknowledged?: string[]): Promise<void> {
    for (const server of this.servers) {
      const readKeys = async () =>
        (await this.query<{ key: string }>(server, `SELECT key FROM ${table}`)).map((r) => r.key);
      await writers.compare(server.id, readKeys, acknowledged);
    }
  }
}

/** Doubles a statement's work until it is slow enough, whatever the speed of this machine. */
async function runSlowStatement(leader: Server): Promise<number> {
  for (let rows = 1_000_000; ; rows *= 2) {
    const startMs = performance.now();
    await leader.request('execute', `${countTo(rows)} INSERT INTO sums SELECT sum(n) FROM c`);
    const elapsedMs = performance.now() - startMs;
    if (elapsedMs >= SLOW_STATEMENT_MS) return elapsedMs;
  }
}

it('applies each acknowledged write once through a slow statement, crashes, a join and a restore', async ({
  skip,
}) => {
  skip(!HAS_SQLITE, 'needs node:sqlite');
  const project = sqliteProject();
  onTestFinished(async () => {
    await killChildren();
    await rm(project, { recursive: true, force: true });
  });
  await writeFile(join(project, 'server.js'), SERVER);
  const cluster = new Cluster(project);
  const [first] = await Promise.all([cluster.add('a'), cluster.add('b'), cluster.add('c')]);
  const members = cluster.servers.map(({ id, address }) => ({ id, address }));
  await first.request('bootstrap', members);
  let leader = await cluster.leader();
  for (const table of ['early (key)', 'late (key)', 'sums (sum)', 'filler (data)']) {
    await leader.request('execute', `CREATE TABLE ${table}`);
  }
  const fill = `INSERT INTO filler SELECT printf('%.*c', 10000, 'x') || n FROM c`;
  await leader.request('execute', `${countTo(DATABASE_MB * 100)} ${fill}`);
  await using early = cluster.startWriters('early');
  await early.waitForProgress(20);

  // A slow statement causes no election and fails no write.
  const terms = await cluster.terms();
  const slowMs = await runSlowStatement(leader);
  await cluster.verify(early, 'early');
  expect(await cluster.terms()).toEqual(terms);
  expect(cluster.failedWrites).toBe(0);

  // Crash the leader and a follower, both before and after they have a snapshot.
  for (let round = 0; round < 2; round += 1) {
    for (const pick of [() => cluster.leader(), () => cluster.follower()]) {
      const victim = await pick();
      await victim.kill();
      await early.waitForProgress(5);
      await victim.start();
      await cluster.verify(early, 'early');
    }
    for (const server of cluster.servers) await server.request('snapshot');
  }

  // Replace a follower. The log has been compacted, so the new server needs a snapshot.
  const removed = await cluster.follower();
  leader = await cluster.leader();
  await leader.request('removeServer', removed.id);
  cluster.servers = cluster.servers.filter((server) => server !== removed);
  await removed.kill();
  const joined = await cluster.add('d');
  await leader.request('addVoter', joined.id, joined.address);
  await cluster.verify(early, 'early');
  expect(joined.log).toMatch(/installed remote snapshot/i);
  const { size } = await stat(join(joined.directory, 'state.db'));
  expect(size).toBeGreaterThanOrEqual(DATABASE_MB * 1e6);

  // A restore under load keeps the writes before the backup, and discards those after it.
  const backedUp = [...early.acknowledged.keys()];
  leader = await cluster.leader();
  await leader.request('snapshot');
  await leader.request('execute', `INSERT INTO late VALUES ('discarded')`);
  await leader.request('restore');
  await early.stop();
  await using late = cluster.startWriters('late');
  await late.waitForProgress(20);
  await cluster.verify(late, 'late');

  await Promise.all(cluster.servers.map((server) => server.kill()));
  await Promise.all(cluster.servers.map((server) => server.start()));
  await late.waitForProgress(20);
  await late.stop();
  await cluster.verify(early, 'early', backedUp);
  await cluster.verify(late, 'late');
  const summary = `SELECT (SELECT count(*) FROM early) AS early, (SELECT count(*) FROM late) AS late,
    (SELECT count(*) FROM late WHERE key = 'discarded') AS discarded,
    (SELECT count(*) FROM filler) AS filler, (SELECT * FROM pragma_integrity_check) AS integrity`;
  const expected = await (await cluster.leader()).request('query', summary);
  expect(expected).toMatchObject([{ discarded: 0, filler: DATABASE_MB * 100, integrity: 'ok' }]);
  for (const server of cluster.servers)
    expect(await cluster.query(server, summary)).toEqual(expected);
  const writes = early.acknowledged.size + late.acknowledged.size;
  console.log(`${writes} writes, ${size} bytes, slowest statement ${Math.round(slowMs)} ms`);
});
