import { networkInterfaces } from 'node:os';
import { afterEach, describe, expect, it } from 'vitest';
import { isLong } from '../../fixtures/tier.ts';
import { killChildren } from '../../processes/cluster/program.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { type GossipProcess, startMember, TIMEOUT_MS, waitForEvent } from './members.ts';
import { SerfAgent } from './serf-agent.ts';

afterEach(killChildren);

const serf = { protocol: 'serf', compress: true } as const;

function join(member: GossipProcess, agent: SerfAgent): Promise<unknown> {
  return member.peer.request('join', { address: agent.address });
}

/** Waits until `agent` and `other` see `name` alive at `address`. Returns the elapsed seconds. */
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
    TIMEOUT_MS,
  );
  await waitFor(
    `${other.name} to list ${name} at ${address}`,
    async () => {
      const { members } = await other.peer.request('members');
      return (
        Array.isArray(members) && members.some((m) => m.name === name && m.address === address)
      );
    },
    TIMEOUT_MS,
  );
  return Math.round((performance.now() - startMs) / 1000);
}

describe('a pool with serf agents', () => {
  it('rejects an incompatible member, reports both versions, and still accepts others', async () => {
    const agent = await SerfAgent.start('go-1', {});
    const mismatched = await startMember('ts', 'mismatched', { protocol: 'memberlist' });
    await expect(join(mismatched, agent)).rejects.toThrow(
      /incompatible versions: go-1 has .*2.*5.*5.*mismatched has .*0.*0.*0/,
    );
    const next = await SerfAgent.start('go-2', {});
    await next.command('join', agent.address);
    const ours = await startMember('ts', 'ts-1', serf);
    await join(ours, agent);
    const names = async () => (await agent.members()).map(({ name }) => name).sort();
    await expect.poll(names, { timeout: TIMEOUT_MS }).toEqual(['go-1', 'go-2', 'ts-1']);
  });

  if (isLong) {
    it('frees a name immediately after a graceful leave and about a minute after a failure', async () => {
      const agent = await SerfAgent.start('go-1', {});
      const other = await startMember('ts', 'ts-1', serf);
      const first = await startMember('ts', 'moving', serf);
      await join(other, agent);
      await join(first, agent);
      await waitForEvent(other, { event: 'new_peer', name: 'moving' });

      await first.peer.request('leave');
      await first.peer.kill();
      const second = await startMember('ts', 'moving', serf);
      await join(second, agent);
      const afterLeaving = await waitForAddress('moving', second.address, agent, other);

      await second.peer.kill();
      await waitForEvent(other, { event: 'peer_failed', name: 'moving' });
      const third = await startMember('ts', 'moving', { ...serf, seed: agent.address });
      const afterFailure = await waitForAddress('moving', third.address, agent, other);
      console.log(`name freed ${afterLeaving} s after a leave, ${afterFailure} s after a failure`);
      expect(afterLeaving).toBeLessThan(5);
      // docs/guides/discovery.md states 30 to 60 seconds.
      expect(afterFailure).toBeGreaterThan(20);
      expect(afterFailure).toBeLessThan(90);
    });
  }

  it('accepts members over IPv6', async ({ skip }) => {
    const addresses = Object.values(networkInterfaces()).flat();
    skip(!addresses.some((found) => found?.address === '::1'), 'needs IPv6 on loopback');
    const agent = await SerfAgent.start('go-1', { host: '[::1]' });
    const ours = await startMember('ts', 'ts-1', { ...serf, host: '[::1]' });
    await join(ours, agent);
    await waitForAddress('ts-1', ours.address, agent, ours);
  });
});
