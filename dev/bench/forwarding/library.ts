/** Measures the library's calls, with clients in the servers' own processes. */

import { numberField } from '../../processes/cluster/peer-process.ts';
import { ProcessCluster } from '../../processes/cluster/process-cluster.ts';
import { check } from '../../processes/command-line.ts';
import { countElections, nodeSpecs, pickFollower } from '../measure/cluster.ts';
import { costOf } from '../measure/process-cost.ts';
import { contenders } from '../plan/contenders.ts';
import { type Plan, type Side, sideBySide } from './side-by-side.ts';

/** A busy machine must not cause an election, which would change who forwards. */
const PATIENT = { heartbeatTimeout: 10_000, electionTimeout: 10_000, leaderLeaseTimeout: 10_000 };
/** Even the smaller offer of each size is more than a server may queue. */
const OVERLOADS = [
  { size: 100, offers: [100_000, 400_000] },
  { size: 100_000, offers: [5000, 40_000] },
];

function startMembers(): Promise<ProcessCluster> {
  const specs = nodeSpecs(contenders.node, PATIENT);
  return ProcessCluster.started(
    specs.map((spec) => ({ ...spec, args: [...(spec.args ?? []), '--cluster'] })),
  );
}

/** Compares `cluster.apply`, on the leader and on a follower, with `raft.apply`. */
export async function measureWrites(plan: Plan): Promise<object[]> {
  await using cluster = await startMembers();
  const leader = await cluster.leader();
  const side = (name: string, id: string, op: string): Side => ({
    name,
    pids: cluster.processes.map(({ pid }) => pid),
    write: (load, seconds) => cluster.request(id, op, { ...load, seconds, mode: 'write' }),
  });
  const sides = [
    side('raft.apply', leader, 'bench'),
    side('cluster.apply on the leader', leader, 'clusterBench'),
    side('cluster.apply on a follower', pickFollower(cluster, leader), 'clusterBench'),
  ];
  const rows = await sideBySide(sides, plan);
  check((await countElections(cluster)) === 0, 'the leader changed');
  return rows;
}

/**
 * Compares a follower's small calls with its forwarded writes, and with the same handler behind
 * `node:http`. Throws if a call costs more CPU than a write, or is not twice as fast as HTTP.
 */
export async function measureCalls(plan: Plan): Promise<object[]> {
  await using cluster = await startMembers();
  const leader = await cluster.leader();
  const port = numberField(await cluster.request(leader, 'serveBeats', {}), 'port');
  const side = (name: string, op: string): Side => ({
    name,
    pids: cluster.processes.map(({ pid }) => pid),
    write: (load, seconds) =>
      cluster.request(pickFollower(cluster, leader), op, { ...load, seconds, port }),
  });
  const sides = [
    side('cluster.apply', 'clusterBench'),
    side('node:http', 'httpBench'),
    side('cluster.call', 'callBench'),
    side('cluster.call, using its signal', 'signalBench'),
  ];
  const rows = await sideBySide(sides, plan, [
    { size: 100, concurrency: 64, warmUpWrites: 30_000 },
  ]);
  check((await countElections(cluster)) === 0, 'the leader changed');
  const [write, http, ...calls] = rows;
  const figures = JSON.stringify(rows);
  for (const call of calls) {
    check(
      call['CPU µs/op'] <= (write?.['CPU µs/op'] ?? 0),
      `a call costs more than a write: ${figures}`,
    );
    check(
      call['ops/s'] >= 2 * (http?.['ops/s'] ?? 0),
      `calls are not twice as fast as HTTP: ${figures}`,
    );
  }
  return rows;
}

/** Offers a follower more and more writes. The peak memory must not grow with their number. */
export async function measureOverload(): Promise<object[]> {
  const rows = [];
  for (const { size, offers } of OVERLOADS) {
    await using cluster = await startMembers();
    const leader = await cluster.leader();
    const follower = pickFollower(cluster, leader);
    const peakMB = async (id: string) =>
      Math.round((await costOf(cluster.peer(id).pid)).peakBytes / 1e6);
    for (const writes of offers) {
      const reply = await cluster.request(follower, 'overload', {
        size,
        writes,
        timeout: 10_000,
      });
      const { applied, 'not-applied': refused, unknown } = reply;
      const peaks = { 'follower MB': await peakMB(follower), 'leader MB': await peakMB(leader) };
      rows.push({ bytes: size, writes, applied, refused, unknown, ...peaks });
    }
  }
  return rows;
}
