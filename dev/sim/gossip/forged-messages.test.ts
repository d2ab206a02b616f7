import { describe, expect, it, vi } from 'vitest';
import type { PingMessage, PushPullNode } from '../../../addons/gossip/messages.ts';
import { decodeSerf, encodeSerf, type SerfExchange } from '../../../addons/gossip/serf-messages.ts';
import type { PacketMessage } from '../../../addons/gossip/wire/packet.ts';
import type { StreamMessage } from '../../../addons/gossip/wire/stream-body.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Encoder } from '../../../internal/msgpack/encode.ts';
import { ScriptedCluster } from './scripted-cluster.ts';

const SETTLING_MS = 5000;
const YEAR_MS = 365 * 24 * 3600 * 1000;
const empty = new Uint8Array(0);
const nonMember = { addr: Uint8Array.of(10, 0, 0, 200), port: 7946 };

/** Starts a converged three-member cluster. The trace counts events and log lines. */
async function cluster() {
  const sim = new ScriptedCluster(1, 1);
  const [first, second] = await sim.startMany(3);
  await sim.run(SETTLING_MS);
  const sendStream = (message: StreamMessage) =>
    first.gossip.input({ kind: 'request', requestID: 0, message });
  return { sim, first, second, sendStream };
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

function event(time: number, payload = empty): PacketMessage {
  const name = 'forged';
  const bytes = encodeSerf({ kind: 'userEvent', time, name, payload, coalesce: false });
  return { kind: 'user', payload: bytes };
}

/** Encodes a minimal serf query. Real queries have more fields, which are forwarded unparsed. */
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

describe('memory use under forged messages', () => {
  it("drops an event that exceeds serf's size limit", async () => {
    const { sim, first } = await cluster();
    sim.forge(first, event(1, new Uint8Array(10_000)));
    expect(sim.userEvents).toEqual([]);
    expect(first.node.events.size).toBe(0);
  });

  it('retains only the most recent queries', async () => {
    const { sim, first } = await cluster();
    for (let id = 0; id < 2000; id += 1) sim.forge(first, query(1 + (id % 100), id));
    expect(first.node.queries.size).toBeLessThanOrEqual(512);
    expect(first.node.broadcasts.size).toBeLessThanOrEqual(4096);
  });

  it('applies the item limit across nested lists', () => {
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

  it('counts empty states toward the limit until they are evicted', async () => {
    const { sim, first, sendStream } = await cluster();
    const body = utf8('[]');
    const states = Array.from({ length: 20_000 }, (_, i) => ({ owner: `${i}`, version: 1, body }));
    sendStream(pushPull([], { states }));
    expect(first.node.states.size).toBeGreaterThan(10_000);
    expect(first.node.states.size).toBeLessThan(17_000);
    for (const member of sim.members) if (member !== first) member.machine.crash('kill');
    await sim.run(60_000);
    expect(first.node.states.size).toBe(0);
    expect(first.node.stateBytes).toBe(0);
  });

  it('processes a member once when a push/pull lists it repeatedly', async () => {
    const { sim, first, sendStream } = await cluster();
    const { vsn } = first.node.self;
    const nodes = Array.from({ length: 1000 }, (_, i): PushPullNode => {
      const status = i % 2 === 0 ? 'alive' : 'left';
      const name = i < 500 ? 'x' : first.name;
      return { name, ...nonMember, vsn, meta: empty, incarnation: i, status };
    });
    const { trace } = sim.world;
    const lines = trace.count;
    sendStream(pushPull(nodes));
    expect(trace.count - lines).toBeLessThanOrEqual(2);
  });
});

describe('CPU use under forged messages', () => {
  const state = (owner: string, json: string, version = 1) => ({
    owner,
    version,
    body: utf8(json),
  });

  it.each([
    ['serf message', Uint8Array.of(0)],
    ['state', encodeSerf({ kind: 'state', ...state('x', '?') })],
  ])('stops processing a packet at the first malformed %s', async (_name, payload) => {
    const { sim, first } = await cluster();
    sim.forge(first, event(1), { kind: 'user', payload }, event(2));
    expect(first.node.events.size).toBe(1);
  });

  it('stops processing a push/pull at the first malformed state', async () => {
    const { first, sendStream } = await cluster();
    sendStream(pushPull([], { states: [state('x', '[]'), state('y', '?'), state('z', '[]')] }));
    expect([...first.node.states.keys()]).toEqual(['x']);
  });

  it('refutes forged versions of the local state once, without re-encoding it', async () => {
    const { first, sendStream } = await cluster();
    first.gossip.setLocalState('key', 1);
    const own = () => first.node.states.get(first.name) ?? expect.fail('there is no state');
    const { version, body } = own();
    const add = vi.spyOn(first.node.stateBroadcasts, 'add');
    const states = [10, 20, 30].map((step) => state(first.name, '[]', version + step));
    sendStream(pushPull([], { states }));
    expect(add).toHaveBeenCalledOnce();
    expect(own().version).toBe(version + 31);
    expect(own().body).toBe(body);
  });
});

it('ignores a state that arrives after a newer version', async () => {
  const { sim, first, second } = await cluster();
  const newest = 1_700_000_000_000 + SETTLING_MS + 2;
  for (const version of [newest, newest - 1]) {
    const body = utf8(`[["key","${version}",null]]`);
    const payload = encodeSerf({ kind: 'state', owner: first.name, version, body });
    sim.forge(second, { kind: 'user', payload });
  }
  expect(second.node.states.get(first.name)?.version).toBe(newest);
});

describe('counter exhaustion by forged messages', () => {
  it.each([
    Number.MAX_SAFE_INTEGER - 1,
    // The highest version accepted at this time.
    1_700_000_000_000 + SETTLING_MS + YEAR_MS,
  ])('propagates state changes after a forged version %i', async (version) => {
    const { sim, first, second } = await cluster();
    const body = utf8('[["key","0",null]]');
    const payload = encodeSerf({ kind: 'state', owner: first.name, version, body });
    sim.forge(first, { kind: 'user', payload });
    await sim.run(1000);
    first.gossip.setLocalState('key', 1);
    await sim.run(5000);
    expect(second.gossip.peerState(first.name)).toEqual({ key: 1 });
  });

  it.each([2 ** 32 - 2, 2 ** 32 - 1])(
    'recovers from a forged suspicion with incarnation %i',
    async (incarnation) => {
      const { sim, second } = await cluster();
      const { name } = second;
      for (const member of sim.members) {
        sim.forge(member, { kind: 'suspect', incarnation, node: name, from: 'x' });
      }
      await sim.run(180_000);
      await sim.waitForConvergence(0);
      expect(second.node.self.incarnation).toBeLessThan(2 ** 32);
    },
  );

  it.each([2 ** 52, 2 ** 52 + 2 ** 20])(
    'delivers events after a forged Lamport time %i',
    async (time) => {
      const { sim, first, second } = await cluster();
      sim.forge(first, event(time));
      await sim.run(5000);
      await sim.start({ name: 'new', seeds: [first.gossip.address] });
      await sim.run(5000);
      sim.userEvents.length = 0;
      second.gossip.sendEvent('real', empty);
      await sim.run(5000);
      const observers = sim.userEvents.map(({ observer }) => observer);
      expect(observers.sort()).toEqual(['m0', 'm1', 'm2', 'new']);
    },
  );
});

it("responds to a packet of many pings with a single ack, sent to the packet's source", async () => {
  const { sim, first } = await cluster();
  const sender = await sim.start({ name: 'sender' });
  const victim = await sim.start({ name: 'victim' });
  first.gossip.setTags({ news: 'yes' });
  const sent: unknown[] = [];
  sim.sockets.onPacket = (_, to, messages) => sent.push([to.address, messages]);
  const ping: PingMessage = {
    kind: 'ping',
    seqNo: 1,
    node: first.name,
    sourceAddr: victim.node.self.addr,
    sourcePort: victim.node.self.port,
    sourceNode: 'victim',
  };
  const messages = new Array<PingMessage>(255).fill(ping);
  first.gossip.input({ kind: 'packet', from: sender.node.self, messages });
  expect(sent).toEqual([[sender.address, [{ kind: 'ack', seqNo: 1, payload: null }]]]);
});

it('delivers missed events to a rejoining member but not to a new member', async () => {
  const { sim, first, second } = await cluster();
  sim.sockets.loss = 1;
  first.gossip.sendEvent('deploy', empty);
  void second.gossip.join([first.gossip.address]);
  await sim.start({ name: 'new', seeds: [first.gossip.address] });
  await sim.run(100);
  expect(sim.userEvents.map(({ observer }) => observer)).toEqual(['m0', 'm1']);
});

it('rebroadcasts a serf query unchanged, and only once', async () => {
  const sim = new ScriptedCluster(1);
  const [first] = await sim.startMany(30);
  await sim.run(SETTLING_MS);
  const queryMessage = query(7, 8);
  const reached = new Set<string>();
  sim.sockets.onPacket = (_, to, messages) => {
    const wanted = JSON.stringify(queryMessage);
    if (messages.some((message) => JSON.stringify(message) === wanted)) reached.add(to.address);
  };
  const sendQuery = () => sim.forge(first, queryMessage);
  sendQuery();
  await sim.run(SETTLING_MS);
  expect(reached.size).toBe(30);
  reached.clear();
  sendQuery();
  await sim.run(SETTLING_MS);
  expect(reached.size).toBe(0);
});
