import { describe, expect, it, onTestFinished } from 'vitest';
import {
  serveUntrustedClient,
  UntrustedConnection,
} from '../../../dev/fixtures/transport/untrusted-connection.ts';
import { codeOf } from '../../../raft/internal.ts';
import { RequestKind } from '../../replica/peers/replica-protocol.ts';
import { RequestClient } from './request-client.ts';

const TICK_MS = 100;
/** 50 kB per second, so a megabyte takes 20 seconds. */
const TICK_BYTES = 5000;
const MB = 1_000_000;
const TIMEOUT_MS = 10_000;
const PING_TIMEOUT_MS = 1000;
const TIMED_OUT = 'ERR_TRANSPORT_TIMEOUT';

/** Delivers one tick's worth of the bytes that `from` has written. */
function deliver(from: UntrustedConnection, to: UntrustedConnection): void {
  for (let leftBytes = TICK_BYTES; leftBytes > 0 && from.isOpen && !to.isPaused;) {
    const chunk = from.written.shift();
    if (chunk === undefined) return;
    if (chunk.length > leftBytes) from.written.unshift(chunk.subarray(leftBytes));
    to.handler?.received(chunk.subarray(0, leftBytes));
    leftBytes -= chunk.length;
  }
}

/** Connects a client to a server over a slow link, which delivers nothing during an outage. */
async function connect({
  outageAtMs = Number.POSITIVE_INFINITY,
  outageMs = Number.POSITIVE_INFINITY,
  handleMs = 0,
  responseBytes = 0,
} = {}) {
  const { clock, untrusted: inbound } = await serveUntrustedClient(async () => {
    if (handleMs > 0) await clock.sleep(handleMs);
    return new Uint8Array(responseBytes);
  });
  const outbound = new UntrustedConnection();
  const client = new RequestClient({ layer: { dial: async () => outbound }, clock });
  onTestFinished(() => client.close());
  const tick = (): void => {
    if (outbound.isOpen) clock.setTimer(TICK_MS, tick);
    const sinceMs = clock.monotonicMs() - outageAtMs;
    if (sinceMs >= 0 && sinceMs < outageMs) return;
    deliver(outbound, inbound);
    deliver(inbound, outbound);
  };
  tick();
  /** Resolves with the outcome of a request, and the second at which it settled. */
  const call = async (sizeBytes: number, timeoutMs = TIMEOUT_MS) => {
    const outcome = await client
      .call('a:1', RequestKind.Propose, new Uint8Array(sizeBytes), timeoutMs)
      .then(() => 'ok', codeOf);
    return [outcome, Math.round(clock.monotonicMs() / 1000)];
  };
  return { clock, outbound, call };
}

describe('requests on a slow link', () => {
  it('completes a request that takes longer than its timeout to arrive', async () => {
    const { call } = await connect();
    expect(await call(MB)).toEqual(['ok', 20]);
  });

  it('completes a response that takes longer than its timeout to arrive', async () => {
    const { call } = await connect({ responseBytes: MB });
    expect(await call(1)).toEqual(['ok', 20]);
  });

  it('waits while the leader replicates a large command', async () => {
    const { call } = await connect({ handleMs: 30_000 });
    expect(await call(MB)).toEqual(['ok', 50]);
  });

  it('completes a small request that is queued behind a large one', async () => {
    const { clock, outbound, call } = await connect();
    outbound.isWritable = false;
    const large = call(MB);
    await clock.sleep(15_000);
    expect(await call(1, PING_TIMEOUT_MS)).toEqual(['ok', 20]);
    expect(await large).toEqual(['ok', 20]);
  });

  it('continues a transfer after an outage that makes a ping time out', async () => {
    const { clock, call } = await connect({ outageAtMs: 5000, outageMs: 3000 });
    const large = call(MB);
    await clock.sleep(5000);
    expect(await call(1, PING_TIMEOUT_MS)).toEqual([TIMED_OUT, 6]);
    expect(await large).toEqual(['ok', 23]);
  });

  it('gives up on a server that reports progress but never finishes', async () => {
    const { call } = await connect({ handleMs: 3_600_000 });
    expect(await call(MB)).toEqual([TIMED_OUT, 71]);
  });

  it("does not extend a small request's timeout for a later large one", async () => {
    const { call } = await connect({ handleMs: 30_000 });
    const small = call(1);
    void call(MB);
    expect(await small).toEqual([TIMED_OUT, 10]);
  });
});

describe('requests on a silent connection', () => {
  it.each([
    ['before', 0, 10],
    ['during', 15_000, 25],
    ['after', 25_000, 35],
  ])('closes it after one timeout of silence %s a transfer', async (_when, outageAtMs, second) => {
    const { outbound, call } = await connect({ outageAtMs, handleMs: 30_000 });
    expect(await call(MB)).toEqual([TIMED_OUT, second]);
    expect(outbound.isOpen).toBe(false);
  });

  it('closes it when a ping times out, unless a transfer has made progress', async () => {
    const { clock, call } = await connect({ outageAtMs: 21_000 });
    await call(MB);
    await clock.sleep(1000);
    const large = call(MB);
    void call(1, PING_TIMEOUT_MS);
    expect(await large).toEqual([TIMED_OUT, 22]);
  });
});
