import { expect, expectTypeOf, it, vi } from 'vitest';
import {
  type RunningServer,
  ScriptedCluster,
  type ServerOptions,
} from '../../../dev/sim/cluster/scripted-cluster.ts';
import { RaftState, type Timeout } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { type CallContext, type CallFuture, serveCluster } from '../index.ts';
import { CallService } from './call-service.ts';

/** Serves handlers that record their runs. A `wait` returns once it is released. */
function serve({ raft, id, fsm }: RunningServer) {
  const runs: unknown[] = [];
  const signals: AbortSignal[] = [];
  const release = Promise.withResolvers<void>();
  const cluster = serveCluster(raft, {
    calls: {
      echo(value: unknown) {
        runs.push(value);
        return value;
      },
      state: () => ({ id, applied: fsm.applied }),
      async wait(_: unknown, { signal }: CallContext) {
        signals.push(signal);
        await release.promise;
        return id;
      },
      fail(code: string) {
        runs.push(code);
        throw Object.assign(new RangeError('too far'), { code });
      },
      write: (command: string, { signal }) =>
        cluster.apply(utf8(command), { signal, timeout: 300 }),
      large: () => new Uint8Array(1_000_000).fill(runs.push('large'), 0, 1),
      set: () => new Set(),
      unreadable([key, isError]: [string, boolean]) {
        throw Object.defineProperty(isError ? new Error() : {}, key, { get: () => JSON.parse('') });
      },
      yieldTo: (to: { id: string; address: string }) =>
        raft.leadershipTransferToServer(to.id, to.address),
      reject: (fields: object) => Promise.reject(fields),
      assign: (fields: object) => Promise.reject(Object.assign(new Error(), fields)),
    },
  });
  return { cluster, runs, signals, release, reasons: () => signals.map((one) => one.reason?.code) };
}

async function three(options: ServerOptions = {}) {
  const sim = new ScriptedCluster();
  const serves = 'nothing';
  const first = await sim.found('a', { serves, ...options });
  const start = async (server: RunningServer) => {
    if (server !== first)
      await sim.call(first, () => first.raft.addVoter(server.id, server.address));
    const { result } = await sim.begin(server, () => serve(server));
    const call = async (name: string, argument?: unknown, timeout?: Timeout) => {
      const begun = () => result.cluster.call(name as 'echo', argument, timeout);
      const { result: future } = await sim.begin(server, begun);
      return { ended: () => sim.settle(describe(future)) };
    };
    const ask = async (...all: Parameters<typeof call>) => (await call(...all)).ended();
    return { ...result, server, raft: server.raft, call, ask };
  };
  const a = await start(first);
  const b = await start(await sim.start('b', { serves, ...options }));
  const c = await start(await sim.start('c', { serves, ...options }));
  await sim.run(100);
  return { sim, a, b, c };
}

/** Returns the result, or else the outcome and the codes of the error and its cause. */
async function describe(future: CallFuture<unknown>) {
  const error = await future.error();
  if (error === null) return await future;
  expect(error.outcome).toBe(future.outcome());
  return [error.outcome, error.code, Object(error.cause).code].join(' ').trim();
}

const CALLERS = ['a', 'b'] as const;

it.each(CALLERS)('runs a handler on the leader, once, with copies, for %s', async (name) => {
  const { sim, a, ...others } = await three();
  const { ask, server, cluster } = { a, ...others }[name];
  const value = { at: new Date(5), bytes: Uint8Array.of(1), text: '\ud83d', none: undefined };
  expect(await ask('echo', value)).toStrictEqual(value);
  expect(await ask('echo')).toBeUndefined();
  expect([a.runs, a.runs[0] === value]).toStrictEqual([[value, undefined], false]);
  expect(await ask('write', 'x')).toBe(1);
  const state = await sim.call(server, () => cluster.call('state'));
  expect(state).toEqual({ id: 'a', applied: ['x'] });
  expectTypeOf(state.id).toBeString();
  // @ts-expect-error: the argument must be a string
  expect(() => cluster.call('fail', 1, -1)).toThrow('timeout');
});

