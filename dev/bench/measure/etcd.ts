import { execFileSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { Etcd3 } from 'etcd3';
import { freeAddress } from '../../processes/cluster/ports.ts';
import { Program } from '../../processes/cluster/program.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { measureLoad } from '../../processes/peer/bench.ts';
import { ROOT } from '../../root.ts';
import type { RoundDuration } from '../plan/plan.ts';
import type { Clients } from '../plan/rows.ts';
import { EtcdLock } from './etcd-lock.ts';
import { LOCK_NAME, READ_KEY, randomKey, sampleLoad } from './load.ts';
import type { Runner, Sample } from './round.ts';

const MODULE = join(ROOT, 'dev/bench/etcd');
const PROGRAM = join(MODULE, 'bin/etcd');
const MAX_ELECTION_MS = 30_000;
/** Longer than any row, so that no lease has to be renewed. */
const LEASE_SECONDS = 86_400;

interface Member {
  readonly name: string;
  /** Where clients connect. */
  readonly address: string;
  readonly peerURL: string;
}

/** Builds etcd, which takes minutes the first time, and returns its version. */
export function buildEtcd(): string {
  execFileSync('go', ['build', '-trimpath', '-o', PROGRAM, '.'], { cwd: MODULE, stdio: 'inherit' });
  const [first = ''] = execFileSync(PROGRAM, ['--version'], { encoding: 'utf8' }).split('\n');
  return first.replace('etcd Version: ', '');
}

/** Starts a server with etcd's defaults. */
function startServer(member: Member, all: readonly Member[], directory: string) {
  const { name, address, peerURL } = member;
  const program = new Program([
    PROGRAM,
    `--name=${name}`,
    `--data-dir=${join(directory, name)}`,
    `--listen-client-urls=http://${address}`,
    `--advertise-client-urls=http://${address}`,
    `--listen-peer-urls=${peerURL}`,
    `--initial-advertise-peer-urls=${peerURL}`,
    `--initial-cluster=${all.map((each) => `${each.name}=${each.peerURL}`).join(',')}`,
  ]);
  return { address, program };
}

type Server = ReturnType<typeof startServer>;

/** The term in which a server leads; `undefined` if it does not. */
async function termLedBy({ address }: Server): Promise<string | undefined> {
  const client = new Etcd3({ hosts: address });
  try {
    const { header, leader, raftTerm } = await client.maintenance.status();
    return leader === header.member_id ? raftTerm : undefined;
  } finally {
    client.close();
  }
}

async function findLeader(servers: readonly Server[]) {
  for (const leader of servers) {
    const term = await termLedBy(leader);
    if (term !== undefined) return { leader, term };
  }
  return undefined;
}

/** Calls the client's RPCs directly, without the builders around them. */
async function createOperation(
  { act, clients, bytes }: Clients,
  { kv, leaseClient }: Etcd3,
  lock: EtcdLock,
): Promise<() => Promise<unknown>> {
  const value = Buffer.alloc(bytes);
  switch (act) {
    case 'write':
      return () => kv.put({ key: Buffer.from(randomKey()), value });
    case 'read': {
      const key = Buffer.from(READ_KEY);
      await kv.put({ key, value });
      return () => kv.range({ key });
    }
    case 'lock': {
      const grant = () => leaseClient.leaseGrant({ TTL: LEASE_SECONDS });
      const free = await Promise.all(Array.from({ length: clients }, grant));
      return async () => {
        const lease = free.pop();
        if (lease === undefined) throw new Error('expected a lease for each waiter');
        await lock.takeTurn(lease.ID);
        free.push(lease);
      };
    }
  }
}

async function round(
  servers: readonly Server[],
  row: Clients,
  length: RoundDuration,
): Promise<Sample> {
  const look = () => findLeader(servers);
  const { leader, term } = await waitFor('a leader of etcd', look, MAX_ELECTION_MS);
  const leaderFirst = [leader, ...servers.filter((server) => server !== leader)];
  const pids = [...leaderFirst.map(({ program }) => program.pid), process.pid];
  const client = new Etcd3({ hosts: leader.address });
  const lock = new EtcdLock(leader.address, LOCK_NAME);
  try {
    const act = await createOperation(row, client, lock);
    const sample = await sampleLoad(pids, length, async (seconds) => ({
      ...(await measureLoad({ clients: row.clients, warmUpSeconds: 0, seconds }, act)),
    }));
    if ((await termLedBy(leader)) !== term) throw new Error('the leader has changed');
    return sample;
  } finally {
    client.close();
    lock.close();
  }
}

/** Runs three etcd servers. Clients run in this process and connect to the leader. */
export async function etcdRunner(row: Clients): Promise<Runner> {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-bench-etcd-'));
  const members: Member[] = [];
  for (const name of ['a', 'b', 'c']) {
    members.push({ name, address: await freeAddress(), peerURL: `http://${await freeAddress()}` });
  }
  const servers = members.map((member) => startServer(member, members, directory));
  const logs = (): string => servers.map(({ program }) => program.log).join('\n');
  // The other contender must not be measured while these servers start. A round reports a failure.
  await waitFor('a leader of etcd', () => findLeader(servers), MAX_ELECTION_MS).catch(() => {});
  return {
    round: (length) => round(servers, row, length),
    logs,
    async close() {
      await Promise.all(servers.map(({ program }) => program.kill()));
      await rm(directory, { recursive: true });
    },
  };
}
