/** The requests of a peer that runs with `--cluster`. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { type ClusterMember, serveCluster } from '../../../addons/cluster/index.ts';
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

/** Calls `serveCluster`, and returns the requests that go through it. */
export function serveMember({ raft, state }: PeerNode): Service['ops'] {
  const cluster = serveCluster(raft);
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
      const load = { clients: request.number('concurrency'), seconds: request.number('seconds') };
      return measureLoad({ ...load, warmUpSeconds: 0 }, () => cluster.apply(data));
    },
    overload: (request: Request) => overload(cluster, request),
  };
  return new Map(Object.entries(ops));
}
