import { once } from 'node:events';
import net from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { StreamClient } from './stream-client.ts';
import { StreamServer } from './stream-server.ts';
import { encodeStream } from './wire/stream.ts';
import type { StreamMessage } from './wire/stream-body.ts';
import { TokenBucket } from './wire/token-bucket.ts';
import { DECOMPRESSION_BUDGET_BYTES, RESPONSE_BUDGET_BYTES } from './wire/wire-limits.ts';

const MEBIBYTE = 1024 * 1024;
const wire = { keyring: null, label: '', compress: false, checksum: false, maxPacketBytes: 0 };

function pushPull(stateBytes: number): StreamMessage {
  return { kind: 'pushPull', join: false, nodes: [], userState: new Uint8Array(stateBytes) };
}

/** Starts a server that never times out streams and sends the same response to every request. */
async function listen(response: StreamMessage) {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const server: StreamServer = await StreamServer.listen(
    { host: '127.0.0.1', port: 0 },
    {
      wire,
      timeoutMs: 3_600_000,
      decompressionBudget: new TokenBucket(DECOMPRESSION_BUDGET_BYTES, clock),
      responseBudget: new TokenBucket(RESPONSE_BUDGET_BYTES, clock),
      onRequest: (requestID) => server.respond(requestID, response),
      onError: () => {},
    },
  );
  onTestFinished(() => server.close());
  const { port } = server;
  const ask = async (message: StreamMessage) => {
    const to = { addr: Uint8Array.of(127, 0, 0, 1), port };
    return (await new StreamClient(wire).request(to, message, GENEROUS_MS)).kind;
  };
  /** Sends `bytes`, and leaves the stream open. */
  const open = async (bytes: Uint8Array) => {
    const socket = net.connect(port, '127.0.0.1').on('error', () => {});
    await once(socket, 'connect');
    await new Promise((resolve) => socket.write(bytes, resolve));
    return socket;
  };
  return { clock, ask, open };
}

/** Resolves with the first chunk received, or `null` if the stream closes first. */
function firstBytes(socket: net.Socket): Promise<Buffer | null> {
  return new Promise((resolve) => socket.on('data', resolve).on('close', () => resolve(null)));
}

it.each([
  ['nothing', 0],
  ['a partial request', 5],
])('keeps serving members while 200 idle streams have sent %s', async (_name, sentBytes) => {
  const { ask, open } = await listen(pushPull(0));
  const request = encodeStream(pushPull(100), wire, 'request');
  const slowMember = await open(request.subarray(0, 50));
  const slowResponse = firstBytes(slowMember);
  const first = firstBytes(await open(request.subarray(0, sentBytes)));
  for (let i = 0; i < 200; i += 1) await open(request.subarray(0, sentBytes));
  expect(await ask(pushPull(0))).toBe('pushPull');
  expect(await first).toBeNull();

  const newMember = await open(new Uint8Array(0));
  const newResponse = firstBytes(newMember);
  for (let i = 0; i < 20; i += 1) await open(request.subarray(0, sentBytes));
  newMember.write(request);
  slowMember.write(request.subarray(50));
  expect(await newResponse).not.toBeNull();
  expect(await slowResponse).not.toBeNull();
});

it('evicts the oldest partial request when partial requests exceed the byte limit', async () => {
  const { ask, open } = await listen(pushPull(0));
  // These four must exceed the limit on their own: the complete request may finish before the
  // server has read them.
  const part = encodeStream(pushPull(18 * MEBIBYTE), wire, 'request').subarray(0, 17 * MEBIBYTE);
  const first = firstBytes(await open(part));
  for (let i = 0; i < 3; i += 1) await open(part);
  expect(await ask(pushPull(MEBIBYTE))).toBe('pushPull');
  expect(await first).toBeNull();
});

it('rate-limits large responses to small requests', async () => {
  const { clock, ask } = await listen(pushPull(3 * MEBIBYTE));
  for (let i = 0; i < 3; i += 1) expect(await ask(pushPull(MEBIBYTE / 4))).toBe('pushPull');
  for (let i = 0; i < 2; i += 1) expect(await ask(pushPull(0))).toBe('pushPull');
  expect(await ask(pushPull(0))).toBe('error');
  clock.nowMs += 3000;
  expect(await ask(pushPull(0))).toBe('pushPull');
});