it.each(CALLERS)('tells %s at once what became of a call that failed', async (name) => {
  const { sim, a, ...others } = await three();
  const { ask, server, cluster } = { a, ...others }[name];
  const startMs = sim.world.scheduler.nowMs;
  for (const missing of ['newer', 'constructor', '__proto__']) {
    expect(await ask(missing)).toBe('not-applied ERR_NOT_APPLIED ERR_UNKNOWN_REQUEST');
  }
  expect(await ask('echo', () => {})).toBe('not-applied ERR_INVALID_COMMAND');
  const large = new Uint8Array(a.raft.access.maxCommandSize);
  expect(await ask('echo', large)).toBe('not-applied ERR_COMMAND_TOO_LARGE');
  expect(await ask('set')).toBe('applied ERR_NOT_CLONEABLE');
  // Neither code may make the call run again.
  expect(await ask('fail', 'ERR_NOT_LEADER')).toBe('applied ERR_NOT_LEADER');
  const thrown = await sim.call(server, () => cluster.call('fail', 'ERR_NOT_APPLIED').error());
  expect(thrown).toMatchObject({ name: 'RangeError', message: 'too far', outcome: 'applied' });
  expect(a.runs).toEqual(['ERR_NOT_LEADER', 'ERR_NOT_APPLIED']);
  expect(sim.world.scheduler.nowMs - startMs).toBeLessThan(1000);
});

it.each(CALLERS)('gives %s the message and code of whatever a handler throws', async (name) => {
  const { sim, ...servers } = await three();
  const { server, cluster } = servers[name];
  const fields = { name: 'Refusal', message: 'no such host', code: 'E_HOST' };
  const plain = await sim.call(server, () => cluster.call('reject', fields).error());
  expect(plain).toMatchObject({ ...fields, outcome: 'applied' });
  const unprintable = { message: { toString: 1 }, code: 'E_HOST' };
  const odd = await sim.call(server, () => cluster.call('assign', unprintable).error());
  expect(odd).toMatchObject({ code: 'E_HOST', outcome: 'applied' });
});

it('names the part of an argument or a result that cannot be copied', async () => {
  const { sim, b } = await three();
  const echo = () => b.cluster.call('echo', { tags: new Set() });
  await expect(sim.call(b.server, echo)).rejects.toThrow(': argument.tags: a Set');
  await expect(sim.call(b.server, () => b.cluster.call('set'))).rejects.toThrow('response: a Set');
});

it.each(CALLERS)("does not tell %s that a handler's doubtful write was applied", async (name) => {
  const servers = await three({ respond: () => Promise.withResolvers().promise });
  expect(await servers[name].ask('write', 'x')).toBe('unknown ERR_OUTCOME_UNKNOWN ERR_TIMEOUT');
});

it.each(CALLERS)('aborts the signal when %s gives up, and after the return', async (name) => {
  const { sim, a, ...others } = await three();
  const { ask, call, server } = { a, ...others }[name];
  const controller = new AbortController();
  const [stays, aborted] = [await call('wait'), await call('wait', null, controller.signal)];
  expect(await ask('wait', null, 100)).toBe('unknown ERR_OUTCOME_UNKNOWN ERR_TIMEOUT');
  await sim.begin(server, () => controller.abort());
  expect(await aborted.ended()).toBe('unknown ERR_OUTCOME_UNKNOWN ERR_ABORTED');
  await sim.run(50);
  expect(a.reasons()).toEqual([undefined, 'ERR_ABORTED', 'ERR_ABORTED']);
  await sim.begin(a.server, () => a.release.resolve());
  expect([await stays.ended(), a.signals[0]?.aborted]).toEqual(['a', true]);
});

it("aborts the signal when the caller's server dies", async () => {
  const { sim, a, b } = await three();
  await b.call('wait');
  await sim.until(() => a.signals.length === 1);
  b.server.host.crash('kill');
  await sim.until(() => a.reasons()[0] === 'ERR_ABORTED');
});

it.each(CALLERS)('leaves the call of %s in doubt when the leadership ends', async (name) => {
  const { sim, a, b, c } = await three();
  const { ended } = await { a, b }[name].call('wait');
  await sim.until(() => a.signals.length === 1);
  await sim.call(a.server, () => a.raft.leadershipTransferToServer('c', c.server.address));
  expect(await ended()).toBe('unknown ERR_OUTCOME_UNKNOWN ERR_LEADERSHIP_LOST');
  expect(await { a, b }[name].ask('state')).toMatchObject({ id: 'c' });
  expect([a.reasons(), c.signals]).toEqual([['ERR_LEADERSHIP_LOST'], []]);
});

