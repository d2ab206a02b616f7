import { expect, it, onTestFinished, vi } from 'vitest';
import { ScriptedCluster } from '../../dev/sim/cluster/scripted-cluster.ts';
import { Configuration } from '../../index.ts';
import type { RaftProbeResult } from '../admin/diagnosis/status-responses.ts';
import { RequestClient } from '../admin/protocol/request-client.ts';
import { AdminClient } from '../admin/requests/admin-client.ts';
import { serveCluster } from './serve-cluster.ts';

const MINUTE_MS = 60_000;

/** Starts a follower whose leader drops requests, and answers probes as Go does. */
async function followGo() {
  const sim = new ScriptedCluster();
  const [a, b] = [await sim.found('a', { serves: 'nothing' }), await sim.start('b')];
  await sim.call(a, () => a.raft.addVoter('b', b.address));
  const reply: RaftProbeResult = { id: 'a', term: 2, lastIndex: 3 };
  const probe = vi.spyOn(AdminClient.prototype, 'probe').mockResolvedValue(reply);
  const requests = vi.spyOn(RequestClient.prototype, 'call');
  onTestFinished(() => void vi.restoreAllMocks());
  const read = () => sim.call(b, () => b.cluster.readIndex().error());
  /** Asks every two seconds, as a readiness probe does. Returns how many requests went out. */
  async function askFor(durationMs: number): Promise<number> {
    requests.mockClear();
    for (let ms = 0; ms < durationMs; ms += 2000) {
      expect(await read()).toMatchObject({ code: 'ERR_UNSUPPORTED_PROTOCOL' });
      await sim.call(b, () => b.cluster.members());
      await sim.run(2000);
    }
    return requests.mock.calls.length;
  }
  const serve = () => sim.call(a, async () => void serveCluster(a.raft));
  return { sim, reply, probe, read, askFor, serve };
}

it('sends a Go server ever fewer requests', async () => {
  const { askFor } = await followGo();
  expect(await askFor(MINUTE_MS)).toBeLessThanOrEqual(10);
  expect(await askFor(MINUTE_MS)).toBe(1);
});

it.each<[string, Partial<RaftProbeResult> | null]>([
  ['a new term', { term: 3 }],
  ['another ID', { id: 'c' }],
  ['a cluster ID', { clusterID: 'c' }],
  ['an empty node', { isNew: true }],
  ['a lost connection', null],
])('asks again without a pause after %s', async (_, change) => {
  const { reply, probe, read, askFor, serve } = await followGo();
  await askFor(20_000);
  await serve();
  if (change === null) probe.mockRejectedValueOnce(new Error('connection refused'));
  else probe.mockResolvedValue({ ...reply, ...change });
  expect(await read()).toBeNull();
});

it('asks a node that has replaced a Go server within one term', async () => {
  const sim = new ScriptedCluster();
  const servers = ['a', 'b', 'c'].map((id) => ({ id, address: `sim:${id}` }));
  const imports = { members: new Configuration(servers), clusterID: '' };
  const config = { heartbeatTimeout: 20_000, electionTimeout: 20_000 };
  const a = await sim.start('a', { imports });
  const b = await sim.start('b', { imports, config, serves: 'go' });
  // While c runs Go, the cluster gets no ID.
  await sim.start('c', { imports, config, serves: 'go' });
  await sim.call(a, () => a.apply('first'));
  const metas = async () => (await sim.call(a, () => a.cluster.members())).map(({ meta }) => meta);
  for (const waitMs of [1500, 2500, 4500, 1500]) {
    expect(await metas()).toEqual([{}, null, null]);
    await sim.run(waitMs);
  }
  await sim.restart(b, b.address, { serves: 'cluster' });
  expect(await metas()).toEqual([{}, {}, null]);
});

it('finds out within the term that the leader has called serveCluster() late', async () => {
  const { sim, read, askFor, serve } = await followGo();
  await askFor(10_000);
  await serve();
  await sim.run(10_000);
  expect(await read()).toBeNull();
});
