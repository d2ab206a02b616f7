import { describe, expect, it, onTestFinished } from 'vitest';
import { logOf, VirtualTime } from '../../dev/fixtures/runtime.ts';
import { SlowNetwork } from '../../dev/fixtures/transport/slow-network.ts';
import { silentLogger as logger } from '../../internal/log/logger.ts';
import { asError } from '../../raft/errors.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
  InstallSnapshotResponse,
} from '../../raft/ports/messages.ts';
import { NetworkTransport } from './network-transport.ts';

const data = new Uint8Array(8_000_000);
const small = new AppendEntriesRequest({ term: 1, entries: [logOf(1, 1)] });
const large = new AppendEntriesRequest({ term: 1, entries: [{ ...logOf(1, 1), data }] });
/** The receiver rejects this request. */
const conflicting = new AppendEntriesRequest({ term: 1, prevLogEntry: 1, entries: large.entries });

/** Connects a sender to `b` over a link that needs 43 seconds for {@link data}. */
function setUp({ timeout = 10_000, maxRPCsInFlight = 0, restoreMs = 0 } = {}) {
  const time = new VirtualTime();
  const { clock } = time;
  const network = new SlowNetwork(clock);
  network.downlinks.set('b', 1.5);
  const options = { timeout, maxRPCsInFlight, maxPool: 3, clock, logger };
  const sender = new NetworkTransport({ ...options, stream: network.listen('a') });
  const receiver = new NetworkTransport({ ...options, stream: network.listen('b') });
  onTestFinished(async () => {
    await time.result(Promise.all([sender.close(), receiver.close()]));
  });
  const serve = async (): Promise<void> => {
    for await (const rpc of receiver.consumer()) {
      for await (const _chunk of rpc.reader ?? []);
      await clock.sleep(restoreMs);
      const Response = rpc.reader === null ? AppendEntriesResponse : InstallSnapshotResponse;
      const { command } = rpc;
      const success = command.kind !== 'AppendEntriesRequest' || command.prevLogEntry === 0;
      rpc.respond(new Response({ success }), null);
    }
  };
  serve().catch(() => {}); // The reader fails if a test cuts the transfer short.

  /** Returns how a call ends, and after how many more seconds. */
  const outcome = async (call: Promise<unknown>) => {
    const startMs = clock.monotonicMs();
    const ended = call.then(() => 'ok').catch((error: unknown) => asError(error).message);
    const result = await time.result(ended, 1_000_000);
    return { result, seconds: Math.round((clock.monotonicMs() - startMs) / 1000) };
  };
  const append = (request = large) => sender.appendEntries('b', 'b', request);
  const install = (sourceDelayMs = 0) => {
    async function* chunks() {
      yield data.subarray(0, 100_000);
      await clock.sleep(sourceDelayMs);
      yield data.subarray(100_000);
    }
    const request = new InstallSnapshotRequest({ term: 1, size: data.length });
    return sender.installSnapshot('b', 'b', request, chunks());
  };
  const silenceAll = (): void => {
    for (const connection of network.dialed) connection.silence();
  };
  const fillPool = () => time.result(Promise.all([small, small, small].map(append)));
  return { time, network, sender, outcome, append, install, silenceAll, fillPool };
}

describe.each(['install', 'append'] as const)('a large %s', (method) => {
  it('finishes on a slow link, even if one chunk outlasts the stall limit', async () => {
    const link = setUp();
    expect(await link.outcome(link[method]())).toEqual({ result: 'ok', seconds: 43 });
  });

  it.each([
    [1000, 30],
    [10_000, 30],
    [20_000, 60],
  ])('gives up on a silent peer: timeout %i ms, after %i s', async (timeout, seconds) => {
    const link = setUp({ timeout });
    link.sender.timeoutScale = 64 * 1024;
    const call = link[method]();
    await link.time.pass(200);
    link.silenceAll();
    const result = `i/o timeout: b accepted no data for ${seconds * 1000} ms`;
    expect(await link.outcome(call)).toEqual({ result, seconds });
  });

  it('waits beyond the stall limit for the reply that follows the last byte', async () => {
    const link = setUp({ restoreMs: 100_000 });
    expect(await link.outcome(link[method]())).toEqual({ result: 'ok', seconds: 143 });
  });

  it('gives up after one timeout per timeoutScale bytes if no reply follows', async () => {
    const link = setUp({ restoreMs: 500_000 });
    const result = 'i/o timeout: no reply from b within 300000 ms';
    expect(await link.outcome(link[method]())).toEqual({ result, seconds: 300 });
  });

  it('fails as soon as the transport closes', async () => {
    const link = setUp();
    link.time.clock.setTimer(5000, () => void link.sender.close());
    expect(await link.outcome(link[method]())).toEqual({
      result: 'transport shutdown',
      seconds: 5,
    });
  });
});

