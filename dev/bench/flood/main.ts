// Floods the leader's TLS port from 127.0.0.2, and measures what the handshake gate costs
// established connections. Exits with status 1 if a target is missed. Requires Linux.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { TestCA } from '../../fixtures/certificates.ts';
import { ATTACKS, type Credentials, type Request, type Response } from './messages.ts';

const DEADLINE_MS = 150_000;
const WRITERS = 64;
const COST_ROUNDS = 31;
const COST_RUN_MS = 300;
const WARM_UP_MS = 4000;
const FLOOD_RUN_MS = 4000;
const MAX_REJOIN_MS = 10_000;
const MIN_FLOOD_RATIO = 0.5;
const MIN_GATE_RATIO = 0.85;

interface Member {
  readonly child: ChildProcess;
  readonly address: string;
}

interface Cluster {
  readonly members: readonly Member[];
  readonly leader: Member;
}

const children: ChildProcess[] = [];
process.on('exit', () => {
  for (const child of children) child.kill();
});

function abort(reason: string): never {
  console.log(`FAIL: ${reason}`);
  process.exit(1);
}

function spawn(file: string): ChildProcess {
  const child = fork(new URL(file, import.meta.url));
  children.push(child);
  return child.on('exit', (code) => child.killed || abort(`${file} exited with status ${code}`));
}

async function ask(child: ChildProcess, request: Request): Promise<Response> {
  child.send(request);
  const [response] = await once(child, 'message');
  return response;
}

const statusOf = ({ child }: Member) => ask(child, { kind: 'status' });

async function startCluster(credentials: Credentials, isGated: boolean): Promise<Cluster> {
  const members = await Promise.all(
    [1, 2, 3].map(async () => {
      const child = spawn('member.js');
      const { address = '' } = await ask(child, { kind: 'listen', credentials, isGated });
      return { child, address };
    }),
  );
  const addresses = members.map(({ address }) => address);
  await Promise.all(members.map(({ child }) => ask(child, { kind: 'start', addresses })));
  for (;;) {
    for (const leader of members) if ((await statusOf(leader)).isLeader) return { members, leader };
    await sleep(50);
  }
}

async function write({ leader }: Cluster, writers: number, durationMs: number) {
  const response = await ask(leader.child, { kind: 'write', writers, durationMs });
  return { rate: response.writesPerSecond ?? 0, maxDelayMs: response.maxDelayMs ?? 0 };
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;
}

const percent = (ratio: number) => `${Math.round(ratio * 100)}%`;
const perSecond = (rate: number) => `${Math.round(rate)} writes/s`;

let missed = 0;
function report(isMet: boolean, text: string): void {
  if (!isMet) missed += 1;
  console.log(`  ${isMet ? 'ok    ' : 'MISSED'} ${text}`);
}

/** Returns the CPU time of the whole cluster so far, and the number of entries applied. */
async function usage({ members, leader }: Cluster): Promise<{ micros: number; writes: number }> {
  const statuses = await Promise.all(members.map(statusOf));
  const { appliedIndex: writes = 0 } = await statusOf(leader);
  return { micros: statuses.reduce((sum, { cpuMicros = 0 }) => sum + cpuMicros, 0), writes };
}

/** Returns a function that reports the cluster's CPU time per write from now on. */
async function meterCPU(cluster: Cluster): Promise<() => Promise<string>> {
  const before = await usage(cluster);
  return async () => {
    const after = await usage(cluster);
    return `${((after.micros - before.micros) / (after.writes - before.writes)).toFixed(1)} µs`;
  };
}

