import { describe, expect, it } from 'vitest';
import type { PingMessage, PushPullNode } from '../../../gossip/messages.ts';
import { decodeSerf, encodeSerf, type SerfExchange } from '../../../gossip/serf-messages.ts';
import { encodeTags } from '../../../gossip/tags.ts';
import type { PacketMessage } from '../../../gossip/wire/packet.ts';
import type { StreamMessage } from '../../../gossip/wire/stream-body.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Encoder } from '../../../internal/msgpack/encode.ts';
import { SimulatedGossip } from './simulated-gossip.ts';
import type { SimulatedMember } from './simulated-member.ts';

const SETTLING_MS = 5000;
const YEAR_MS = 365 * 24 * 3600 * 1000;
const nothing = new Uint8Array(0);
const stranger = { addr: Uint8Array.of(10, 0, 0, 200), port: 7946 };

/** Three members that know each other. */
function cluster() {
  const sim = new SimulatedGossip(1);
  const [first, second] = sim.startMany(3);
  if (first === undefined || second === undefined) return expect.fail('no member');
  sim.run(SETTLING_MS);
  const sendPacket = (to: SimulatedMember, ...messages: PacketMessage[]) =>
    sim.input(to, { kind: 'packet', from: stranger, messages });
  const sendStream = (message: StreamMessage) =>
    sim.input(first, { kind: 'request', requestID: 0, message });
  return { sim, first, second, sendPacket, sendStream };
}

function pushPull(nodes: PushPullNode[], exchange: Partial<SerfExchange> = {}): StreamMessage {
  const userState = encodeSerf({
    kind: 'exchange',
    time: 1,
    intentTimes: new Map(),
    left: [],
    eventTime: 1,
    events: [],
    queryTime: 1,
    states: null,
    ...exchange,
  });
  return { kind: 'pushPull', join: false, nodes, userState };
}

function event(time: number, payload = nothing): PacketMessage {
  const name = 'forged';
  const bytes = encodeSerf({ kind: 'userEvent', time, name, payload, coalesce: false });
  return { kind: 'user', payload: bytes };
}

/** A query as serf writes it; it has more fields, which are passed on unread. */
function query(time: number, id: number): PacketMessage {
  const to = new Encoder();
  to.byte(4);
  to.mapHeader(4);
  for (const [key, value] of Object.entries({ Flags: 0, ID: id, LTime: time, Timeout: 5 })) {
    to.string(key);
    to.uint(value);
  }
  return { kind: 'user', payload: to.finish() };
}

describe('a forged message fills no memory:', () => {
  it('an event that is larger than those of serf is dropped', () => {
    const { sim, first, sendPacket } = cluster();
    sendPacket(first, event(1, new Uint8Array(10_000)));
    expect(sim.userEvents).toEqual([]);
    expect(first.node.events.size).toBe(0);
  });

  it('no more than the newest queries are remembered', () => {
    const { first, sendPacket } = cluster();
    for (let id = 0; id < 2000; id += 1) sendPacket(first, query(1 + (id % 100), id));
    expect(first.node.queries.size).toBeLessThanOrEqual(512);
    expect(first.node.news.size).toBeLessThanOrEqual(4096);
  });

  it('lists in a list are counted together', () => {
    const to = new Encoder();
    to.byte(2);
    to.mapHeader(1);
    to.string('Events');
    to.arrayHeader(2);
    for (let list = 0; list < 2; list += 1) {
      to.mapHeader(1);
      to.string('Events');
      to.arrayHeader(15_000);
      for (let i = 0; i < 15_000; i += 1) to.mapHeader(0);
    }
    expect(() => decodeSerf(to.finish())).toThrow('got 30000');
  });

  it('empty states count, too, until they are forgotten', () => {
    const { sim, first, sendStream } = cluster();
    const body = utf8('[]');
    const states = Array.from({ length: 20_000 }, (_, i) => ({ owner: `${i}`, version: 1, body }));
    sendStream(pushPull([], { states }));
    expect(first.node.states.size).toBeGreaterThan(10_000);
    expect(first.node.states.size).toBeLessThan(17_000);
    for (const member of sim.members.values()) if (member !== first) sim.kill(member);
    sim.run(60_000);
    expect(first.node.states.size).toBe(0);
    expect(first.node.stateBytes).toBe(0);
  });

  it('a list that names one member many times counts once', () => {
    const { sim, first, sendStream } = cluster();
    const { vsn } = first.node.self;
    const nodes = Array.from({ length: 1000 }, (_, i): PushPullNode => {
      const status = i % 2 === 0 ? 'alive' : 'left';
      const name = i < 500 ? 'x' : first.name;
      return { name, ...stranger, vsn, meta: nothing, incarnation: i, status };
    });
    const [told, logged] = [sim.told.length, sim.logs.length];
    sendStream(pushPull(nodes));
    expect(sim.told.length - told).toBeLessThanOrEqual(1);
    expect(sim.logs.length - logged).toBeLessThanOrEqual(1);
  });
});