describe('a snapshot', () => {
  it.each([
    [20_000, 10_000],
    [100_000, 0],
  ])('survives a stall of %i ms with a timeout of %i ms', async (stallMs, timeout) => {
    const { time, network, install, outcome } = setUp({ timeout });
    time.clock.setTimer(5000, () => network.offline.add('b'));
    time.clock.setTimer(5000 + stallMs, () => network.offline.clear());
    expect((await outcome(install())).result).toBe('ok');
  });

  it('does not blame the peer for a slow source', async () => {
    const { install, outcome } = setUp();
    expect((await outcome(install(60_000))).result).toBe('ok');
  });
});

describe('a large AppendEntries request', () => {
  it.each([
    [1, 'ok'],
    [2, 'term 1 has ended'],
  ])('ends early only for a newer term: a heartbeat of term %i', async (term, result) => {
    const { time, append, outcome } = setUp();
    time.clock.setTimer(
      5000,
      () => void append(new AppendEntriesRequest({ term })).catch(() => {}),
    );
    expect((await outcome(append())).result).toBe(result);
  });

  it('counts extensions toward its timeout', async () => {
    const { append, outcome } = setUp();
    const entries = [{ ...logOf(1, 1), extensions: data }];
    const request = new AppendEntriesRequest({ term: 1, entries });
    expect((await outcome(append(request))).result).toBe('ok');
  });

  it('fails after one timeout in a dead pipeline, and avoids the pool when retried', async () => {
    const { sender, append, outcome, fillPool, silenceAll } = setUp();
    await fillPool();
    const pipeline = await sender.appendEntriesPipeline('b', 'b');
    silenceAll();
    const result = 'i/o timeout: no reply from b within 10000 ms';
    expect(await outcome(pipeline.appendEntries(large))).toEqual({ result, seconds: 10 });
    expect(await outcome(append())).toEqual({ result: 'ok', seconds: 43 });
  });

  it('reuses connections if pipelining is disabled, but not for a retry', async () => {
    const { network, append, outcome, fillPool, silenceAll } = setUp({ maxRPCsInFlight: 1 });
    await fillPool();
    expect((await outcome(append())).result).toBe('ok');
    expect(network.dialed).toHaveLength(3);
    silenceAll();
    expect((await outcome(append())).seconds).toBe(30);
    expect(await outcome(append())).toEqual({ result: 'ok', seconds: 43 });
  });
});

describe('a large AppendEntries request that follows a rejection', () => {
  type Link = ReturnType<typeof setUp>;

  it('reuses the connection', async () => {
    const { network, append, outcome } = setUp();
    for (const request of [conflicting, conflicting, large]) {
      expect((await outcome(append(request))).result).toBe('ok');
    }
    expect(network.dialed).toHaveLength(1);
  });

  it.each<[string, (link: Link) => Promise<unknown>]>([
    ['a large request', ({ append }) => append(large)],
    ['a small request', ({ append }) => append(small)],
    [
      'a pipeline',
      async ({ sender }) => (await sender.appendEntriesPipeline('b', 'b')).appendEntries(large),
    ],
  ])('avoids the pool if %s has failed since then', async (_, send) => {
    const link = setUp();
    await link.fillPool();
    await link.outcome(link.append(conflicting));
    link.silenceAll();
    expect((await link.outcome(send(link))).result).toContain('i/o timeout');
    expect(await link.outcome(link.append())).toEqual({ result: 'ok', seconds: 43 });
  });
});
