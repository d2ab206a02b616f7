import { expect, it, vi } from 'vitest';
import { INVALID_COMMAND } from '../../../dev/sim/cluster/list-fsm.ts';
import { type RunningServer, ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import type { ApplyFuture } from '../../../index.ts';
import { concatBytes, utf8 } from '../../../internal/bytes.ts';
import { SimStreamLayer } from '../../../testing/sim/network/sim-stream-layer.ts';
import { encodeFrame, PROTOCOL_HEADER, PROTOCOL_VERSION } from '../../admin/protocol/frames.ts';
import { encodeBody } from '../../admin/requests/bodies.ts';
import { STATUS } from '../../admin/requests/status.ts';
import { READ_INDEX } from '../requests.ts';

const MIB = 2 ** 20;

/** Returns each future's outcome and error code once all have settled. */
function results(futures: readonly ApplyFuture[]): Promise<string[]> {
  return Promise.all(
    futures.map(async (future) => {
      const code = (await future.error())?.code ?? '';
      return `${future.outcome()} ${code}`.trim();
    }),
  );
}

function tally(items: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const item of items) counts[item] = (counts[item] ?? 0) + 1;
  return counts;
}

function burst(server: RunningServer, count: number, timeout?: number, sizeBytes = 0) {
  return Array.from({ length: count }, (_, i) => server.apply(`${i}`.padEnd(sizeBytes), timeout));
}

/** Opens the connection to the leader. */
const connect = (sim: ScriptedCluster, server: RunningServer) =>
  sim.call(server, () => server.cluster.readIndex());

it('writes and reads on every server', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  for (const server of [a, b, c]) {
    const bytes = utf8(server.id);
    const { result: future } = await sim.begin(server, () => {
      const pending = server.cluster.apply(bytes);
      bytes.fill(0x3f);
      return pending;
    });
    expect([await sim.settle(future), future.outcome()]).toEqual([a.fsm.applied.length, 'applied']);
    expect(future.index()).toBe(a.raft.lastIndex());
    for (const reader of [c, b, a]) {
      const read = async () => [await reader.cluster.readIndex(), reader.fsm.applied.at(-1)];
      expect(await sim.call(reader, read)).toEqual([future.index(), server.id]);
    }
  }
  await sim.call(b, () => Promise.all([b.cluster.apply(null), b.apply('large'.padEnd(8 * MIB))]));
  expect(a.fsm.applied).toEqual(['a', 'b', 'c', '', 'large']);
});

it('returns the same responses on the leader and on a follower', async () => {
  const error = Object.assign(new RangeError('too low'), { code: 'LOW' });
  const state = { list: [1, undefined], at: new Date(5), bytes: Buffer.from('hi') };
  const sent = [
    undefined,
    null,
    true,
    0,
    -0,
    2 ** 53 - 1,
    0.5,
    Number.NaN,
    1n,
    '',
    'é😀',
    '\ufeffmark',
    '\ud800',
    [],
    state,
  ];
  const unsent = [new Map(), 'x'.repeat(3 * MIB), () => {}];
  const responses = [...sent, error, ...unsent];
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three({ respond: (command) => responses[Number(command)] });
  const on = (server: RunningServer) => async () => {
    const futures = burst(server, responses.length);
    return { outcomes: await results(futures), values: futures.map((one) => one.response()) };
  };
  const { outcomes, values } = await sim.call(a, on(a));
  expect(await sim.call(b, on(b))).toStrictEqual({ outcomes, values });
  expect(tally(outcomes)).toEqual({ applied: sent.length + 1, 'applied ERR_NOT_CLONEABLE': 3 });
  expect(values[sent.length - 1]).toStrictEqual(state);
  expect(values[sent.length]).toBeInstanceOf(Error);
  expect(values[sent.length]).toMatchObject({
    name: 'RangeError',
    message: 'too low',
    code: 'LOW',
  });
});

it('delivers a batch whose responses exceed one frame', async () => {
  const sim = new ScriptedCluster();
  const { b } = await sim.three({ respond: (command) => command.padEnd(0.9 * MIB) });
  const responses = await sim.call(b, () => Promise.all(burst(b, 5)));
  expect(responses.map((text) => `${String(text)[0]} ${String(text).length}`)).toEqual(
    [0, 1, 2, 3, 4].map((i) => `${i} ${Math.floor(0.9 * MIB)}`),
  );
});

