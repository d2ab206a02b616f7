import { afterEach, describe, expect, it } from 'vitest';
import { median } from '../../bench/statistics.ts';
import { isLong } from '../../fixtures/tier.ts';
import { killChildren } from '../../processes/cluster/program.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import {
  type GossipProcess,
  startMember,
  TIMEOUT_MS,
  waitForEvent,
  waitForTags,
} from './members.ts';
import { type AgentOptions, SerfAgent } from './serf-agent.ts';

afterEach(killChildren);

const key = Buffer.alloc(32, 3).toString('base64');

interface Mixed {
  readonly agents: readonly [SerfAgent, SerfAgent, SerfAgent];
  readonly ours: readonly [GossipProcess, GossipProcess, GossipProcess];
}

async function startMixedCluster(options: AgentOptions): Promise<Mixed> {
  const { key: secret, compress = true } = options;
  const agent = (name: string) => SerfAgent.start(name, options);
  const keys = secret === undefined ? [] : [secret];
  const member = (name: string) => startMember('ts', name, { keys, compress, protocol: 'serf' });
  const agents = await Promise.all([agent('go-1'), agent('go-2'), agent('go-3')]);
  const ours = await Promise.all([member('ts-1'), member('ts-2'), member('ts-3')]);
  // Join in both directions: quorate to serf, and serf to quorate.
  const [first, second, third] = agents;
  await Promise.all(ours.map(({ peer }) => peer.request('join', { address: first.address })));
  await second.command('join', ours[0].address);
  await third.command('join', first.address);
  return { agents, ours };
}

const ALL = ['go-1', 'go-2', 'go-3', 'ts-1', 'ts-2', 'ts-3'];

/** Maps each name to its initial `kind` tag, which is the name's first two letters. */
function kindsOf(names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.map((name) => [name, name.slice(0, 2)]));
}

/** Waits until `serf members` matches `expected`, a map from name to status or `kind` tag. */
async function waitForMembers(
  agent: SerfAgent,
  field: 'status' | 'kind',
  expected: Readonly<Record<string, string>>,
): Promise<void> {
  const wanted = JSON.stringify(Object.entries(expected).sort());
  await waitFor(
    `serf members of ${agent.name} to list ${wanted}`,
    async () => {
      const members = await agent.members();
      const seen = members.map(({ name, status, tags: { kind } }) => [
        name,
        field === 'status' ? status : kind,
      ]);
      if (JSON.stringify(seen.sort()) === wanted) return true;
      throw new Error(`got ${JSON.stringify(seen)}`);
    },
    TIMEOUT_MS,
  );
}

const clusters: Record<string, AgentOptions> = {
  ...(isLong && {
    'plain messages': { compress: false },
    compression: {},
    encryption: { key, compress: false },
  }),
  'encryption and compression': { key },
};

describe('a pool of three serf agents and three quorate members', () => {
  it.each(Object.entries(clusters))(
    'propagates joins, tags, events, queries and leaves with %s',
    async (_name, options) => {
      const { agents, ours } = await startMixedCluster(options);
      const alive = Object.fromEntries(ALL.map((name) => [name, 'alive']));
      for (const agent of agents) await waitForMembers(agent, 'status', alive);
      await waitForTags(ours, 'kind', kindsOf(ALL));

      await agents[1].command('tags', '-set', 'kind=new');
      await ours[1].peer.request('tags', { tags: { kind: 'new' } });
      const kinds = { ...kindsOf(ALL), 'go-2': 'new', 'ts-2': 'new' };
      for (const agent of agents) await waitForMembers(agent, 'kind', kinds);
      await waitForTags(ours, 'kind', kinds);

      await agents[0].command('event', 'deploy', 'from Go');
      await ours[0].peer.request('event', { name: 'deploy', payload: 'from ours' });
      for (const payload of ['from Go', 'from ours']) {
        const event = { event: 'user', name: 'deploy', payload };
        await Promise.all(ours.map((member) => waitForEvent(member, event)));
        await Promise.all(
          agents.map((agent) => agent.waitForLine(new RegExp(`output: ${payload}`))),
        );
      }
      for (const { peer } of ours) {
        expect(peer.events.filter(({ event }) => event === 'user')).toHaveLength(2);
      }

      // quorate members acknowledge the query but send no response.
      await waitFor('all members to acknowledge a query', async () =>
        (await agents[2].command('query', 'uptime')).includes('Total Acks: 6'),
      );

      await ours[2].peer.request('leave');
      ours[2].peer.closeInput();
      await agents[2].command('leave');
      const staying = ours.slice(0, 2);
      for (const name of ['go-3', 'ts-3']) {
        await Promise.all(staying.map((m) => waitForEvent(m, { event: 'peer_left', name })));
      }
      const left = { ...alive, 'go-3': 'left', 'ts-3': 'left' };
      for (const agent of agents.slice(0, 2)) await waitForMembers(agent, 'status', left);
    },
  );

  if (isLong) {
    it('detects a killed process equally fast in both implementations', async () => {
      const { agents, ours } = await startMixedCluster({});
      const alive = Object.fromEntries(ALL.map((name) => [name, 'alive']));
      for (const agent of agents) await waitForMembers(agent, 'status', alive);
      await waitForTags(ours, 'kind', kindsOf(ALL));
      const times = { go: [] as number[], ts: [] as number[] };
      const watchers = [...agents.slice(0, 2), ...ours.slice(0, 2)];
      for (const [name, victim] of [
        ['go-3', agents[2]],
        ['ts-3', ours[2].peer],
      ] as const) {
        await victim.kill();
        const startMs = performance.now();
        await Promise.all(
          watchers.map(async (watcher) => {
            const isAgent = watcher instanceof SerfAgent;
            if (isAgent) await watcher.waitForLine(new RegExp(`EventMemberFailed: ${name} `));
            else await waitForEvent(watcher, { event: 'peer_failed', name });
            times[isAgent ? 'go' : 'ts'].push(performance.now() - startMs);
          }),
        );
      }
      await agents[0].command('force-leave', 'ts-3');
      await waitForEvent(ours[0], { event: 'peer_left', name: 'ts-3' });
      const [go, ts] = [median(times.go), median(times.ts)].map(Math.round);
      console.log(`failure detected after ${go} ms by serf, ${ts} ms by quorate`);
      expect(Math.abs(Number(go) - Number(ts))).toBeLessThan(3000);
    });
  }
});
