import { afterEach, expect, it, onTestFinished } from 'vitest';
import { createGossip } from '../../../addons/gossip/index.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { killChildren } from '../../processes/cluster/program.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { SerfAgent } from './serf-agent.ts';

afterEach(killChildren);

const [oldKey = '', newKey = ''] = [3, 4].map((byte) => Buffer.alloc(32, byte).toString('base64'));

/** Starts one serf agent and two quorate members, and waits for membership to converge. */
async function startPool() {
  const agent = await SerfAgent.start('go', { key: oldKey });
  const ours = await Promise.all(
    ['a', 'b'].map((name) =>
      createGossip({
        name,
        bind: '127.0.0.1:0',
        seeds: [agent.address],
        tags: { kind: `ts-${name}` },
        secretKeys: [oldKey],
        logger: silentLogger,
        config: { retransmitMult: 12 },
      }),
    ),
  );
  for (const gossip of ours) onTestFinished(() => gossip.close());
  await waitFor('membership to converge', async () => ours.every((g) => g.members().length === 3));
  return { agent, ours };
}

it('resolves a name conflict between serf agents in favor of the established one', async () => {
  const { agent } = await startPool();
  const second = await SerfAgent.start('go', { key: oldKey });
  await second.command('join', agent.address);
  await agent.waitForLine(/(majority|minority) in name conflict resolution/);
  expect(agent.lines(/majority in name conflict resolution \[[12] \/ [12]\]/)).not.toEqual([]);
  await second.waitForLine(/minority in name conflict resolution/);
});

it('rotates the keys of quorate members through `serf keys`', async () => {
  const { agent, ours } = await startPool();
  // A query may miss a member or time out on a busy machine. These are safe to retry.
  const keys = (...args: string[]) => waitFor(`keys ${args}`, () => agent.command('keys', ...args));
  await keys('-install', newKey);
  await keys('-use', newKey);
  await keys('-remove', oldKey);
  expect(await keys('-list')).toMatch(/=\s+\[3\/3\]/);
  const held = ours.map((g) => g.keys?.keys.map((key) => Buffer.from(key).toString('base64')));
  expect(held).toEqual([[newKey], [newKey]]);
});

it('acknowledges serf queries, including filtered and relayed ones', async () => {
  const { agent } = await startPool();
  await waitFor('serf to reach all', () => agent.command('reachability'));
  for (const filter of [
    ['-tag', 'kind=^ts-(b|c)$'],
    ['-node', 'b'],
  ]) {
    await waitFor(`only b to acknowledge ${filter}`, async () => {
      const args = ['-format', 'json', '-timeout', '1s', '-relay-factor', '1', ...filter, 'uptime'];
      return `${JSON.parse(await agent.command('query', ...args)).Acks}` === 'b';
    });
  }
  // An agent logs the destination of each response that it relays.
  const relay = await SerfAgent.start('relay', { key: oldKey });
  await relay.command('join', agent.address);
  await waitFor('an agent to relay a quorate response', async () => {
    await agent.command('query', '-timeout', '1s', '-relay-factor', '2', '-node', 'a', 'uptime');
    return relay.lines(new RegExp(`Relaying response to addr: ${agent.address}`)).length > 0;
  });
});
