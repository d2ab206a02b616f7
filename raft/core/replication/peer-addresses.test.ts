import { expect, it } from 'vitest';
import { Addresses } from './peer-addresses.ts';

const b = { id: 'b', address: 'host-b' };

it('a member is contacted at its own address while it answers there', () => {
  const addresses = new Addresses();
  addresses.foundAt(b, 'host-c');
  expect(addresses.of(b)).toBe('host-b');
});

it('a silent member is contacted at its own address and where it was found, in turn', () => {
  const addresses = new Addresses();
  addresses.failed(b);
  expect(addresses.of(b)).toBe('host-b');
  addresses.foundAt(b, 'host-c');
  expect(addresses.of(b)).toBe('host-c');
  addresses.failed(b);
  expect(addresses.of(b)).toBe('host-b');
  addresses.failed(b);
  expect(addresses.of(b)).toBe('host-c');
});

it('a new configuration resets the addresses', () => {
  const addresses = new Addresses();
  addresses.failed(b);
  addresses.foundAt(b, 'host-c');
  expect(addresses.of({ id: 'b', address: 'new-host' })).toBe('new-host');
  addresses.clear();
  expect(addresses.of(b)).toBe('host-b');
});
