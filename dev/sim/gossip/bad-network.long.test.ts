import { describe, expect, it } from 'vitest';
import { decodeSerf } from '../../../addons/gossip/serf-messages.ts';
import type { PacketMessage } from '../../../addons/gossip/wire/packet.ts';
import { seededRandom } from '../../../internal/random.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { ScriptedCluster } from './scripted-cluster.ts';
import type { SimSocket } from './sim-sockets.ts';

/** Returns the distinct values that running members hold for `owner`'s key. */
function valuesOf({ members }: ScriptedCluster, owner: string): unknown[] {
  return [...new Set(members.map(({ gossip }) => gossip.peerValue(owner, 'key')))];
}

describe('a large cluster', () => {
  it('converges after packet loss, one-way partitions, pauses and crashes', async () => {
    const sim = new ScriptedCluster(1);
    const { network } = sim.world;
    const random = seededRandom(2);
    const members = await sim.startMany(100);
    await sim.waitForConvergence(10_000);
    sim.sockets.loss = 0.1;
    for (let round = 0; round < 12; round += 1) {
      network.cut(oneOf(random, members).address, oneOf(random, members).address);
      const { process } = oneOf(random, members);
      process.pause();
      await sim.run(3000);
      process.resume();
    }
    // Packet loss and single link failures must not mark a member as failed, and a 3 s pause is
    // shorter than the suspicion timeout.
    expect(sim.count('peer_failed')).toBe(0);
    const dead = members.slice(90);
    for (const { machine } of dead) machine.crash('kill');
    const isKnown = () => sim.count('peer_failed') >= 90 * dead.length;
    expect(await sim.runUntil(isKnown, 120_000)).toBeLessThan(60_000);
    network.heal();
    sim.sockets.loss = 0;
    await sim.waitForConvergence(60_000);
    const alive = new Set(sim.members.map(({ name }) => name));
    expect(sim.told.filter((t) => t.change === 'peer_failed' && alive.has(t.name))).toEqual([]);
  });

  it('propagates the latest member state despite packet loss', async () => {
    const sim = new ScriptedCluster(3);
    const [first, second] = await sim.startMany(30);
    await sim.run(5000);
    sim.sockets.loss = 0.3;
    for (const value of ['1', '2', '3']) {
      first.gossip.setLocalState('key', value);
      second.gossip.setLocalState('key', 'x'.repeat(5000) + value);
      await sim.run(500);
    }
    const isSpread = () => valuesOf(sim, 'm0').length === 1 && valuesOf(sim, 'm1').length === 1;
    expect(await sim.runUntil(isSpread, 600_000)).toBeLessThan(300_000);
    expect(valuesOf(sim, 'm0')).toEqual(['3']);
  });
});

describe('member state', () => {
  it('expires on every member and emits an update', async () => {
    const sim = new ScriptedCluster(1);
    const [{ gossip, process }] = await sim.startMany(5);
    await sim.run(5000);
    gossip.setLocalState('key', 1, { expiresAt: new Date(process.wallTime().getTime() + 10_000) });
    await sim.run(5000);
    expect(valuesOf(sim, 'm0')).toEqual([1]);
    await sim.run(10_000);
    expect(valuesOf(sim, 'm0')).toEqual([undefined]);
    expect(sim.told.filter(({ keys }) => keys.includes('key'))).toHaveLength(8);
  });

  it('is sent only to members whose tags advertise support for it', async () => {
    const sim = new ScriptedCluster(1);
    const [first, foreign, other] = await sim.startMany(3);
    // serf's encoding of an empty tag set.
    foreign.gossip.input({ kind: 'setMeta', meta: Uint8Array.of(255, 0x80) });
    await sim.run(5000);
    const reached = new Set<SimSocket | undefined>();
    sim.sockets.onPacket = (_, to, messages) => {
      for (const message of messages) {
        const isState = message.kind === 'user' && decodeSerf(message.payload)?.kind === 'state';
        if (isState) reached.add(to);
      }
    };
    first.gossip.setLocalState('key', 1);
    await sim.run(60_000);
    expect([reached.has(other), reached.has(foreign)]).toEqual([true, false]);
  });

  it('is superseded when the member restarts under the same name', async () => {
    const sim = new ScriptedCluster(1);
    const [first, { gossip, machine }] = await sim.startMany(3);
    await sim.run(5000);
    gossip.setLocalState('key', 'old');
    await sim.run(5000);
    machine.crash('kill');
    const fresh = await sim.start({ name: 'm1', seeds: [first.gossip.address] }, machine);
    await sim.run(5000);
    expect(valuesOf(sim, 'm1')).toEqual([undefined]);
    fresh.gossip.setLocalState('key', 'new');
    await sim.run(5000);
    expect(valuesOf(sim, 'm1')).toEqual(['new']);
  });
});

describe('replaying an hour of packets in random order', () => {
  it('causes no duplicate events, stale state or permanent member failures', async () => {
    const sim = new ScriptedCluster(1);
    const { sockets } = sim;
    const recorded: [from: SimSocket, to: SimSocket, messages: readonly PacketMessage[]][] = [];
    sockets.onPacket = (...packet) => recorded.push(packet);
    const [first, second] = await sim.startMany(5);
    for (let minute = 0; minute < 60; minute += 1) {
      await sim.run(60_000);
      first.gossip.setLocalState('key', minute);
      first.gossip.sendEvent(`${minute}`, Uint8Array.of(minute));
      if (minute === 30) {
        second.process.pause();
        await sim.run(20_000);
        second.process.resume();
      }
    }
    await sim.run(5000);
    expect(sim.userEvents).toHaveLength(5 * 60);
    sockets.onPacket = () => {};
    const random = seededRandom(7);
    for (let i = 0; i < 20_000; i += 1) {
      const [from, to, messages] = oneOf(random, recorded) ?? expect.fail('no packet');
      to.receive({ kind: 'packet', from: sockets.endpointOf(from.address), messages });
      if (i % 20 === 0) await sim.run(10);
    }
    await sim.run(90_000);
    expect(sim.userEvents).toHaveLength(5 * 60);
    expect(valuesOf(sim, 'm0')).toEqual([59]);
    await sim.waitForConvergence(0);
  });
});
