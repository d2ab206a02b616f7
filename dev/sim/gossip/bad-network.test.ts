import { describe, expect, it } from 'vitest';
import type { GossipInput } from '../../../gossip/core/input.ts';
import { decodeSerf } from '../../../gossip/serf-messages.ts';
import type { StateEntries } from '../../../gossip/state-codec.ts';
import { randomInteger, seededRandom } from '../../../internal/random.ts';
import { SimulatedGossip } from './simulated-gossip.ts';
import type { SimulatedMember } from './simulated-member.ts';

function stateOf(value: string): StateEntries {
  return new Map([['key', { json: JSON.stringify(value), expiresAtMs: null }]]);
}

/** The values that all running members have of `owner`. */
function valuesOf(sim: SimulatedGossip, owner: string): (string | undefined)[] {
  const running = [...sim.members.values()].filter(({ isAlive }) => isAlive);
  const values = running.map(({ node }) => node.states.get(owner)?.entries.get('key')?.json);
  return [...new Set(values)];
}

describe('a hundred members', () => {
  it('agree in the end, after losses, one-way cuts, pauses and deaths', () => {
    const sim = new SimulatedGossip(1);
    const random = seededRandom(2);
    const members = sim.startMany(100);
    expect(sim.runUntil(() => sim.isConverged(), 60_000)).toBeLessThan(10_000);
    const pick = () => members[randomInteger(random, 0, members.length - 1)];
    sim.network.loss = 0.1;
    for (let round = 0; round < 12; round += 1) {
      const [paused, from, to] = [pick(), pick(), pick()];
      if (paused === undefined || from === undefined || to === undefined) continue;
      sim.network.cut(from.name, to.name);
      if (paused.isAlive) paused.isPaused = true;
      sim.run(3000);
      sim.resume(paused);
    }
    // Losses and single cuts alone kill nobody; a pause of 3 s is shorter than a suspicion.
    expect(sim.count('peer_failed')).toBe(0);
    const dead = members.slice(90);
    for (const member of dead) sim.kill(member);
    const isKnown = () => sim.count('peer_failed') >= 90 * dead.length;
    expect(sim.runUntil(isKnown, 120_000)).toBeLessThan(60_000);
    sim.network.heal();
    sim.network.loss = 0;
    expect(sim.runUntil(() => sim.isConverged(), 120_000)).toBeLessThan(60_000);
    const alive = new Set(members.slice(0, 90).map(({ name }) => name));
    expect(sim.told.filter((t) => t.change === 'peer_failed' && alive.has(t.name))).toEqual([]);
  });

  it('all get the newest state of each, also where packets are lost', () => {
    const sim = new SimulatedGossip(3);
    const [first, second] = sim.startMany(30);
    if (first === undefined || second === undefined) return expect.fail('no member');
    sim.run(5000);
    sim.network.loss = 0.3;
    for (const value of ['1', '2', '3']) {
      sim.input(first, { kind: 'setState', entries: stateOf(value) });
      sim.input(second, { kind: 'setState', entries: stateOf('x'.repeat(5000) + value) });
      sim.run(500);
    }
    const isSpread = () => valuesOf(sim, 'm0').length === 1 && valuesOf(sim, 'm1').length === 1;
    expect(sim.runUntil(isSpread, 600_000)).toBeLessThan(300_000);
    expect(valuesOf(sim, 'm0')).toEqual(['"3"']);
  });
});

describe('the state of a member', () => {
  it('ends everywhere at its time, and the applications are told', () => {
    const sim = new SimulatedGossip(1);
    const [first] = sim.startMany(5);
    if (first === undefined) return expect.fail('no member');
    sim.run(5000);
    const expiresAtMs = 1_700_000_000_000 + sim.nowMs + 10_000;
    const entries = new Map([['key', { json: '1', expiresAtMs }]]);
    sim.input(first, { kind: 'setState', entries });
    sim.run(5000);
    expect(valuesOf(sim, 'm0')).toEqual(['1']);
    sim.run(10_000);
    expect(valuesOf(sim, 'm0')).toEqual([undefined]);
    expect(sim.told.filter(({ keys }) => keys.includes('key'))).toHaveLength(8);
  });

  it('is sent only to members whose tags say that they keep it', () => {
    const sim = new SimulatedGossip(1);
    const [first, second, foreign] = sim.startMany(3);
    if (first === undefined || second === undefined || foreign === undefined)
      return expect.fail('no member');
    // serf's form for no tags.
    sim.input(foreign, { kind: 'setMeta', meta: Uint8Array.of(255, 0x80) });
    sim.run(5000);
    const reached = new Set<string>();
    sim.onPacket = (to, input) => {
      if (input.kind !== 'packet') return;
      for (const message of input.messages) {
        const isState = message.kind === 'user' && decodeSerf(message.payload)?.kind === 'state';
        if (isState) reached.add(to.name);
      }
    };
    sim.input(first, { kind: 'setState', entries: stateOf('1') });
    sim.run(60_000);
    expect(reached).toContain(second.name);
    expect(reached).not.toContain(foreign.name);
  });

  it('of an earlier process under the same name is overruled by the new one', () => {
    const sim = new SimulatedGossip(1);
    const [first, second] = sim.startMany(3);
    if (first === undefined || second === undefined) return expect.fail('no member');
    sim.run(5000);
    sim.input(second, { kind: 'setState', entries: stateOf('old') });
    sim.run(5000);
    sim.kill(second);
    const fresh = sim.start('m1', 2);
    sim.join(fresh, first);
    sim.run(5000);
    expect(valuesOf(sim, 'm1')).toEqual([undefined]);
    sim.input(fresh, { kind: 'setState', entries: stateOf('new') });
    sim.run(5000);
    expect(valuesOf(sim, 'm1')).toEqual(['"new"']);
  });
});

describe('a stranger that repeats an hour of packets in any order (G9)', () => {
  it('repeats no event, restores no old state, and kills nobody for good', () => {
    const sim = new SimulatedGossip(1);
    const recorded: { readonly to: SimulatedMember; readonly input: GossipInput }[] = [];
    sim.onPacket = (to, input) => recorded.push({ to, input });
    const [first, second] = sim.startMany(5);
    if (first === undefined || second === undefined) return expect.fail('no member');
    for (let minute = 0; minute < 60; minute += 1) {
      sim.run(60_000);
      sim.input(first, { kind: 'setState', entries: stateOf(`${minute}`) });
      const payload = Uint8Array.of(minute);
      sim.input(first, { kind: 'sendEvent', name: `${minute}`, payload, coalesce: false });
      if (minute === 30) {
        second.isPaused = true;
        sim.run(20_000);
        sim.resume(second);
      }
    }
    sim.run(5000);
    expect(sim.userEvents).toHaveLength(5 * 60);
    sim.onPacket = () => {};
    const random = seededRandom(7);
    for (let i = 0; i < 20_000; i += 1) {
      const packet = recorded[randomInteger(random, 0, recorded.length - 1)];
      if (packet === undefined) continue;
      sim.input(packet.to, packet.input);
      if (i % 20 === 0) sim.run(10);
    }
    sim.run(90_000);
    expect(sim.userEvents).toHaveLength(5 * 60);
    expect(valuesOf(sim, 'm0')).toEqual(['"59"']);
    expect(sim.isConverged()).toBe(true);
  });
});
