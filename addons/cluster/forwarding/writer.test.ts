import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { SEED } from '../../../dev/fixtures/tier.ts';
import { type RunningServer, ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { isError } from '../../../internal/type-guards.ts';
import { RequestClient } from '../../admin/protocol/request-client.ts';
import { HELLO } from '../requests.ts';
import { ResponseWindow } from './response-window.ts';
import { decodeResponse, encodeResponse } from './responses.ts';

/** Everything that a caller can see of a value, apart from the stack of an error. */
function visible(value: unknown): unknown {
  if (!isError(value)) return value;
  const { name, message, cause } = value;
  return { ...value, class: value.constructor.name, name, message, cause: visible(cause) };
}

const text = fc.string({
  unit: fc.constantFrom('a', 'é', '😀', '\0', '\ufeff', '\ud83d', 'x'.repeat(600)),
  maxLength: 4,
});
const code = fc.oneof(text, fc.integer(), fc.double(), fc.constant(undefined), fc.object());
const error = fc
  .tuple(
    fc.constantFrom(Error, RangeError),
    text,
    fc.record({ name: text, code, cause: text }, { requiredKeys: [] }),
  )
  .map(([Class, message, fields]) => Object.assign(new Class(message), fields));
const data = fc.anything({
  key: text,
  values: [
    text,
    fc.double(),
    fc.maxSafeInteger(),
    fc.bigInt(),
    fc.constantFrom(null, undefined, true),
  ],
  maxDepth: 2,
  withDate: true,
  withMap: true,
  withTypedArray: true,
});

it('gives a caller the same result on the leader and on a follower', async () => {
  const sim = new ScriptedCluster();
  const responses = await fc.sample(fc.oneof(text, error, data), { seed: SEED, numRuns: 300 });
  const thrown = await fc.sample(fc.oneof(error, text), { seed: SEED, numRuns: 100 });
  const { a, b } = await sim.three({ respond: (command) => responses[Number(command)] });
  a.fsm.checkCommand = (command) => {
    const position = Number(Buffer.from(command ?? []).toString()) - responses.length;
    if (position >= 0) throw thrown[position];
  };
  const resultsOn = (server: RunningServer) =>
    sim.call(server, () =>
      Promise.all(
        [...responses, ...thrown].map(async (_, position) => {
          const write = server.apply(`${position}`);
          return [visible(await write.error()), write.outcome(), visible(write.response())];
        }),
      ),
    );
  const results = await resultsOn(a);
  expect(await resultsOn(b)).toStrictEqual(results);
  for (const [position, response] of responses.entries()) {
    if (typeof response === 'string') expect(results[position]?.[2]).toBe(response);
  }
  const codes = new Set(results.map(([failure]) => Object(failure).code));
  expect(codes).toEqual(new Set([undefined, 'ERR_NOT_CLONEABLE', 'ERR_INVALID_COMMAND']));
});

it('tells a follower the code with which the FSM rejected its command', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  a.fsm.checkCommand = () => {
    throw Object.assign(new RangeError('too long'), { code: 'E_NAME' });
  };
  const cause = { name: 'RangeError', message: 'too long', code: 'E_NAME' };
  await expect(sim.call(b, () => b.apply('x'))).rejects.toMatchObject({ cause });
});

it('captures one stack for all the writes that a signal aborts, but shares no error', async () => {
  const sim = new ScriptedCluster();
  const lone = await sim.start('lone');
  const [first, second] = await sim.call(lone, async () => {
    const caller = new AbortController();
    const writes = [lone.apply('x', caller.signal), lone.apply('y', caller.signal)];
    caller.abort();
    expect(new Set(writes.map((write) => Reflect.get(write, 'failure'))).size).toBe(1);
    return await Promise.all(writes.map((write) => write.error()));
  });
  expect(first).toMatchObject({ code: 'ERR_NOT_APPLIED', cause: { code: 'ERR_ABORTED' } });
  expect([first === second, first?.cause === second?.cause]).toEqual([false, false]);
});

it('refuses an oversized command without waiting for a leader', async () => {
  const sim = new ScriptedCluster();
  const lone = await sim.start('lone', { config: { maxCommandSize: 1000 } });
  const codeOf = async (sizeBytes: number) =>
    (await sim.call(lone, () => lone.apply('x'.repeat(sizeBytes), 100).error()))?.code;
  expect([await codeOf(1000), await codeOf(1001)]).toEqual([
    'ERR_NOT_APPLIED',
    'ERR_COMMAND_TOO_LARGE',
  ]);
});

it('opens the window only as far as it is in use', async () => {
  const sim = new ScriptedCluster();
  const { b } = await sim.three();
  using sent = vi.spyOn(ResponseWindow.prototype, 'sent');
  const burst = async (count: number) => {
    sent.mockClear();
    await sim.call(b, () => Promise.all(Array.from({ length: count }, () => b.apply('x'))));
    return sent.mock.calls.flat();
  };
  expect([await burst(1000), await burst(300)]).toEqual([[64, 256, 680], [300]]);
  await sim.run(1000);
  expect([await burst(100), await burst(1), await burst(100)]).toEqual([[64, 36], [1], [64, 36]]);
});

it('narrows the window after large responses, even if small ones follow in their batch', async () => {
  const sim = new ScriptedCluster();
  const { b } = await sim.three({ respond: (_, n) => (n <= 16 ? new Uint8Array(1_000_000) : n) });
  using sent = vi.spyOn(ResponseWindow.prototype, 'sent');
  await sim.call(b, () => Promise.all(Array.from({ length: 150 }, () => b.apply('x'))));
  expect(sent.mock.calls.flat()).toEqual([64, 68, 18]);
});

it('drops only a large response when the leader has no room left', () => {
  expect(decodeResponse(encodeResponse('short', -1))).toBe('short');
  expect(() => encodeResponse('x'.repeat(2000), 2000)).toThrow('too many large responses');
});

it('does not take a leader for a Go server because connections are lost', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  const { call } = RequestClient.prototype;
  let losses = 0;
  using _ = vi.spyOn(RequestClient.prototype, 'call').mockImplementation(function (
    this: RequestClient,
    ...request
  ) {
    if (request[1] !== HELLO.kind || losses === 0) return call.apply(this, request);
    losses -= 1;
    return Promise.reject(new RaftError('ERR_CONNECTION_LOST', 'reset'));
  });
  losses = 4;
  expect(await sim.call(b, () => b.apply('x'))).toBe(1);
  // Once the leader has answered, no number of losses changes what it is.
  losses = 20;
  const { result } = await sim.begin(b, () => b.apply('in flight').error());
  await sim.until(() => a.raft.lastIndex() > a.raft.commitIndex());
  sim.world.network.reset(b.address);
  await sim.settle(result);
  await sim.call(b, () => b.apply('y'));
  expect(losses).toBe(0);
});
