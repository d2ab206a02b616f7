/** The requests of a peer that runs with `--cluster`. */
import { once } from 'node:events';
import { Agent, createServer, request as post } from 'node:http';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import {
  type CallContext,
  type ClusterMember,
  serveCluster,
} from '../../../addons/cluster/index.ts';
import { measureLoad } from './bench.ts';
import type { PeerNode } from './node.ts';
import type { Request, Service } from './request.ts';

/** Far more writes per event loop turn than a cluster can commit. */
const BURST_BYTES = 2 ** 24;
const BURST_WRITES = 4096;

const seedsOf = (request: Request) => request.text('seeds').split(',');

/** Offers writes without waiting for them, and counts their outcomes. */
async function overload(cluster: ClusterMember, request: Request): Promise<object> {
  const data = new Uint8Array(request.number('size'));
  const writes = request.number('writes');
  const burst = Math.min(BURST_WRITES, Math.ceil(BURST_BYTES / data.length));
  const outcomes = { applied: 0, 'not-applied': 0, unknown: 0 };
  for (let sent = 1; sent <= writes; sent += 1) {
    const future = cluster.apply(data, request.timeout);
    void future.error().then(() => {
      outcomes[future.outcome()] += 1;
    });
    if (sent % burst === 0) await nextTurn();
  }
  while (outcomes.applied + outcomes['not-applied'] + outcomes.unknown < writes) await sleep(10);
  return outcomes;
}

const HOST = { id: 'host-1', address: '10.0.0.1:50002', load: 17 };
const lastBeats = new Map<string, number>();

/** The handler that the benchmark reaches through `cluster.call`, and through HTTP. */
async function beat(host: typeof HOST) {
  lastBeats.set(host.id, performance.now());
  return { ttl: 5000 };
}

/** Like {@link beat}, but it pays for a signal, which is created on demand. */
function beatWithSignal(host: typeof HOST, { signal }: CallContext) {
  signal.throwIfAborted();
  return beat(host);
}

/** Reads JSON with events, which is the fastest way. */
function readJSON(message: NodeJS.ReadableStream): Promise<typeof HOST> {
  return new Promise((resolve, reject) => {
    let text = '';
    message.setEncoding('utf8').on('error', reject);
    message.on('data', (chunk) => (text += chunk)).on('end', () => resolve(JSON.parse(text)));
  });
}

async function serveBeats(): Promise<object> {
  const server = createServer(async (incoming, response) => {
    response.end(JSON.stringify(await beat(await readJSON(incoming))));
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return { port: Object(server.address()).port };
}

function postBeat(agent: Agent, port: number): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const options = { agent, host: '127.0.0.1', port, method: 'POST' };
    post(options, (response) => resolve(readJSON(response)))
      .on('error', reject)
      .end(JSON.stringify(HOST));
  });
}

function measure(request: Request, operation: () => PromiseLike<unknown>) {
  const load = { clients: request.number('concurrency'), seconds: request.number('seconds') };
  return measureLoad({ ...load, warmUpSeconds: 0 }, operation);
}

/** Calls `serveCluster`, and returns the requests that go through it. */
export function serveMember({ raft, state }: PeerNode): Service['ops'] {
  const cluster = serveCluster(raft, { calls: { beat, beatWithSignal } });
  const agent = new Agent({ keepAlive: true });
  const ops = {
    async init(request: Request) {
      await cluster.init(seedsOf(request), request.timeout);
      return {};
    },
    async join(request: Request) {
      await cluster.join(seedsOf(request), { replace: request.flag('replace') });
      return {};
    },
    async clusterApply(request: Request) {
      const future = cluster.apply(request.command(), request.timeout);
      const response = (await future.error()) === null ? future.response() : null;
      return { outcome: future.outcome(), response };
    },
    async clusterGet(request: Request) {
      await cluster.readIndex(request.timeout);
      return { value: state.get(request.text('key')) };
    },
    clusterBench(request: Request) {
      const data = new Uint8Array(request.number('size'));
      return measure(request, () => cluster.apply(data));
    },
    callBench: (request: Request) => measure(request, () => cluster.call('beat', HOST)),
    signalBench: (request: Request) => measure(request, () => cluster.call('beatWithSignal', HOST)),
    serveBeats,
    httpBench(request: Request) {
      const port = request.number('port');
      return measure(request, () => postBeat(agent, port));
    },
    overload: (request: Request) => overload(cluster, request),
  };
  return new Map(Object.entries(ops));
}
