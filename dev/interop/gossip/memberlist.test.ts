import { afterEach, describe, expect, it } from 'vitest';
import { median } from '../../bench/statistics.ts';
import { isLong } from '../../fixtures/tier.ts';
import { killChildren } from '../../processes/cluster/program.ts';
import {
  type ClusterOptions,
  type GossipProcess,
  startMember,
  startMixedCluster,
  waitForEvent,
  waitForTags,
} from './members.ts';

afterEach(killChildren);

const key = (byte: number, length: number) => Buffer.alloc(length, byte).toString('base64');

function kindsOf(members: readonly GossipProcess[]): Record<string, string> {
  return Object.fromEntries(members.map(({ name, kind }) => [name, kind]));
}

/** Returns the event expected for a departed member. memberlist does not report the reason. */
function goneEvent(
  { kind }: GossipProcess,
  name: string,
  reason: 'peer_left' | 'peer_failed',
): object {
  return { event: kind === 'go' ? 'gone' : reason, name };
}

const clusters: Record<string, ClusterOptions> = {
  ...(isLong && {
    'plain messages': {},
    compression: { compress: true },
    encryption: { keys: [key(1, 32)] },
    'a label': { label: 'blue' },
  }),
  'encryption, compression and a label': { keys: [key(1, 16)], compress: true, label: 'blue' },
};

describe('a pool of three hashicorp/memberlist and three quorate members', () => {
  it.each(Object.entries(clusters))(
    'propagates joins, tags, events and leaves with %s',
    async (_name, options) => {
      const members = await startMixedCluster(options);
      await waitForTags(members, 'kind', kindsOf(members));
      const [go, ours, leavingGo, leavingOurs, ...others] = members;
      if (!go || !ours || !leavingGo || !leavingOurs) expect.fail('expected six members');

      const tags = { [go.name]: 'new', [ours.name]: 'new' };
      await Promise.all(
        [go, ours].map(({ peer }) => peer.request('tags', { tags: { kind: 'new' } })),
      );
      await waitForTags(members, 'kind', { ...kindsOf(members), ...tags });

      for (const { name, peer } of [go, ours]) {
        await peer.request('event', { name: 'deploy', payload: name });
        const event = { event: 'user', name: 'deploy', payload: name };
        await Promise.all(members.map((member) => waitForEvent(member, event)));
      }

      for (const { name, peer } of [leavingGo, leavingOurs]) {
        await peer.request('leave');
        peer.closeInput();
        expect(await peer.exited).toBe(0);
        const left = [go, ours, ...others];
        await Promise.all(
          left.map((member) => waitForEvent(member, { ...goneEvent(member, name, 'peer_left') })),
        );
      }
      await waitForTags([go, ours, ...others], 'kind', {
        ...kindsOf([go, ours, ...others]),
        ...tags,
      });
    },
  );

  it('rotates the encryption key without a restart', async () => {
    const old = key(1, 16);
    const next = key(2, 32);
    const members = await startMixedCluster({ keys: [old] });
    await waitForTags(members, 'kind', kindsOf(members));
    for (const [op, changed] of [
      ['addKey', next],
      ['useKey', next],
      ['removeKey', old],
    ] as const) {
      await Promise.all(members.map(({ peer }) => peer.request(op, { key: changed })));
    }
    const late = await startMember('ts', 'late', { keys: [next] });
    await late.peer.request('join', { address: members[0]?.address });
    await waitForTags([...members, late], 'kind', kindsOf([...members, late]));
  });

  if (isLong) {
    it('detects a killed process equally fast in both implementations', async () => {
      const members = await startMixedCluster({});
      await waitForTags(members, 'kind', kindsOf(members));
      const times = { go: [] as number[], ts: [] as number[] };
      // Both victims are observed by two members of each implementation.
      const watchers = members.slice(0, 4);
      for (const victim of members.slice(4)) {
        await victim.peer.kill();
        await Promise.all(
          watchers.map(async (member) => {
            const event = { ...goneEvent(member, victim.name, 'peer_failed') };
            const ms = await waitForEvent(member, event);
            times[member.kind].push(ms);
          }),
        );
      }
      const go = median(times.go);
      const ts = median(times.ts);
      console.log(
        `failure detected after ${Math.round(go)} ms by Go, ${Math.round(ts)} ms by quorate`,
      );
      expect(Math.abs(go - ts)).toBeLessThan(3000);
    });
  }
});
