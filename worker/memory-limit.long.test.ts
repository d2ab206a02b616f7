import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished, type TestContext } from 'vitest';
import { newMemoryCgroup } from '../dev/fixtures/memory-cgroup.ts';
import { needs } from '../dev/fixtures/needs.ts';
import { userDirectory } from '../dev/processes/cluster/user-directory.ts';

const LIMIT_BYTES = 600 * 2 ** 20;

/** A one-byte command adds 5,000 items, and a longer one only fills the log. */
const FSM = `
  import { createInterface } from 'node:readline';
  import { Readable } from 'node:stream';
  import { json } from 'node:stream/consumers';

  export default (format) => ({
    items: [],
    apply({ data }) {
      for (let left = data.length === 1 ? 5000 : 0; left > 0; left -= 1) {
        const id = this.items.length;
        this.items.push({ id, name: 'item ' + id, tags: [id % 7, id % 11], price: id / 8 });
      }
    },
    snapshot() {
      const { items } = this;
      const step = format === 'lines' ? 1000 : Infinity;
      const persist = async (sink) => {
        for (let at = 0; at < items.length; at += step) {
          await sink.write(Buffer.from(JSON.stringify(items.slice(at, at + step)) + '\\n'));
        }
      };
      return { persist, release() {} };
    },
    async restore(reader) {
      if (format !== 'lines') return void (this.items = await json(reader));
      this.items = [];
      for await (const line of createInterface({ input: Readable.from(reader) })) {
        this.items.push(...JSON.parse(line));
      }
    },
  });
`;

const START = `
  import { execFile } from 'node:child_process';
  import { readFileSync } from 'node:fs';
  import { promisify } from 'node:util';
  import { defaultConfig, newRaft, silentLogger as logger } from 'quorate';
  import { serveAdmin } from 'quorate/admin';
  import { newFileSnapshotStore } from 'quorate/snapshot';
  import { newLMDBStore } from 'quorate/store/lmdb';
  import { newTCPTransport } from 'quorate/transport';
  import { withSnapshotWorker } from 'quorate/worker';

  const { format, stateBytes, logMiB } = JSON.parse(process.argv[2]);
  const usedBytes = () => 1024 * /RssAnon:\\s*(\\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))[1];
  const fsm = await withSnapshotWorker(new URL('./fsm.mjs', import.meta.url), format);
  const store = await newLMDBStore('data/raft');
  const snaps = await newFileSnapshotStore('data', 2, logger);
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, 10_000);
  const config = { ...defaultConfig(), localID: 'a', logger };
  const raft = await newRaft(config, fsm, store, store, snaps, transport);
  serveAdmin(raft);
  await raft.bootstrapCluster({ servers: [{ id: 'a', address: transport.localAddr() }] });
  await raft.leaderCh().receive();
`;

const SERVER = `
  ${START}
  for (let count = 0; count < logMiB; count += 1) {
    await Promise.all(Array.from({ length: 16 }, () => raft.apply(new Uint8Array(65_536))));
  }
  while (usedBytes() < stateBytes) await raft.apply(new Uint8Array(1));
  const missing = [];
  for (let round = 0; round < 3; round += 1) {
    await raft.apply(new Uint8Array(1));
    const snapshot = raft.snapshot();
    await snapshot;
    let left = fsm.items.length;
    for await (const chunk of (await snapshot.open()).reader) {
      for (let at = chunk.indexOf(123); at >= 0; at = chunk.indexOf(123, at + 1)) left -= 1;
    }
    missing.push(left);
  }
  const cli = 'node_modules/quorate/dist/bundle/addons/cli/main.js';
  await promisify(execFile)(process.execPath, [cli, 'compare', transport.localAddr()]);
  console.log(JSON.stringify({ missing, failure: raft.status().snapshotWorkerFailure?.summary }));
  await raft.shutdown();
  await store.close();
`;

/** Keeps buffers. A command overwrites 500 of them, starting at the position in its text. */
const BUFFERS_FSM = `
  import { createInterface } from 'node:readline';
  import { Readable } from 'node:stream';

  export default (format) => ({
    items: [],
    apply({ data }) {
      const first = Number(Buffer.from(data).toString());
      for (let id = first; id < first + 500; id += 1) this.items[id] = Buffer.from(new Uint8Array(2048));
    },
    snapshot() {
      const step = format === 'lines' ? 50 : Infinity;
      const persist = async (sink) => {
        for (let at = 0; at < this.items.length; at += step) {
          const texts = this.items.slice(at, at + step).map((item) => item.toString('base64'));
          await sink.write(Buffer.from(JSON.stringify(texts) + '\\n'));
        }
      };
      return { persist, release() {} };
    },
    async restore(reader) {
      const items = [];
      for await (const line of createInterface({ input: Readable.from(reader) })) {
        for (const text of JSON.parse(line)) items.push(Buffer.from(text, 'base64'));
      }
      this.items = items;
    },
  });
`;

