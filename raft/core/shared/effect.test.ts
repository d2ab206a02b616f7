import { describe, expect, it } from 'vitest';
import { entry, newLeader, peerOf, voteFor } from '../../../dev/fixtures/core.ts';
import { type Effect, Effects, isBlockingEffect } from './effect.ts';

const settleEffect: Effect = { kind: 'settle', requestID: 1, value: undefined };
const observeEffect: Effect = { kind: 'observe', data: { kind: 'RaftState', state: 0 } };

describe('persistHardState', () => {
  it('merges a term change and a vote from the same step into one write', () => {
    const out = new Effects();
    out.persistHardState(5, null);
    out.push(observeEffect);
    out.persistHardState(5, voteFor('b', 5));
    expect(out.list).toEqual([
      { kind: 'persistHardState', term: 5, vote: voteFor('b', 5) },
      observeEffect,
    ]);
  });

  it('keeps a vote when the term is saved again', () => {
    const out = new Effects();
    out.persistHardState(5, voteFor('b', 5));
    out.persistHardState(5, null);
    expect(out.list).toEqual([{ kind: 'persistHardState', term: 5, vote: voteFor('b', 5) }]);
  });

  it('does not merge writes for different terms', () => {
    const out = new Effects();
    out.persistHardState(5, null);
    out.persistHardState(6, voteFor('b', 6));
    expect(out.list).toHaveLength(2);
  });

  it('does not merge writes across an externally visible effect', () => {
    const out = new Effects();
    out.persistHardState(5, null);
    out.push(settleEffect);
    out.persistHardState(5, voteFor('b', 5));
    expect(out.list.map(({ kind }) => kind)).toEqual([
      'persistHardState',
      'settle',
      'persistHardState',
    ]);
  });
});

describe('append', () => {
  const first = entry(1, 1);
  const second = entry(2, 1);
  const third = entry(3, 1);
  const replyOf = (requestID: number): Effect => ({ ...settleEffect, requestID });

  it('batches entries from several requests into one write before the replies', () => {
    const out = new Effects();
    out.append([first]);
    out.push(replyOf(1));
    out.append([second]);
    out.push({ kind: 'awaitDurable', index: 2 });
    out.push(replyOf(2));
    out.append([third]);
    expect(out.list).toEqual([
      { kind: 'append', entries: [first, second, third] },
      replyOf(1),
      { kind: 'awaitDurable', index: 2 },
      replyOf(2),
    ]);
  });

  it('starts a new write after a hard state change or truncation', () => {
    const out = new Effects();
    out.append([first]);
    out.persistHardState(2, null);
    out.append([second]);
    out.push({ kind: 'replaceTail', from: 2, upTo: 2, entries: [] });
    out.append([third]);
    expect(out.list.filter(({ kind }) => kind === 'append')).toHaveLength(3);
  });
});

describe('isBlockingEffect', () => {
  it('returns true only for effects that block later effects', () => {
    expect(isBlockingEffect({ kind: 'persistHardState', term: 1, vote: null })).toBe(true);
    expect(isBlockingEffect({ kind: 'awaitDurable', index: 1 })).toBe(true);
    expect(isBlockingEffect({ kind: 'append', entries: [] })).toBe(true);
    expect(isBlockingEffect({ kind: 'replaceTail', from: 1, upTo: 1, entries: [] })).toBe(true);
    expect(isBlockingEffect({ kind: 'dropLog' })).toBe(true);
    expect(isBlockingEffect({ kind: 'storeRestore', requestID: 1, index: 1, term: 1 })).toBe(true);
    expect(isBlockingEffect(settleEffect)).toBe(false);
    expect(isBlockingEffect(observeEffect)).toBe(false);
    expect(isBlockingEffect({ kind: 'compactLog', upTo: 1 })).toBe(false);
  });
});

describe('timers', () => {
  it('are queued in order, separately from other effects', () => {
    const { node } = newLeader();
    const peer = peerOf(node, 'b');
    const out = new Effects();
    out.setTimer('election', 100);
    out.cancelTimer('election');
    out.setPeerTimer(peer, 'nextHeartbeat', 10);
    expect(out.timers).toEqual([
      { timer: 'election', delayMs: 100 },
      { timer: 'election', delayMs: null },
      { timer: 'nextHeartbeat', delayMs: 10, peer },
    ]);
    expect(out.list).toEqual([]);
  });
});
