/** Runs the SQLite example of `docs/guides/worker-threads.md` as a cluster with default timeouts. */
import { statSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { quorateWithInput } from '../fixtures/admin/admin-cluster.ts';
import { freeAddress } from '../processes/cluster/ports.ts';
import { killChildren, type Program, startProgram } from '../processes/cluster/program.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { Writers } from '../processes/cluster/writers.ts';
import { guideProject } from './worker-guide-project.ts';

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
    clusterID: () => raft.clusterID(),
    bootstrap: (servers) => raft.bootstrapCluster({ servers }),
    isLeader: () => raftStateToString(raft.state()) === 'Leader',
    term: () => raft.currentTerm(),
    readIndex: () => raft.readIndex(),
    addVoter: (id, address) => raft.addVoter(id, address, 0, 0),
    addNonvoter: (id, address) => raft.addNonvoter(id, address, 0, 0),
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

  spawn(): Program {
    const args = [this.#name, this.directory, this.address, this.#httpAddress];
    this.#program = startProgram(join(this.#project, 'server.js'), args);
    return this.#program;
  }

  async start(): Promise<void> {
    await this.spawn().waitForOutput('listening');
    this.id = await this.request('id');
  }

  get databaseMB(): number {
    const path = join(this.directory, 'sqlite-scratch/scratch.db');
    return (statSync(path, { throwIfNoEntry: false })?.size ?? 0) / 1e6;
  }

  /** Kills the server once it has written a part of the database. */
  async killDuringRestore(): Promise<void> {
    const isPartial = (sizeMB: number) => sizeMB > 1 && sizeMB < DATABASE_MB;
    while (!isPartial(this.databaseMB) && !this.#program?.hasExited) await sleep(1);
    await this.kill();
    expect(this.databaseMB).toSatisfy(isPartial);
  }

  /** Runs a CLI subcommand on the stopped server's directory. */
  async runCLI(subcommand: string, ...flags: string[]): Promise<void> {
    const { code, out, err } = await quorateWithInput([], subcommand, this.directory, ...flags);
    expect(code, out + err).toBe(0);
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

  async expectRows(sql: string, rows: unknown): Promise<void> {
    for (const server of this.servers)
      expect(await this.query(server, sql), server.id).toEqual(rows);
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

/** Kills a follower as it restores at startup, and then the leader as it restores a backup. */
async function interruptRestores(cluster: Cluster): Promise<void> {
  const follower = await cluster.follower();
  await follower.kill();
  follower.spawn();
  await follower.killDuringRestore();
  await follower.start();

  // Nothing is written after this backup, so the state is the same whether or not it takes effect.
  const leader = await cluster.leader();
  await leader.request('readIndex');
  await leader.request('snapshot');
  await Promise.all([
    expect(leader.request('restore')).rejects.toThrow(),
    leader.killDuringRestore(),
  ]);
  await leader.start();
}

/** Recovers from one server, then resets the others and kills each as it installs the snapshot. */
async function recoverFromQuorumLoss(cluster: Cluster): Promise<void> {
  const survivor = await cluster.leader();
  const clusterID = await survivor.request<string>('clusterID');
  await Promise.all(cluster.servers.map((server) => server.kill()));
  await survivor.runCLI('recover', '--yes');
  await survivor.start();
  for (const server of cluster.servers.filter((one) => one !== survivor)) {
    await server.runCLI('reset', '--accept-data-loss', clusterID);
    await server.start();
    const leader = await cluster.leader();
    await Promise.all([
      leader.request('addNonvoter', server.id, server.address),
      server.killDuringRestore(),
    ]);
    await server.start();
    await cluster.query(server, 'SELECT 1');
    await leader.request('addVoter', server.id, server.address);
  }
}

/** Resets every server and bootstraps a new cluster, whose indexes start again at 1. */
async function startOver(cluster: Cluster): Promise<void> {
  const first = await cluster.leader();
  const clusterID = await first.request<string>('clusterID');
  await Promise.all(cluster.servers.map((server) => server.kill()));
  for (const server of cluster.servers)
    await server.runCLI('reset', '--accept-data-loss', clusterID);
  await Promise.all(cluster.servers.map((server) => server.start()));
  const members = cluster.servers.map(({ id, address }) => ({ id, address }));
  await first.request('bootstrap', members);
}

it('applies each acknowledged write once through crashes, restores, a recovery and a reset', async () => {
  const project = guideProject();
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
  expect(joined.databaseMB).toBeGreaterThanOrEqual(DATABASE_MB);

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
  await cluster.expectRows(summary, expected);

  await interruptRestores(cluster);
  await cluster.expectRows(summary, expected);

  await recoverFromQuorumLoss(cluster);
  await (await cluster.leader()).request('execute', `CREATE TABLE recovered AS SELECT 1 AS n`);
  await cluster.expectRows('SELECT n FROM recovered', [{ n: 1 }]);
  await cluster.expectRows(summary, expected);

  await startOver(cluster);
  await (await cluster.leader()).request('execute', 'CREATE TABLE fresh (key)');
  await cluster.expectRows('SELECT name FROM sqlite_schema', [{ name: 'fresh' }]);

  const writes = early.acknowledged.size + late.acknowledged.size;
  console.log(`${writes} writes, slowest statement ${Math.round(slowMs)} ms`);
});