it("rejects a bad command without harming its neighbors, by the leader's limit", async () => {
  const sim = new ScriptedCluster();
  const a = await sim.found('a', { config: { maxCommandSize: 1000 } });
  for (const server of [a, await sim.joined('b', a)]) {
    const commands = ['first', 'x'.repeat(2 * MIB), INVALID_COMMAND, 'last'];
    expect(await sim.call(server, () => results(commands.map((one) => server.apply(one))))).toEqual(
      [
        'applied',
        'not-applied ERR_COMMAND_TOO_LARGE',
        'not-applied ERR_INVALID_COMMAND',
        'applied',
      ],
    );
    expect(() => server.cluster.apply('text' as never)).toThrow('Uint8Array');
    expect(() => server.cluster.readIndex(-1)).toThrow('timeout');
  }
});

it("does not let one caller's timeout leave the other writes in doubt", async () => {
  const sim = new ScriptedCluster();
  const a = await sim.found('a');
  const b = await sim.start('b');
  await sim.call(b, () => b.cluster.join([a.address], { nonvoter: true }));
  await connect(sim, b);
  a.process.pause();
  const { result } = await sim.begin(b, () => [b.apply('hasty', 50), b.apply('patient')]);
  const read = await sim.call(b, () => b.cluster.readIndex(50).error());
  await sim.run(3000);
  a.process.resume();
  expect(await sim.settle(results(result))).toEqual(['unknown ERR_OUTCOME_UNKNOWN', 'applied']);
  expect(read?.code).toBe('ERR_TIMEOUT');
});

it('waits for a slow command as long as its caller does', async () => {
  const slow = Promise.withResolvers<string>();
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three({ respond: () => slow.promise });
  const { result } = await sim.begin(b, () => b.apply('x', 0));
  await sim.run(15_000);
  await sim.begin(a, () => slow.resolve('done'));
  expect(await sim.settle(result)).toBe('done');
});

it.each(['admin', 'nothing'] as const)('fails at once if the leader serves %s', async (serves) => {
  const sim = new ScriptedCluster();
  const [a, b] = [await sim.found('a', { serves }), await sim.start('b')];
  await sim.call(a, () => a.raft.addVoter('b', b.address));
  const startMs = sim.world.scheduler.nowMs;
  const cause = {
    code: 'ERR_UNSUPPORTED_PROTOCOL',
    message: expect.stringMatching('serveCluster'),
  };
  const write = () => sim.call(b, () => b.apply('x'));
  await expect(write()).rejects.toMatchObject({ code: 'ERR_NOT_APPLIED', cause });
  await expect(write()).rejects.toMatchObject({ code: 'ERR_NOT_APPLIED', cause });
  await expect(connect(sim, b)).rejects.toMatchObject(cause);
  expect(sim.world.scheduler.nowMs - startMs).toBeLessThan(200);
  // The same server may follow.
  await sim.call(a, () => a.raft.leadershipTransfer());
  expect(await write()).toBe(1);
});

it('does not take a leader that shuts down for a Go server', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  await sim.begin(a, () => a.raft.shutdown({ transferLeadership: false }));
  expect(await sim.call(b, () => b.apply('x'))).toBe(1);
});

it('never resends a command whose response was lost', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  const { result } = await sim.begin(b, () => results([b.apply('x')]));
  await sim.until(() => a.raft.lastIndex() > a.raft.commitIndex());
  // The leader must die before it hears that a follower has the command.
  for (const { address } of [b, c]) sim.world.network.stall(address, a.address, 10_000);
  await sim.until(() => b.raft.lastIndex() === a.raft.lastIndex());
  a.host.crash('kill');
  expect(await sim.settle(result)).toEqual(['unknown ERR_OUTCOME_UNKNOWN']);
  await sim.call(b, () => b.apply('y'));
  await connect(sim, b);
  expect(b.fsm.applied).toEqual(['x', 'y']);
});

