import { type Random, randomInteger } from '../../../internal/random.ts';
import type { CrashKind } from '../../../testing/sim/disk/disk.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import type { Machines, Move } from './machines.ts';

/** The share of the collisions in which a server gets the address of its namesake. */
const NAMESAKE_SHARE = 0.7;

/**
 * Moves a server to the address of a server of another cluster, whose leader then dials it. That
 * server goes to a new address, or takes the vacated one.
 */
export function collide(own: Machines, other: Machines, random: Random, isTrade: boolean): boolean {
  const mover = oneOf(random, own.movable);
  const namesakes = other.movable.filter(({ id }) => id === mover?.id);
  const isNamesake = namesakes.length > 0 && random.next() < NAMESAKE_SHARE;
  const displaced = oneOf(random, isNamesake ? namesakes : other.movable);
  if (mover === undefined || displaced === undefined) return false;
  const arrival: Move = { host: mover, address: displaced.address };
  const departure: Move = {
    host: displaced,
    address: isTrade ? mover.address : other.newAddress(),
  };
  if (!own.addresses.book([own.stayOf(arrival), other.stayOf(departure)])) return false;
  const kind = oneOf<CrashKind>(random, ['kill', 'kill', 'power-loss']);
  // The longer the displaced server is down, the longer its cluster lists it at the old address.
  other.relocate(departure, kind, randomInteger(random, 0, oneOf(random, [100, 1000, 4000])));
  own.relocate(arrival, kind, randomInteger(random, 0, oneOf(random, [0, 100, 1000])));
  return true;
}
