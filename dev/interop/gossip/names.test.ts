import { networkInterfaces } from 'node:os';
import { afterEach, describe, expect, it } from 'vitest';
import { isLong } from '../../fixtures/tier.ts';
import { killChildren } from '../../processes/cluster/program.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { type GossipProcess, LIMIT_MS, startMember, waitForEvent } from './members.ts';
import { SerfAgent } from './serf-agent.ts';

afterEach(killChildren);

const serf = { protocol: 'serf', compress: true } as const;

function join(member: GossipProcess, agent: SerfAgent): Promise<unknown> {
  return member.peer.ask('join', { address: agent.address });
}

/** Resolves with the seconds until both see `name` alive at `address`. */
async function waitForAddress(
  name: string,
  address: string,
  agent: SerfAgent,
  other: GossipProcess,
): Promise<number> {
  const startMs = performance.now();
  await waitFor(
    `serf members to list ${name} at ${address}`,
    async () => {
      const members = await agent.members();
      return members.some((m) => m.name === name && m.status === 'alive' && m.addr === address);
    },
    LIMIT_MS,
  );
  await waitFor(
    `${other.name} to list ${name} at ${address}`,
    async () => {
      const { members } = await other.peer.ask('members');
      return (
        Array.isArray(members) && members.some((m) => m.name === name && m.address === address)
      );
    },
    LIMIT_MS,
  );
  return Math.round((performance.now() - startMs) / 1000);
}

describe('beside serf agents', () => {
  it('a member with other versions is told both, and keeps nobody else out', async () => {
    const agent = await SerfAgent.start('go-1', {});
    const stranger = await startMember('ts', 'stranger', { protocol: 'memberlist' });
    await expect(join(stranger, agent)).rejects.toThrow(
      /incompatible versions: go-1 has .*2.*5.*5.*stranger has .*0.*0.*0/,
    );
    const next = await SerfAgent.start('go-2', {});
    await next.command('join', agent.address);
    const ours = await startMember('ts', 'ts-1', serf);
    await join(ours, agent);
    const names = async () => (await agent.members()).map(({ name }) => name).sort();
    await expect.poll(names, { timeout: LIMIT_MS }).toEqual(['go-1', 'go-2', 'ts-1']);
  });

  if (isLong) {
    it('a name is free at once after a farewell, and a minute after a death', async () => {
      const agent = await SerfAgent.start('go-1', {});
      const other = await startMember('ts', 'ts-1', serf);
      const first = await startMember('ts', 'moving', serf);
      await join(other, agent);
      await join(first, agent);
      await waitForEvent(other, { event: 'new_peer', name: 'moving' });

      await first.peer.ask('leave');
      await first.peer.kill();
      const second = await startMember('ts', 'moving', serf);
      await join(second, agent);
      const afterLeaving = await waitForAddress('moving', second.address, agent, other);

      await second.peer.kill();
      await waitForEvent(other, { event: 'peer_failed', name: 'moving' });
      const third = await startMember('ts', 'moving', { ...serf, seed: agent.address });
      const afterDeath = await waitForAddress('moving', third.address, agent, other);
      console.log(`a name is free ${afterLeaving} s after leaving, ${afterDeath} s after a death`);
      expect(afterLeaving).toBeLessThan(5);
      // Half a minute to a minute, says docs/discovery.md.
      expect(afterDeath).toBeGreaterThan(20);
      expect(afterDeath).toBeLessThan(90);
    });
  }

  it('members meet on IPv6', async ({ skip }) => {
    const addresses = Object.values(networkInterfaces()).flat();
    skip(!addresses.some((found) => found?.address === '::1'), 'needs IPv6 on loopback');
    const agent = await SerfAgent.start('go-1', { host: '[::1]' });
    const ours = await startMember('ts', 'ts-1', { ...serf, host: '[::1]' });
    await join(ours, agent);
    await waitForAddress('ts-1', ours.address, agent, ours);
  });
});