it("reaches a frozen leader's successor, and does not repeat what that one holds", async () => {
  const { sim, a, b, c } = await three();
  await b.ask('state');
  a.server.process.pause();
  const held = await b.call('echo', 'held');
  await sim.until(() => ![a.server.address, ''].includes(b.raft.leader()));
  expect(await b.ask('echo', 'next')).toBe('next');
  expect(await held.ended()).toMatch(/^unknown/);
  expect([...b.runs, ...c.runs]).toEqual(['next']);
});

it('waits until the FSM of a new leader has caught up', async () => {
  const slow = Promise.withResolvers<void>();
  const { sim, a, b, c } = await three({ respond: () => slow.promise });
  await sim.begin(a.server, () => void a.raft.apply(utf8('x')));
  await sim.run(100);
  a.server.host.crash('kill');
  await sim.until(() => [b, c].some(({ raft }) => raft.state() === RaftState.Leader));
  for (const { ask } of [b, c]) {
    expect(await ask('echo', 1, 500)).toMatch(/ERR_TIMEOUT$/);
  }
  const waiting = await b.call('state');
  await sim.begin(b.server, () => slow.resolve());
  expect(await waiting.ended()).toMatchObject({ applied: ['x'] });
  expect([...b.runs, ...c.runs]).toEqual([]);
});

it('aborts handlers when a restore begins, and runs the next on the restored state', async () => {
  const { sim, a, b } = await three();
  await b.ask('write', 'kept');
  const { meta, reader } = await sim.call(a.server, async () => {
    const taken = a.raft.snapshot();
    await taken;
    return taken.open();
  });
  await b.ask('write', 'discarded');
  const running = await b.call('wait');
  await sim.until(() => a.signals.length === 1);
  const upload = Promise.withResolvers<void>();
  async function* slowly() {
    await upload.promise;
    yield* reader;
  }
  await sim.begin(a.server, () => a.raft.restore(meta, slowly()));
  expect(await running.ended()).toBe('unknown ERR_OUTCOME_UNKNOWN ERR_ABORTED_BY_RESTORE');
  const next = [await a.call('state'), await b.call('state')];
  await sim.run(3000);
  await sim.begin(a.server, () => upload.resolve());
  for (const { ended } of next) expect(await ended()).toEqual({ id: 'a', applied: ['kept'] });
});

it.each(['shutdown', 'leave'] as const)('lets handlers finish before a %s', async (how) => {
  const { sim, a, b } = await three();
  const { ended } = await b.call('wait');
  await sim.until(() => a.signals.length === 1);
  await sim.begin(a.server, () => (how === 'leave' ? a.cluster.leave() : a.raft.shutdown()));
  await sim.run(100);
  const next = await b.call('echo', 'next');
  await sim.run(100);
  await sim.begin(a.server, () => a.release.resolve());
  expect([await ended(), await next.ended(), a.runs]).toEqual(['a', 'next', []]);
});

it.each([true, false])(
  'aborts a handler that outlasts a shutdown (transfer: %s)',
  async (transferLeadership) => {
    const { sim, a, b } = await three();
    const calls = [await a.call('wait'), await b.call('wait')];
    await sim.until(() => a.signals.length === 2);
    await sim.call(a.server, () => a.raft.shutdown({ transferLeadership }));
    for (const { ended } of calls) expect(await ended()).toMatch(/^unknown ERR_OUTCOME_UNKNOWN/);
    expect(a.reasons()).toEqual(
      new Array(2).fill(transferLeadership ? 'ERR_RAFT_SHUTDOWN' : 'ERR_LEADERSHIP_LOST'),
    );
  },
);

it('lets no slow handler delay a write or another call', async () => {
  const { sim, a, b } = await three();
  // Each has its own batch, and together they exceed a connection's limits.
  for (let count = 1; count <= 200; count += 1) {
    await b.call('wait', new Uint8Array(30_000), 0);
    await sim.until(() => a.signals.length === count);
  }
  expect(await b.ask('echo', 1, 100)).toBe(1);
  expect(await sim.call(b.server, () => b.cluster.apply(utf8('x'), 100))).toBe(1);
  await sim.run(15_000);
  expect(new Set(a.reasons())).toEqual(new Set([undefined]));
});