it('never sends a command that it has reported as not applied', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  const abortAfter = (delayMs: number | null) => () => {
    const caller = new AbortController();
    const future = b.apply('x', caller.signal);
    if (delayMs === null) caller.abort();
    else b.process.setTimer(delayMs, () => caller.abort());
    return results([future, b.apply('y', AbortSignal.abort()), b.apply('z', 20)]);
  };
  const unsent = Array(3).fill('not-applied ERR_NOT_APPLIED');
  // The greeting is still on its way.
  a.process.pause();
  expect(await sim.call(b, abortAfter(null))).toEqual(unsent);
  expect(await sim.call(b, abortAfter(10))).toEqual(unsent);
  a.process.resume();
  await sim.call(b, () => b.apply('later'));
  expect(a.fsm.applied).toEqual(['later']);
});

it('retries what was not applied, through a transfer and a crash', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  await connect(sim, c);
  await sim.begin(a, () => a.raft.leadershipTransferToServer('b', b.address));
  const { result: own } = await sim.begin(a, () => a.apply('own'));
  await sim.call(c, () => c.apply('forwarded'));
  await sim.settle(own);
  await connect(sim, c);
  b.host.crash('kill');
  await sim.run(10);
  await sim.call(c, () => c.apply('after'));
  await connect(sim, c);
  expect(c.fsm.applied.toSorted()).toEqual(['after', 'forwarded', 'own']);
});

it("applies nothing at the server that has taken the leader's address", async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  const other = await sim.found('other', { id: 'a' });
  sim.world.network.redirect(b.address, a.address, other.address);
  const error = await sim.call(b, () => b.apply('x', 500).error());
  expect(error?.message).toMatch(/not applied.*expected a of cluster/);
  await expect(sim.call(b, () => b.cluster.readIndex(500))).rejects.toThrow('expected a of');
  expect(other.fsm.applied).toEqual([]);
});

it('abandons a frozen leader for reads and new writes, but not for those it has', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  await connect(sim, b);
  await connect(sim, c);
  a.process.pause();
  const startMs = sim.world.scheduler.nowMs;
  const elapsedMs = () => sim.world.scheduler.nowMs - startMs;
  const { result: writes } = await sim.begin(b, () => results(burst(b, 1500, 0)));
  const { result: read } = await sim.begin(c, () => c.cluster.readIndex());
  await connect(sim, b);
  await sim.settle(read);
  await sim.until(() => b.fsm.applied.length === 1500 - 64);
  expect(elapsedMs()).toBeLessThan(3000);
  // Only the window is in doubt.
  const outcomes = tally(await sim.settle(writes));
  expect(outcomes).toEqual({ 'unknown ERR_OUTCOME_UNKNOWN': 64, applied: 1500 - 64 });
  expect(elapsedMs()).toBeGreaterThanOrEqual(10_000);
});

it('bounds the waiting commands by size and by number', async () => {
  const sim = new ScriptedCluster();
  const lone = await sim.start('lone');
  const causes = (count: number, sizeBytes: number) => async () => {
    const command = new Uint8Array(sizeBytes);
    const futures = Array.from({ length: count }, () => lone.cluster.apply(command, 100));
    const errors = await Promise.all(futures.map((future) => future.error()));
    return tally(errors.map((error) => `${error?.code} ${Object(error?.cause).code}`));
  };
  const [late, full] = ['ERR_NOT_APPLIED ERR_TIMEOUT', 'ERR_NOT_APPLIED ERR_RESOURCE_EXHAUSTED'];
  expect(await sim.call(lone, causes(34, 8 * MIB))).toEqual({ [late]: 32, [full]: 2 });
  expect(await sim.call(lone, causes(65_538, 1))).toEqual({ [late]: 65_536, [full]: 2 });
});

it('shares a request among the reads of a turn, and bounds the requests and the reads', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  const asked = vi.spyOn(a.raft, 'readIndex');
  await sim.call(b, () => Promise.all(Array.from({ length: 100 }, () => b.cluster.readIndex())));
  expect(asked).toHaveBeenCalledOnce();
  asked.mockClear().mockImplementation(() => new Promise(() => {}) as never);
  for (let turn = 0; turn < 40; turn += 1) {
    await sim.begin(b, () => b.cluster.readIndex(1));
    await sim.run(2);
  }
  expect(asked).toHaveBeenCalledTimes(16);
  const last = () => Array.from({ length: 65_536 - 39 }, () => b.cluster.readIndex(0)).slice(-2);
  const {
    result: [within, beyond],
  } = await sim.begin(b, last);
  await expect(sim.settle(beyond ?? expect.unreachable())).rejects.toThrow('too many calls');
  expect(() => (within as ApplyFuture).index()).toThrow('not done');
});

