import type { PeerProcess } from '../../interop/suite/peer-process.ts';
import { ProcessCluster } from '../../interop/suite/process-cluster.ts';
import type { Place } from './places.ts';

/** Writes before the one that is watched: by then the followers' pipelines are open. */
const WARM_UP = 20;

async function write(leader: PeerProcess): Promise<void> {
  await leader.ask('apply', { cmd: { op: 'set', key: 'key', value: 'value' } });
}

async function functionsOf(peer: PeerProcess, op: 'calls' | 'covered'): Promise<string[]> {
  const { functions } = await peer.ask(op);
  return Array.isArray(functions) ? functions.map(String) : [];
}

/** Starts a leader and a follower that are observed, and stops them when `watch` is done. */
async function withCluster<T>(
  observe: (peer: PeerProcess) => Promise<unknown>,
  watch: (leader: PeerProcess, follower: PeerProcess) => Promise<T>,
): Promise<T> {
  const cluster = await ProcessCluster.started([
    { id: 'a', kind: 'ts' },
    { id: 'b', kind: 'ts' },
  ]);
  try {
    for (const id of ['a', 'b']) await observe(cluster.peer(id));
    const id = await cluster.leader();
    const [leader, follower] = [cluster.peer(id), cluster.peer(id === 'a' ? 'b' : 'a')];
    for (let i = 0; i < WARM_UP; i += 1) await write(leader);
    return await watch(leader, follower);
  } finally {
    await cluster.close();
  }
}

/** The calls of these functions during one write, in order: at the leader and at a follower. */
export function traceWrite(places: readonly Place[]): Promise<Record<string, string[]>> {
  const observe = (peer: PeerProcess) => peer.ask('traceCalls', { places });
  return withCluster(observe, async (leader, follower) => {
    for (const peer of [leader, follower]) await functionsOf(peer, 'calls');
    await write(leader);
    return {
      leader: await functionsOf(leader, 'calls'),
      follower: await functionsOf(follower, 'calls'),
    };
  });
}

/** The functions that each of some writes calls at the leader; what timers do is not among them. */
export function functionsOfWrite(): Promise<string[]> {
  const observe = (peer: PeerProcess) => functionsOf(peer, 'covered');
  return withCluster(observe, async (leader) => {
    let common: string[] | undefined;
    for (let i = 0; i < WARM_UP; i += 1) {
      await functionsOf(leader, 'covered');
      await write(leader);
      const called = new Set(await functionsOf(leader, 'covered'));
      common = common === undefined ? [...called] : common.filter((name) => called.has(name));
    }
    return common ?? [];
  });
}
