import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freeAddress } from '../../processes/cluster/ports.ts';
import type { Contender } from '../plan/contenders.ts';
import type { Length } from '../plan/estimate.ts';
import type { LoadRow } from '../plan/rows.ts';
import type { News, Order } from './replica-process.ts';
import type { Runner } from './round.ts';

const NAMES = ['a', 'b', 'c'];

async function newsOf(child: ChildProcess): Promise<News> {
  const [news] = await once(child, 'message');
  return news;
}

/** Three replicas in processes of their own; clients write on the leader, or on a follower. */
export async function replicaRunner(
  { clients, bytes }: LoadRow,
  { role }: Contender,
  { warmUpSeconds, seconds }: Length,
): Promise<Runner> {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-bench-'));
  const places = await Promise.all(NAMES.map(async (name) => [name, await freeAddress()]));
  const peers = JSON.stringify(Object.fromEntries(places));
  const program = fileURLToPath(new URL('./replica-process.js', import.meta.url));
  const children = NAMES.map((name) => fork(program, [name, peers, join(directory, name)]));
  const [news] = await Promise.all(children.map(newsOf));
  const leader = news !== undefined && 'leader' in news ? NAMES.indexOf(news.leader) : 0;
  const child = children[role === 'leader' ? leader : (leader + 1) % NAMES.length];
  if (child === undefined) throw new Error('expected three replicas');
  return {
    async round() {
      const order: Order = { clients, bytes, warmUpSeconds, seconds };
      child.send(order);
      const result = await newsOf(child);
      if ('leader' in result) throw new Error('expected what the load came to');
      const { ops, p50, p99 } = result;
      return { value: ops / result.seconds, p50Ms: p50, p99Ms: p99 };
    },
    logs: () => '',
    async close() {
      const exits = children.map((each) => once(each, 'exit'));
      for (const each of children) each.kill('SIGKILL');
      await Promise.all(exits);
      await rm(directory, { recursive: true });
    },
  };
}