it('a state that arrives after a newer one is ignored', () => {
  const { first, second, sendPacket } = cluster();
  const newest = 1_700_000_000_000 + SETTLING_MS + 2;
  for (const version of [newest, newest - 1]) {
    const body = utf8(`[["key","${version}",null]]`);
    const payload = encodeSerf({ kind: 'state', owner: first.name, version, body });
    sendPacket(second, { kind: 'user', payload });
  }
  expect(second.node.states.get(first.name)?.version).toBe(newest);
});

describe('a forged number is not the last one:', () => {
  it.each([
    Number.MAX_SAFE_INTEGER - 1,
    // The last one that is accepted now.
    1_700_000_000_000 + SETTLING_MS + YEAR_MS,
  ])('a member can change its state after version %i', (version) => {
    const { sim, first, second, sendPacket } = cluster();
    const body = utf8('[["key","0",null]]');
    const payload = encodeSerf({ kind: 'state', owner: first.name, version, body });
    sendPacket(first, { kind: 'user', payload });
    sim.run(1000);
    const entries = new Map([['key', { json: '1', expiresAtMs: null }]]);
    sim.input(first, { kind: 'setState', entries });
    sim.run(5000);
    expect(second.node.states.get(first.name)?.entries).toEqual(entries);
  });

  it.each([2 ** 32 - 2, 2 ** 32 - 1])('a member comes back after incarnation %i', (incarnation) => {
    const { sim, second, sendPacket } = cluster();
    const { name } = second;
    for (const member of sim.members.values()) {
      sendPacket(member, { kind: 'suspect', incarnation, node: name, from: 'x' });
    }
    sim.run(180_000);
    expect(sim.isConverged()).toBe(true);
    expect(second.node.self.incarnation).toBeLessThan(2 ** 32);
  });

  it.each([2 ** 52, 2 ** 52 + 2 ** 20])('events arrive after Lamport time %i', (time) => {
    const { sim, first, second, sendPacket } = cluster();
    sendPacket(first, event(time));
    sim.run(5000);
    sim.join(sim.start('new', 9), first);
    sim.run(5000);
    sim.userEvents.length = 0;
    sim.input(second, { kind: 'sendEvent', name: 'real', payload: nothing, coalesce: false });
    sim.run(5000);
    const observers = sim.userEvents.map(({ observer }) => observer);
    expect(observers.sort()).toEqual(['m0', 'm1', 'm2', 'new']);
  });
});

it('a packet with many pings is answered with one small packet, to its sender', () => {
  const { sim, first, sendPacket } = cluster();
  sim.start('stranger', 200);
  const victim = sim.start('victim', 201);
  sim.input(first, { kind: 'setMeta', meta: encodeTags({ news: 'yes' }) });
  const sent: unknown[] = [];
  sim.onPacket = (to, input) => {
    if (input.kind === 'packet') sent.push([to.name, input.messages]);
  };
  const ping: PingMessage = {
    kind: 'ping',
    seqNo: 1,
    node: first.name,
    sourceAddr: victim.endpoint.addr,
    sourcePort: victim.endpoint.port,
    sourceNode: 'victim',
  };
  sendPacket(first, ...new Array<PingMessage>(255).fill(ping));
  expect(sent).toEqual([['stranger', [{ kind: 'ack', seqNo: 1, payload: null }]]]);
});

it('a member that joins again misses no event, and a new one gets no old event', () => {
  const { sim, first, second } = cluster();
  sim.network.dropsPackets = true;
  sim.input(first, { kind: 'sendEvent', name: 'deploy', payload: nothing, coalesce: false });
  sim.join(second, first);
  sim.join(sim.start('new', 9), first);
  sim.run(100);
  expect(sim.userEvents.map(({ observer }) => observer)).toEqual(['m0', 'm1']);
});

it('a query of serf is passed on as it is, once', () => {
  const sim = new SimulatedGossip(1);
  const [first] = sim.startMany(30);
  if (first === undefined) return expect.fail('no member');
  sim.run(SETTLING_MS);
  const question = query(7, 8);
  const reached = new Set<string>();
  sim.onPacket = (to, input) => {
    if (input.kind !== 'packet') return;
    const wanted = JSON.stringify(question);
    if (input.messages.some((message) => JSON.stringify(message) === wanted)) reached.add(to.name);
  };
  const ask = () => sim.input(first, { kind: 'packet', from: stranger, messages: [question] });
  ask();
  sim.run(SETTLING_MS);
  expect(reached.size).toBe(30);
  reached.clear();
  ask();
  sim.run(SETTLING_MS);
  expect(reached.size).toBe(0);
});
