import { contenders, type NodeContender } from '../plan/contenders.ts';
import { startCluster } from './cluster.ts';

const COMMANDS = 500;

function commands(): object[] {
  return Array.from({ length: COMMANDS }, (_, i) => {
    const key = `key-${i % 37}`;
    switch (i % 4) {
      case 0:
        return { op: 'set', key, value: `${i}` };
      case 1:
        return { op: 'append', key, value: `+${i}` };
      case 2:
        return { op: 'cas', key, from: `${i - 74}`, to: `cas ${i}` };
      default:
        return { op: 'del', key: `key-${(i * 7) % 37}` };
    }
  });
}

async function resultOf(contender: NodeContender): Promise<string> {
  await using cluster = await startCluster(contender);
  const leader = await cluster.leader();
  const { results } = await cluster.request(leader, 'applyMany', { cmds: commands() });
  const responses = Array.isArray(results) ? results.map(({ ok, response }) => [ok, response]) : [];
  const { fold, count } = await cluster.waitForConvergence();
  const { data } = await cluster.request(leader, 'dump');
  const sorted = Object.entries(Object(data)).sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify([count, fold, responses, sorted]);
}

/** Checks that quorate and Go compute the same results. @throws Error if they differ */
export async function checkSameResults(): Promise<void> {
  const ours = await resultOf(contenders.node);
  const theirs = await resultOf(contenders.go);
  if (ours === theirs) return;
  throw new Error(`the same commands came to different results:\n${ours}\n${theirs}`);
}
