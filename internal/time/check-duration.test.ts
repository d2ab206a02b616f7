/** Every duration setting either rejects a value in Go's nanoseconds, or works with it. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { withDefaults } from '../../addons/autopilot/config.ts';
import { resolveProfile } from '../../addons/gossip/options.ts';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { defaultConfig, validateConfig } from '../../index.ts';
import { newTCPStreamLayer, newTCPTransport } from '../../transport/index.ts';
import { resolveTLSOptions } from '../../transport/stream/tls-options.ts';
import { MAX_TIMER_DELAY_MS } from './clock.ts';

const member = await (await TestCA.create('test')).member();
const config = (fields: object) => validateConfig({ ...defaultConfig(), localID: 'a', ...fields });
const gossip = (fields: object) => resolveProfile({ name: 'a', config: fields });
const transport = async (timeout: number) =>
  (await newTCPTransport('127.0.0.1:0', null, 1, timeout)).close();

describe.each<[string, number, (ms: number) => unknown]>([
  ['the timeout of a transport', 1000, transport],
  ['handshakeTimeout', 1000, (ms) => resolveTLSOptions({ ...member, handshakeTimeout: ms })],
  ['commitTimeout', 5, (ms) => config({ commitTimeout: ms })],
  ['electionTimeoutMax', 2000, (ms) => config({ electionTimeoutMax: ms })],
  ['tcpTimeout', 1000, (ms) => gossip({ tcpTimeout: ms })],
  ['probeInterval', 1000, (ms) => gossip({ probeInterval: ms })],
  ['gossipInterval', 100, (ms) => gossip({ gossipInterval: ms })],
  ['lastContactThreshold', 200, (ms) => withDefaults({ lastContactThreshold: ms })],
  ['serverStabilizationTime', 10_000, (ms) => withDefaults({ serverStabilizationTime: ms })],
])('%s', (_, usualMs, set) => {
  it('rejects nanoseconds', async () => {
    await expect(async () => set(usualMs * 1e6)).rejects.toThrow('from nanoseconds');
  });

  it.each([usualMs, 3_600_000, MAX_TIMER_DELAY_MS])('accepts %d ms', async (ms) => {
    await expect((async () => void (await set(ms)))()).resolves.toBeUndefined();
  });
});

it('accepts the huge values that disable a feature', async () => {
  const never = Number.MAX_SAFE_INTEGER;
  expect(() => config({ snapshotInterval: never, diskTimeout: never })).not.toThrow();
  expect(() => gossip({ pushPullInterval: never, reconnectTimeout: never })).not.toThrow();
  await expect(transport(Number.POSITIVE_INFINITY)).resolves.toBeUndefined();
});

it.each([2 ** 31, Number.POSITIVE_INFINITY])('does not cut a dial of %d ms to 1 ms', async (ms) => {
  const layer = await newTCPStreamLayer('127.0.0.1:0', null);
  onTestFinished(() => layer.close());
  const timers = vi.spyOn(globalThis, 'setTimeout');
  onTestFinished(() => timers.mockRestore());
  const dial = layer.dial(layer.addr(), ms);
  expect(timers).toHaveBeenCalledWith(expect.any(Function), MAX_TIMER_DELAY_MS);
  (await dial).destroy();
});