it.each([1, 2, 3, 4])('leaves no write in doubt when servers shut down (seed %i)', async (seed) => {
  const sim = new ScriptedCluster(seed);
  const { a, b, c } = await sim.three();
  const servers = [a, b, c, await sim.joined('d', a), await sim.joined('e', a)];
  // The successor has the last entries before a majority does.
  for (const { address } of servers.slice(2)) sim.world.network.slowDown(a.address, address, 10);
  const outcomes: string[] = [];
  let isWriting = true;
  const clients = servers.flatMap((server) => Array(4).fill(server) as RunningServer[]);
  const ends = [];
  for (const [client, server] of clients.entries()) {
    const write = async () => {
      for (let i = 0; isWriting && !server.hasStopped; i += 1) {
        outcomes.push(...(await results([server.apply(`${client} ${i}`)])));
        await server.process.sleep(1);
      }
    };
    ends.push((await sim.begin(server, write)).result);
  }
  for (const server of [a, c]) {
    await sim.run(100);
    await sim.call(server, () => server.raft.shutdown());
  }
  await sim.run(100);
  isWriting = false;
  await sim.settle(Promise.all(ends));
  await connect(sim, b);
  const { applied, ...failures } = tally(outcomes);
  expect(Object.keys(failures)).toEqual(['not-applied ERR_NOT_APPLIED']);
  expect(b.fsm.applied).toHaveLength(applied ?? 0);
});

it('finishes its commands before it hands over the leadership', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  await connect(sim, b);
  // The successor has the entry before a majority does.
  for (const { host } of [a, c]) host.disk.speed = { minSyncMs: 60, maxSyncMs: 60 };
  const { result } = await sim.begin(b, () => results([b.apply('x')]));
  await sim.until(() => a.raft.lastIndex() > a.raft.commitIndex());
  await sim.call(a, () => a.raft.shutdown());
  expect(await sim.settle(result)).toEqual(['applied']);
});

it('fails every call once the node has stopped', async () => {
  const sim = new ScriptedCluster();
  const lone = await sim.start('lone');
  const calls = () =>
    Promise.all([lone.apply('x', 0).error(), lone.cluster.readIndex(0).error()]).then(
      ([write, read]) => [write?.code, Object(write?.cause).code, read?.code],
    );
  const expected = ['ERR_NOT_APPLIED', 'ERR_RAFT_SHUTDOWN', 'ERR_RAFT_SHUTDOWN'];
  const { result: waiting } = await sim.begin(lone, calls);
  await sim.call(lone, () => lone.raft.shutdown({ transferLeadership: false }));
  expect([await sim.settle(waiting), await sim.call(lone, calls)]).toEqual([expected, expected]);
});

it("starts a follower's requests together, but admin requests one per turn", async () => {
  const sim = new ScriptedCluster();
  const [a, b] = [await sim.found('a'), await sim.start('b')];
  const { network, scheduler, randomFor } = sim.world;
  const body = encodeBody({
    id: 'a',
    clusterID: a.raft.clusterID(),
    via: { id: 'b', address: b.address },
  });
  /** Sends 32 requests at once, and counts the turns in which their handler calls `method`. */
  const turnsFor = async (kind: number, method: 'readIndex' | 'status') => {
    const turns: number[] = [];
    const original = a.raft[method].bind(a.raft) as () => never;
    vi.spyOn(a.raft, method).mockImplementation(() => {
      turns.push(scheduler.eventsRun);
      return original();
    });
    const frames = Array.from({ length: 32 }, (_, i) => encodeFrame({ id: i + 1, kind, body }));
    const port = new SimStreamLayer(network, b.process, b.address, randomFor('port'), true);
    const stream = await sim.call(b, () => port.dial(a.address, 0));
    stream.start({ received() {}, ended() {}, drained() {}, failed() {} });
    stream.write(concatBytes([Uint8Array.of(PROTOCOL_HEADER, PROTOCOL_VERSION), ...frames]));
    await sim.until(() => turns.length >= frames.length);
    return new Set(turns).size;
  };
  expect(await turnsFor(READ_INDEX.kind, 'readIndex')).toBeLessThanOrEqual(2);
  expect(await turnsFor(STATUS.kind, 'status')).toBe(32);
});