it.each([
  ['number', 16_384, 0],
  ['bytes', 64, 1024 * 1024],
])('bounds the %s of handlers, also of those that ignore their signal', async (_, limit, size) => {
  const { sim, a, b } = await three();
  const controller = new AbortController();
  const [argument, options] = [new Uint8Array(size), { signal: controller.signal, timeout: 0 }];
  await sim.begin(a.server, () => {
    for (let count = 0; count < limit; count += 1) void a.cluster.call('wait', argument, options);
  });
  await sim.until(() => a.signals.length === limit);
  await sim.begin(a.server, () => controller.abort());
  for (const { ask } of [a, b]) {
    expect(await ask('echo', 1)).toBe('not-applied ERR_NOT_APPLIED ERR_RESOURCE_EXHAUSTED');
  }
  await sim.begin(a.server, () => a.release.resolve());
  expect(await b.ask('echo', 1)).toBe(1);
});

it('carries results that exceed a frame together, under backpressure', async () => {
  const { sim, b } = await three({ isFragmented: true });
  const values = Array.from({ length: 30 }, (_, at) => String(at).padEnd(100_000));
  const echoed = () => Promise.all(values.map((value) => b.cluster.call('echo', value, 0)));
  expect(await sim.call(b.server, echoed)).toEqual(values);
});

it('sends few calls at a time while their results are large', async () => {
  const { sim, a, b } = await three();
  let [answered, mostInFlight] = [0, 0];
  const call = async () => {
    await b.cluster.call('large', undefined, 0);
    mostInFlight = Math.max(mostInFlight, a.runs.length - answered++);
  };
  await sim.call(b.server, () => Promise.all(Array.from({ length: 150 }, call)));
  expect(mostInFlight).toBeLessThanOrEqual(64);
});

it('keeps its connection while the leader refuses calls', async () => {
  const { sim, a, b, c } = await three();
  await b.ask('state');
  await sim.run(2000);
  await a.call('wait');
  await sim.until(() => a.signals.length === 1);
  await sim.begin(a.server, () => a.raft.shutdown());
  using dials = vi.spyOn(sim.world.network.delivery, 'connected');
  const { ended } = await b.call('echo', 1);
  await sim.run(200);
  expect(dials.mock.calls.filter(([from]) => from === b.server.address)).toEqual([]);
  expect([await ended(), [...b.runs, ...c.runs]]).toEqual([1, [1]]);
});

it('fails at once, even with a large argument, if the leader does not know calls', async () => {
  const spy = vi.spyOn(CallService.prototype, 'handlers').mockReturnValue([]);
  const { sim, b } = await three().finally(() => spy.mockRestore());
  const { result: write } = await sim.begin(b.server, () => b.cluster.apply(utf8('x')));
  for (const size of [1, 100_000]) {
    expect(await b.ask('echo', new Uint8Array(size), 100)).toBe(
      'not-applied ERR_NOT_APPLIED ERR_UNKNOWN_REQUEST',
    );
  }
  expect(await sim.settle(write)).toBe(1);
});

it('rejects calls that are not a plain object of functions', async () => {
  const { raft } = await new ScriptedCluster().start('a', { serves: 'nothing' });
  for (const [calls, problem] of [
    [{ beat: 1 }, 'calls.beat must be a function'],
    [{ *beat() {} }, 'calls.beat must be a plain or async function'],
    [
      new (class Calls {
        beat() {}
      })(),
      'calls must be a plain object of functions',
    ],
  ] as const) {
    expect(() => serveCluster(raft, { calls } as never)).toThrow(problem);
  }
});

it.each(CALLERS)('answers %s if a handler throws something that cannot be read', async (name) => {
  const servers = await three();
  for (const key of ['message', 'name', 'code', 'outcome', 'cause']) {
    for (const isError of [false, true])
      expect(await servers[name].ask('unreadable', [key, isError])).toMatch(/^applied/);
  }
});

it.each(CALLERS)('tells %s that its handler has transferred the leadership', async (name) => {
  const servers = await three();
  const { sim, c } = servers;
  const { server, cluster } = servers[name];
  const call = () => cluster.call('yieldTo', { id: 'c', address: c.server.address });
  await expect(sim.call(server, call)).rejects.toMatchObject({
    code: 'ERR_OUTCOME_UNKNOWN',
    message: expect.stringMatching(/: the leadership was transferred or lost before .* returned$/),
    cause: { code: 'ERR_LEADERSHIP_LOST' },
  });
  expect(await servers[name].ask('state')).toMatchObject({ id: 'c' });
});
