import { expect, it } from 'vitest';
import { newNode } from '../../../dev/fixtures/core.ts';
import { truncateLog } from '../log/configuration-entries.ts';
import { PeerAddresses } from './peer-addresses.ts';

const b = { id: 'b', address: 'host-b' };

it('uses a member’s configured address until it fails', () => {
  const addresses = new PeerAddresses();
  addresses.recordSeenAt(b, 'host-c');
  expect(addresses.of(b)).toBe('host-b');
});

it('alternates between the configured and discovered addresses on failure', () => {
  const addresses = new PeerAddresses();
  addresses.recordFailure(b);
  expect(addresses.of(b)).toBe('host-b');
  addresses.recordSeenAt(b, 'host-c');
  expect(addresses.of(b)).toBe('host-c');
  addresses.recordFailure(b);
  expect(addresses.of(b)).toBe('host-b');
  addresses.recordFailure(b);
  expect(addresses.of(b)).toBe('host-c');
});

it('discards discovered addresses when the configuration changes', () => {
  const addresses = new PeerAddresses();
  addresses.recordFailure(b);
  addresses.recordSeenAt(b, 'host-c');
  expect(addresses.of({ id: 'b', address: 'new-host' })).toBe('new-host');
  addresses.clear();
  expect(addresses.of(b)).toBe('host-b');
});

it('discards discovered addresses when the latest configuration is truncated', () => {
  const node = newNode({ log: [1, 1] });
  node.configurations.latestIndex = 2;
  node.addresses.recordFailure(b);
  node.addresses.recordSeenAt(b, 'host-c');
  truncateLog(node, 2);
  expect(node.addresses.of(b)).toBe('host-b');
});