/** Alternates between the clusters, so that both see the same machine. */
async function measureCost(gated: Cluster, ungated: Cluster, writers: number): Promise<void> {
  const rounds: { on: number; off: number }[] = [];
  for (const cluster of [gated, ungated]) await write(cluster, writers, WARM_UP_MS);
  const [gatedCPU, ungatedCPU] = [await meterCPU(gated), await meterCPU(ungated)];
  for (let round = 0; round < COST_ROUNDS; round += 1) {
    const { rate: on } = await write(gated, writers, COST_RUN_MS);
    const { rate: off } = await write(ungated, writers, COST_RUN_MS);
    rounds.push({ on, off });
  }
  const ratios = rounds.map(({ on, off }) => on / off);
  report(
    median(ratios) >= MIN_GATE_RATIO && Number.isFinite(median(ratios)),
    `${writers} concurrent: ${perSecond(median(rounds.map(({ on }) => on)))} with the gate, ` +
      `${perSecond(median(rounds.map(({ off }) => off)))} without: ${percent(median(ratios))} ` +
      `(rounds from ${percent(Math.min(...ratios))} to ${percent(Math.max(...ratios))})`,
  );
  console.log(`           CPU per write: ${await gatedCPU()} with, ${await ungatedCPU()} without`);
}

/** Restarts a follower, and returns once it has applied writes made after the restart. */
async function rejoin(cluster: Cluster): Promise<void> {
  const { leader, members } = cluster;
  const follower = members.find((member) => member !== leader) ?? abort('no follower');
  const startMs = performance.now();
  await ask(follower.child, { kind: 'restart', leader: leader.address });
  await write(cluster, 1, 50);
  const { appliedIndex: target = 0 } = await statusOf(leader);
  const hasRejoined = async () => ((await statusOf(follower)).appliedIndex ?? 0) >= target;
  while (!(await hasRejoined()) && performance.now() - startMs < MAX_REJOIN_MS) await sleep(20);
  const elapsedMs = Math.round(performance.now() - startMs);
  report(await hasRejoined(), `  a restarted member connects and catches up: ${elapsedMs} ms`);
}

async function measureFlood(cluster: Cluster): Promise<void> {
  const attacker = spawn('attacker.js');
  await ask(attacker, { kind: 'status' });
  const { term: firstTerm = 0 } = await statusOf(cluster.leader);
  const quiet = await write(cluster, WRITERS, FLOOD_RUN_MS);
  console.log(`         no flood: ${perSecond(quiet.rate)}`);
  for (const attack of ATTACKS) {
    await ask(attacker, { kind: 'attack', attack, target: cluster.leader.address });
    const { rate, maxDelayMs } = await write(cluster, WRITERS, FLOOD_RUN_MS);
    const { connections = 0 } = await ask(attacker, { kind: 'status' });
    report(
      connections > 0 && quiet.rate > 0 && rate / quiet.rate >= MIN_FLOOD_RATIO,
      `${attack}: ${perSecond(rate)}, ${percent(rate / quiet.rate)} ` +
        `(${connections} connections, longest event loop delay ${Math.round(maxDelayMs)} ms)`,
    );
    await rejoin(cluster);
  }
  const statuses = await Promise.all(cluster.members.map(statusOf));
  const elections = Math.max(...statuses.map(({ term = 0 }) => term)) - firstTerm;
  const { isLeader = false } = await statusOf(cluster.leader);
  report(elections === 0 && isLeader, `elections: ${elections}; same leader: ${isLeader}`);
}

setTimeout(() => abort(`not finished after ${DEADLINE_MS} ms`), DEADLINE_MS);
const { ca, cert, key } = await (await TestCA.create('bench')).member();
const credentials = { ca: String(ca), cert: String(cert), key: String(key) };
const [gated, ungated] = await Promise.all([
  startCluster(credentials, true),
  startCluster(credentials, false),
]);

console.log(`Node.js ${process.version}, three nodes, in-memory stores`);
console.log(`Established connections (target: ${percent(MIN_GATE_RATIO)} of a plain TLS server)`);
for (const writers of [WRITERS, 1]) await measureCost(gated, ungated, writers);
for (const { child } of ungated.members) child.kill();

console.log(`Flood of the leader (target: ${percent(MIN_FLOOD_RATIO)} of the throughput)`);
await measureFlood(gated);
console.log(missed === 0 ? 'PASS' : `FAIL: ${missed} missed`);
process.exit(missed === 0 ? 0 : 1);
