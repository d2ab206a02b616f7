import { expect, it, onTestFinished } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { newTLSStreamLayer } from '../../transport/stream/tls-stream-layer.ts';
import { createGossip } from '../gossip/index.ts';
import {
  type AllReplicaOptions,
  type DiscoverOptions,
  replicatedMap,
  startReplica,
} from './index.ts';

const oldKey = new Uint8Array(16).fill(1);
const newKey = new Uint8Array(16).fill(2);
type Options = Pick<AllReplicaOptions<never>, 'tls' | 'logger'> &
  ({ join: [] } | { discover: DiscoverOptions });

async function start(address: string, options: Options) {
  const data = await temporaryDirectory(onTestFinished);
  const common = { id: 'a', cluster: 'orders', address, data, logger: silentLogger };
  return startReplica({ ...common, machine: replicatedMap(), ...options });
}

it('warns before the certificate expires, and accepts a replacement from a new CA', async () => {
  const old = await TestCA.create('old');
  const next = await TestCA.create('next');
  const warnings: string[] = [];
  const warn = (_fields: object, text: string) => void warnings.push(text);
  const logger = { ...silentLogger, warn, child: () => logger };
  const address = await freeAddress();
  const tls = await old.member({ validDays: 3, ageDays: 87 });
  await using replica = await start(address, { join: [], tls, logger });
  const daysLeft = () => (Number(replica.status().certificateExpiryMs) - Date.now()) / 86_400_000;
  expect(warnings).toContain('certificate expires soon');
  expect(replica.status().certificateWarningMs).toBeLessThan(Date.now());
  const renewal = await next.member();
  const caller = await newTLSStreamLayer('127.0.0.1:0', null, renewal);
  onTestFinished(() => caller.close());

  expect(() => replica.setTLS({ ...renewal, key: tls.key })).toThrow('matching PEM pair');
  expect(daysLeft()).toBeCloseTo(3, 0);
  await expect(caller.dial(address, GENEROUS_MS)).rejects.toThrow('signed by CN=old, valid from');
  replica.setTLS(renewal);
  expect(daysLeft()).toBeCloseTo(90, 0);
  (await caller.dial(address, GENEROUS_MS)).destroy();
  expect(() => replica.setSecretKeys([newKey])).toThrow('requires a replica with discover');
});

it('replaces gossip keys atomically', async () => {
  const bind = await freeAddress();
  const discover = { bind, secretKeys: [oldKey], profile: 'local' } as const;
  await using replica = await start(await freeAddress(), { discover });
  const common = { name: 'b', label: 'orders', bind: '127.0.0.1:0', logger: silentLogger };
  await using other = await createGossip({ ...common, secretKeys: [newKey] });
  expect(() => replica.setSecretKeys([])).toThrow('at least one key is required');
  expect(() => replica.setSecretKeys([newKey, 'AAAA'])).toThrow('16, 24 or 32 bytes');
  await expect(other.join([bind])).rejects.toThrow('failed to join any member');
  replica.setSecretKeys([newKey]);
  expect(await other.join([bind])).toBe(1);
  expect(replica.status().certificateExpiryMs).toBeNull();
  await replica.close();
});
