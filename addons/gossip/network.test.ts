import { expect, it, onTestFinished } from 'vitest';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { GossipNetwork } from './network.ts';

it('logs errors thrown by packet and stream handlers and keeps running', async () => {
  const logger = new CapturingLogger();
  const fail = (): void => {
    throw new TypeError('handler failed');
  };
  const network = await GossipNetwork.open({
    bind: { host: '127.0.0.1', port: 0 },
    wire: { keyring: null, label: '', compress: false, checksum: false, maxPacketBytes: 1400 },
    timeoutMs: GENEROUS_MS,
    logger,
    onPacket: fail,
    onRequest: fail,
  });
  onTestFinished(() => network.close());
  const to = { addr: Uint8Array.of(127, 0, 0, 1), port: network.port };
  network.send({ kind: 'send', to, messages: [{ kind: 'nack', seqNo: 1 }], checksum: false });
  await waitFor('a log line', () => logger.lines.length > 0);
  const message = { kind: 'pushPull', join: false, nodes: [], userState: Buffer.of() } as const;
  const request = { kind: 'request', requestID: 1, to, message, timeoutMs: GENEROUS_MS } as const;
  await expect(network.request(request)).rejects.toThrow();
  const errors = logger.lines.map(({ fields }) => String(fields['error']));
  expect(errors).toEqual(['TypeError: handler failed', 'TypeError: handler failed']);
});