/** Overwrites every value twice between snapshots. A restore takes the place of an install. */
const OVERWRITING_SERVER = `
  ${START}
  await raft.apply(Buffer.from('0'.padEnd(2 ** 20 + 1))); // too large to verify
  while (usedBytes() < stateBytes) await raft.apply(Buffer.from(String(fsm.items.length)));
  const { length } = fsm.items;
  for (let round = 0; round < 4; round += 1) {
    for (let id = 0; id < 2 * length; id += 500) await raft.apply(Buffer.from(String(id % length)));
    const snapshot = raft.snapshot();
    await snapshot;
    if (round !== 1) continue;
    const { meta, reader } = await snapshot.open();
    await raft.restore(meta, reader, 0);
  }
  console.log(JSON.stringify({ failure: raft.status().snapshotWorkerFailure?.summary }));
  await raft.shutdown();
  await store.close();
`;

/** Runs a server in a new cgroup, and returns what it prints. */
async function runLimited(
  context: TestContext,
  sources: { readonly fsm: string; readonly server: string },
  limitBytes: number,
  settings: object,
): Promise<unknown> {
  needs(context, 'memory cgroups');
  const cwd = userDirectory();
  onTestFinished(() => rm(cwd, { recursive: true }));
  await writeFile(join(cwd, 'fsm.mjs'), sources.fsm);
  await writeFile(join(cwd, 'server.mjs'), sources.server);
  const cgroup = newMemoryCgroup(limitBytes);
  onTestFinished(cgroup.remove);

  const heapFlag = `--max-old-space-size=${(0.75 * limitBytes) / 2 ** 20}`;
  const command = [process.execPath, heapFlag, 'server.mjs', JSON.stringify(settings)];
  const script = 'echo $$ > "$0" && exec "$@"';
  const server = spawn('sh', ['-c', script, cgroup.processesFile, ...command], {
    cwd,
    stdio: ['ignore', 'pipe', 'inherit'],
    signal: context.signal,
  });
  const [output, exit] = await Promise.all([text(server.stdout), once(server, 'exit')]);
  expect(exit).toEqual([0, null]);
  return JSON.parse(output);
}

it.for(['lines', 'document'])(
  "keeps its worker at the guide's budget, with buffers, overwrites and a restore: %s",
  async (format, context) => {
    const guide = await readFile('docs/guides/worker-snapshots.md', 'utf8');
    const budgets = Array.from(guide.matchAll(/budget\s+(\d+)\s+times/g), ([, n]) => Number(n));
    const budget = budgets[format === 'lines' ? 0 : 1] ?? expect.unreachable();
    const stateBytes = 200 * 2 ** 20;
    const sources = { fsm: BUFFERS_FSM, server: OVERWRITING_SERVER };
    const result = await runLimited(context, sources, budget * stateBytes, { format, stateBytes });
    expect(result).toEqual({});
  },
);

const STOPPED = expect.stringContaining('memory limit of 600 MiB');

// A state of objects that only grows needs less than the guide's budgets.
it.for([
  { format: 'lines', share: 0.4, logMiB: 0, failure: undefined },
  { format: 'document', share: 0.25, logMiB: 0, failure: undefined },
  { format: 'lines', share: 0.33, logMiB: 800, failure: undefined },
  { format: 'document', share: 0.21, logMiB: 800, failure: undefined },
  { format: 'lines', share: 0.6, logMiB: 0, failure: STOPPED },
  { format: 'lines', share: 0.7, logMiB: 0, failure: STOPPED },
])(
  'survives snapshots and a comparison at $share of a cgroup limit: $format, $logMiB MiB of log',
  async ({ format, share, logMiB, failure }, context) => {
    const settings = { format, stateBytes: share * LIMIT_BYTES, logMiB };
    const result = await runLimited(context, { fsm: FSM, server: SERVER }, LIMIT_BYTES, settings);
    expect(result).toEqual({ missing: [0, 0, 0], failure });
  },
);
