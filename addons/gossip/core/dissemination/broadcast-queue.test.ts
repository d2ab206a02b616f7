import { describe, expect, it } from 'vitest';
import type { PacketMessage } from '../../wire/packet.ts';
import { BroadcastQueue, retransmitLimit } from './broadcast-queue.ts';

function suspect(node: string, incarnation = 1): PacketMessage {
  return { kind: 'suspect', node, incarnation, from: 'x' };
}

describe('BroadcastQueue', () => {
  it('keeps only the latest message for a member that flaps 100 times', () => {
    const queue = new BroadcastQueue(1000);
    for (let i = 0; i < 100; i += 1) {
      queue.add('a', suspect('a', i));
      if (i % 3 === 0) queue.take(1000, 10);
    }
    expect(queue.size).toBe(1);
    expect(queue.take(1000, 10)).toEqual([suspect('a', 99)]);
  });

  it('sends the least transmitted messages first and drops them at the retransmit limit', () => {
    const queue = new BroadcastQueue(1000);
    queue.add('a', suspect('a'));
    expect(queue.take(1000, 3)).toEqual([suspect('a')]);
    queue.add('b', suspect('b'));
    expect(queue.take(50, 3)).toEqual([suspect('b')]);
    expect(queue.take(1000, 3)).toEqual([suspect('a'), suspect('b')]);
    expect(queue.has('a')).toBe(true);
    expect(queue.take(1000, 3)).toEqual([suspect('a'), suspect('b')]);
    expect(queue.size).toBe(0);
  });

  it('takes no more than fits in a packet', () => {
    const queue = new BroadcastQueue(1000);
    for (const name of ['a', 'b', 'c', 'd']) queue.add(name, suspect(name));
    expect(queue.take(75, 3)).toHaveLength(2);
    expect(queue.take(10, 3)).toEqual([]);
  });

  it('drops an oversized message and the message it supersedes', () => {
    const queue = new BroadcastQueue(1000);
    queue.add('a', suspect('a'));
    queue.add('a', { kind: 'user', payload: new Uint8Array(1000) });
    expect(queue.size).toBe(0);
  });

  it('evicts the most transmitted message when full', () => {
    const queue = new BroadcastQueue(1000);
    queue.add('old', suspect('old'));
    queue.take(100, 100);
    for (let i = 0; i < 5000; i += 1) queue.add(`m${i}`, suspect(`m${i}`));
    expect(queue.size).toBe(4096);
    expect(queue.has('old')).toBe(false);
  });

  it.each([
    [1, 4],
    [9, 4],
    [10, 8],
    [99, 8],
    [100, 12],
  ])('sets the retransmit limit for %i members to %i', (members, times) => {
    expect(retransmitLimit(4, members)).toBe(times);
  });
});
